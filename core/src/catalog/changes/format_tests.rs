//! The exact bytes of the change log's entries, and the unusual entries that must stay readable.

use alloc::format;
use alloc::string::{String, ToString as _};

use super::Entry;

const BLOB: &str = r#""blob":"0000000000000000-0000000000000007""#;
const ORIGIN: &str = r#""origin":"import,00000000000000ab,0,5,,id""#;

fn rewrite(line: &str) -> Option<String> {
    line.parse::<Entry>().ok().map(|entry| entry.to_string())
}

fn version(fields: &str) -> String {
    format!(r#"{{"revision":9,"subject":"version photos 2 a","version":{{{BLOB},{fields},"written":8}}}}"#)
}

fn object() -> String {
    let checksum = "ab".repeat(32);
    version(&format!(
        r#""number":2,"object":{{"checksum":"{checksum}","metadata":{{"a":"\"","b":"c"}},"properties":"a=b","size":5,"type":"text/plain"}}"#
    ))
}

fn kept() -> String {
    format!(
        r#"{{"kept":{{"absences":[[1,2]],{BLOB},"gone":9,"neighbours":[1,0,3],"null":false,"number":2,"object":null,"written":8}},"labels":"0000000000000000-0000000000000008 3 9\n","revision":9,"subject":"kept 4 8 photos 2 a"}}"#
    )
}

#[test]
fn entries_keep_their_bytes() {
    let upload = "1".repeat(48);
    for line in [
        object(),
        object().replace(r#""text/plain""#, "null"),
        version(r#""null":true,"number":2,"object":null"#),
        version(&format!(r#""null":false,"number":2,"object":null,{ORIGIN}"#)),
        kept(),
        kept().replace(r#""gone":9"#, r#""gone":null"#),
        kept().replace(r#""written""#, &format!(r#"{ORIGIN},"written""#)),
        format!(r#"{{"revision":1,"subject":"upload {upload}","upload":"{upload} 7 4 object photos a |"}}"#),
        r#"{"key":{"enabled":true,"sealed":"abc"},"revision":7,"subject":"key web"}"#.into(),
        r#"{"revision":9,"subject":"limit photos 4 5 0 changed"}"#.into(),
        r#"{"revision":9,"subject":"limit objects 0 0 unlimited changed"}"#.into(),
        r#"{"revision":9,"subject":"limit photos 4 5 10 trimmed"}"#.into(),
        r#"{"revision":9,"subject":"limit photos 4 0 unlimited unread"}"#.into(),
        r#"{"revision":9,"subject":"replaced photos 1 5 3 9 2 7 a b"}"#.into(),
        r#"{"revision":9,"subject":"rejected photos 1 5 3 9 a b"}"#.into(),
        r#"{"revision":7,"sealed":"abc","subject":"identity group staff"}"#.into(),
        r#"{"revision":7,"sealed":null,"subject":"identity group staff"}"#.into(),
        r#"{"after":0,"revision":8,"subject":"removal 0000000000000000-0000000000000007 photos 3 a"}"#.into(),
        r#"{"after":2,"oldest":"1 5","revision":8,"subject":"removal 0000000000000000-0000000000000007 photos 3 a"}"#.into(),
        r#"{"bucket":{"created":null,"old_versions":"2","settings":{},"versioning":null},"revision":5,"subject":"former photos 0"}"#.into(),
    ] {
        assert_eq!(rewrite(&line), Some(line));
    }
}

#[test]
fn unusual_entries_are_read() {
    let marker = version(r#""number":2,"object":null"#);
    for (usual, part, replacement) in [
        (&marker, r#""number""#, r#""null":"yes","later":1,"number""#),
        (&marker, r#""revision""#, r#""bucket":5,"labels":"","revision":"repeated","revision""#),
        (&object(), r#""number""#, r#""null":true,"number""#),
        (&kept(), "[[1,2]]", r#"[[1,2,"more"]]"#),
        (&kept(), "[1,0,3]", "[1,0,3,null]"),
    ] {
        assert_eq!(rewrite(&usual.replace(part, replacement)).as_ref(), Some(usual), "{replacement}");
    }
}

#[test]
fn damaged_entries_are_refused() {
    for line in [
        version(r#""number":2"#),
        version(r#""number":3,"object":null"#),
        version(r#""number":2,"object":null,"origin":null"#),
        object().replace(r#","type":"text/plain""#, ""),
        object().replace(r#""size":5"#, r#""size":9223372036854775808"#),
        kept().replace(r#""gone":9,"#, ""),
        kept().replace(r#""null":false,"#, ""),
        kept().replace("[1,0,3]", "[1,0]"),
        kept().replace(r#""revision""#, r#""oldest":"1","revision""#),
        r#"{"later":1,"revision":7,"subject":"key web"}"#.into(),
        r#"{"later":1,"revision":7,"subject":"identity group staff"}"#.into(),
        r#"{"identity":null,"revision":7,"sealed":null,"subject":"identity group staff"}"#.into(),
        r#"{"key":{"enabled":true,"sealed":null},"labels":null,"revision":7,"subject":"key web"}"#.into(),
        r#"{"key":[true,null],"revision":7,"subject":"key web"}"#.into(),
        r#"{"revision":4611686018427387904,"subject":"key web"}"#.into(),
        r#"{"revision":7,"subject":"all subjects"}"#.into(),
    ] {
        assert_eq!(rewrite(&line), None, "{line}");
    }
}

#[test]
fn an_unreadable_admin_record_is_named_with_its_field() {
    let entry = r#"{"identity":{"enabled":"s3cret","kind":"group"},"revision":1,"subject":"identity group staff"}"#;
    let error = super::Batch::read(&["lode-changes 1", entry, ""].join("\n")).unwrap_err();
    let message = alloc::format!("{error}");
    assert!(message.ends_with(r#": cannot read the record "group staff": the field enabled is invalid"#), "{message}");
}
