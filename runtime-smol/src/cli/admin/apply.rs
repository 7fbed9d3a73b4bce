//! `lode apply`: sends a file of declared buckets, users and policies to the server, which makes the store match it.

use std::collections::BTreeMap;

use http_types::Method;
use lode_core::s3::declared::SecretSource;
use serde::{Deserialize, Serialize};

use super::{Admin, StringList, json_body, show_warnings};
use crate::cli::lenient_json;
use crate::startup::args::ApplyArgs;
use crate::startup::declared_file::{self, DeclaredFile};
use crate::startup::failure::Failure;
use crate::startup::output::{Output, to_json};

/// The file only names its secrets. They are on the client's machine, so the request carries them along.
#[derive(Serialize)]
struct ApplyRequest {
    /// The content of the file.
    text: String,
    dry_run: bool,
    /// Secrets by the name of their environment variable.
    variables: BTreeMap<String, String>,
    /// Secrets by the path of their file.
    files: BTreeMap<String, String>,
}

#[derive(Default, Deserialize)]
#[serde(default)]
struct ApplyResponse {
    /// One line of text for each change that was made, or that a dry run would make.
    changes: StringList,
}

/// What `--json` prints.
#[derive(Serialize)]
struct Report {
    dry_run: bool,
    changes: StringList,
    warnings: StringList,
}

/// Runs the command.
pub(in crate::cli) async fn run(args: &ApplyArgs, output: Output) -> Result<(), Failure> {
    let DeclaredFile { text, secrets, .. } = declared_file::read(&args.file)?;
    let mut request = ApplyRequest { text, dry_run: args.dry_run, variables: BTreeMap::new(), files: BTreeMap::new() };
    for (source, secret) in secrets {
        match source {
            SecretSource::Variable(name) => request.variables.insert(name, secret),
            SecretSource::File(path) => request.files.insert(path, secret),
        };
    }
    let response = match Admin::new(&args.common.cluster).call(Method::Post, "apply", &[], &json_body(&request)).await {
        Err(Failure::Refused { code, message, .. }) if code == "InvalidFile" => {
            return Err(declared_file::not_applied(&args.file, &message));
        }
        outcome => outcome?,
    };
    let warnings = show_warnings(&response);
    let ApplyResponse { changes } = lenient_json::read(&response);
    let summary = match changes.0.len() {
        0 => "no changes: the store already matches the file\n".to_owned(),
        count if args.dry_run => format!("changes that would be made: {count}\n"),
        count => format!("changes made: {count}\n"),
    };
    let message = changes.to_lines() + &summary;
    let report = to_json(&Report { dry_run: args.dry_run, changes, warnings });
    // `--quiet` suppresses what `done` prints, but not what `answer` prints.
    if args.dry_run { output.answer(&message, &report) } else { output.done(&message, &report) }
}
