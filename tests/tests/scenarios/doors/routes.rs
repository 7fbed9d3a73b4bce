//! Finds the routes of all servers in the source, so that none can be forgotten.

use std::collections::BTreeSet;
use std::fs;
use std::path::{Path, PathBuf};

use lode_core::s3::call::{BucketSetting, Call, ObjectSetting};
use lode_core::s3::request::RequestHead;

/// Texts in the source that begin like a path, but are none of a server: files, and parts of other texts.
const NO_ROUTES: [&str; 18] = [
    "api", "aws4", "dev", "error", "etc", "identity", "lode", "members", "oauth", "photos", "policy", "proc", "s3",
    "storage", "sys", "system", "trace", "usr",
];

fn source(path: &str) -> PathBuf {
    Path::new(env!("CARGO_MANIFEST_DIR")).parent().expect("the folder of the repository").join(path)
}

/// The code of a file, without its tests and comments.
fn code_of(path: &Path) -> String {
    let text = fs::read_to_string(path).unwrap_or_else(|error| panic!("{}: {error}", path.display()));
    let code = text.split("#[cfg(test)]\nmod tests {").next().unwrap_or_default();
    code.lines().filter(|line| !line.trim_start().starts_with("//")).map(|line| format!("{line}\n")).collect()
}

/// What follows each occurrence of `start`, up to the first character that is no letter, digit or dash.
fn words_after<'t>(text: &'t str, start: &'t str) -> impl Iterator<Item = &'t str> {
    let is_part = |character: char| character.is_ascii_alphanumeric() || character == '-';
    text.split(start).skip(1).map(move |rest| rest.split(|character| !is_part(character)).next().unwrap_or_default())
}

/// The first part of each path that the servers know.
pub(super) fn in_source() -> BTreeSet<String> {
    let mut found = BTreeSet::new();
    for folder in ["core/src", "runtime-smol/src"] {
        for (path, _) in lode_tests::disks::folder::files(&source(folder)) {
            let name = path.display().to_string();
            // The program `lode` is a client.
            if name.ends_with(".rs")
                && !name.ends_with("tests.rs")
                && !["/tests/", "/src/cli/", "/src/server/", "/src/startup/"].iter().any(|part| name.contains(part))
            {
                found.extend(words_after(&code_of(&path), "\"/").filter(|word| !word.is_empty()).map(str::to_owned));
            }
        }
    }
    assert!(found.contains("objects") && found.contains("handshake"), "{found:?}");
    found.retain(|word| !NO_ROUTES.contains(&word.as_str()));
    found
}

/// The lines of the table for S3, with one for each setting in place of `{setting}`.
pub(super) fn expand(table: &'static [(&str, &str)]) -> impl Iterator<Item = (String, &'static str)> {
    table.iter().flat_map(|(line, who)| {
        let names: Vec<&str> = match (line.contains("{setting}"), line.contains("/a?")) {
            (false, _) => vec![""],
            (true, false) => BucketSetting::ALL.iter().map(|setting| setting.name()).collect(),
            (true, true) => ObjectSetting::ALL.iter().map(|setting| setting.name()).collect(),
        };
        names.into_iter().map(|name| (line.replace("{setting}", name), *who))
    })
}

/// The names that S3 has for these requests.
pub(super) fn operations(lines: impl Iterator<Item = String>) -> BTreeSet<String> {
    let name = |line: String| {
        let mut words = line.split(' ');
        let (method, target) = (words.next().unwrap_or_default(), words.next().unwrap_or_default());
        let header =
            words.next().and_then(|header| header.split_once('=')).map(|(name, value)| (name, value.as_bytes()));
        let headers: Vec<_> = header.into_iter().collect();
        let head = RequestHead { method, target: target.as_bytes(), headers: &headers };
        Call::read(&head, &[]).map_or_else(|_| line.clone(), |call| call.operation().into_owned())
    };
    lines.map(name).collect()
}

/// The names of all calls, as the source has them for logs. Settings have names that are made of two parts.
pub(super) fn operations_in_source() -> BTreeSet<String> {
    let code = code_of(&source("core/src/s3/call/operation.rs"));
    let names = words_after(&code, "=> \"").filter(|name| !["Get", "Put", "Delete"].contains(name));
    let names: BTreeSet<String> = names.filter(|name| !name.is_empty()).map(str::to_owned).collect();
    assert!(names.contains("PutObject"), "{names:?}");
    names
}
