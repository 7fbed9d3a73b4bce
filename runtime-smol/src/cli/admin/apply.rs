//! `lode apply`.

use http_types::Method;
use lode_core::s3::declared::SecretSource;
use serde_json::json;

use super::{Admin, names, show_warnings};
use crate::startup::args::ApplyArgs;
use crate::startup::declared_file::{self, DeclaredFile};
use crate::startup::failure::Failure;
use crate::startup::name::for_people;
use crate::startup::output::Output;

/// Carries out the command.
pub(in crate::cli) async fn run(args: &ApplyArgs, output: Output) -> Result<(), Failure> {
    let DeclaredFile { text, secrets, .. } = declared_file::read(&args.file)?;
    let mut body = json!({ "text": text, "dry_run": args.dry_run, "variables": {}, "files": {} });
    for (source, secret) in secrets {
        match source {
            SecretSource::Variable(name) => body["variables"][name] = secret.into(),
            SecretSource::File(path) => body["files"][path] = secret.into(),
        }
    }
    let answer = match Admin::new(&args.common.cluster).call(Method::Post, "apply", &[], &body.to_string()).await {
        Err(Failure::Refused { code, message, .. }) if code == "InvalidFile" => {
            return Err(declared_file::not_applied(&args.file, &message));
        }
        outcome => outcome?,
    };
    let warnings = show_warnings(&answer);
    let changes = names(&answer["changes"]);
    let mut lines: Vec<_> = changes.iter().map(|change| for_people(change)).collect();
    lines.push(match (changes.len(), args.dry_run) {
        (0, _) => "no changes: the store already matches the file\n".to_owned(),
        (count, true) => format!("changes that would be made: {count}\n"),
        (count, false) => format!("changes made: {count}\n"),
    });
    let (told, json) = (lines.join("\n"), json!({ "dry_run": args.dry_run, "changes": changes, "warnings": warnings }));
    if args.dry_run { output.answer(&told, &json) } else { output.done(&told, &json) }
}
