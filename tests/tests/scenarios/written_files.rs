//! Files with keys and settings, as people and their editors write them.

use std::fs;
use std::path::Path;

use lode_tests::lode;

use crate::s3_clients::Store;

/// Runs `lode` with a file of this content as its last argument. Returns whether it succeeded, its output and its remarks.
fn run(arguments: &[&str], file: &Path, content: &[u8]) -> (bool, String, String) {
    fs::write(file, content).expect("a file can be written");
    let ran = lode::command().args(arguments).arg(file).output().expect("lode runs");
    let [output, remarks] = [ran.stdout, ran.stderr].map(|said| String::from_utf8_lossy(&said).into_owned());
    (ran.status.success(), output, remarks)
}

fn utf16(text: &str) -> Vec<u8> {
    format!("\u{feff}{text}").encode_utf16().flat_map(u16::to_le_bytes).collect()
}

#[test]
#[ignore = "needs the release build"]
fn a_key_file_is_read_as_it_is_meant_or_refused_with_its_line() {
    let store = Store::start();
    let (file, server) = (store.folder.join("key"), store.dev.apis[0].to_string());
    let create = |content: &[u8]| run(&["key", "create", "--server", &server, "--from"], &file, content);
    let lines = |id: &str, secret: &str| format!("AWS_ACCESS_KEY_ID={id}\nAWS_SECRET_ACCESS_KEY={secret}\n");
    let plain = lines("anna", "abcdefghi");
    for content in [
        lines("anna", "\"abcdefghi\";").into_bytes(),
        lines("anna;", "abcdefghi;").into_bytes(),
        lines("'anna' # hers", "abcdefghi # new").into_bytes(),
        format!("\u{feff}export {}", plain.replace('\n', " ")).into_bytes(),
        [b"# caf\xe9\r\nOTHER=$(date) x\r\n", plain.repeat(2).as_bytes()].concat(),
        utf16(&plain.replace('\n', "\r\n")),
    ] {
        let (_, output, remarks) = create(&content);
        assert!(output == plain && !remarks.contains("warning"), "{}: {output}{remarks}", content.escape_ascii());
    }

    let (_, output, remarks) = create(lines("bert", "abc$$def'&").as_bytes());
    assert_eq!(output, lines("bert", r"'abc$$def'\''&'"));
    assert!(remarks.contains("line 2") && remarks.contains("single quotes") && !remarks.contains("def'"), "{remarks}");
    assert_eq!(create(output.as_bytes()).1, output);

    for (content, cause) in [
        (plain + &lines("carl", "abcdefghij"), "line 3: AWS_ACCESS_KEY_ID has another value in line 1"),
        (lines("carl", "abcdefghi;"), "line 2: AWS_SECRET_ACCESS_KEY ends with a semicolon"),
        (lines("carl", "\"abcdefghi"), "line 2: AWS_SECRET_ACCESS_KEY has a quote"),
        (lines("carl", "${abcdefghi}"), "line 2: AWS_SECRET_ACCESS_KEY refers to a variable"),
        (lines("carl", "“abcdefghi”"), "line 2: AWS_SECRET_ACCESS_KEY has a non-ASCII character"),
        (lines("cl", "abcdefghi"), "line 1: an access key ID must"),
        (lines("c&l", "abcdefghi"), "line 1: AWS_ACCESS_KEY_ID has special characters"),
    ] {
        let (is_done, _, remarks) = create(content.as_bytes());
        assert!(!is_done && remarks.contains(cause) && !remarks.contains("abcdef"), "{content}: {remarks}");
    }
}

#[test]
#[ignore = "needs the release build"]
fn settings_are_imported_however_an_editor_has_saved_them() {
    let store = Store::start();
    let (file, catalog) =
        (store.folder.join("settings"), format!("sqlite:{}", store.folder.join("root/catalog.db").display()));
    let import = |content: &[u8]| run(&["catalog", "import-settings", "--catalog", &catalog], &file, content);
    let settings = |id: &str, secret: &str| {
        let key = format!(r#""id":"{id}","secret":{secret},"name":"é","access":"rights=read-only","enabled":true"#);
        format!("{{\"lode_settings\":1,\"buckets\":[],\r\n\"keys\":[{{{key}}}]}}")
    };
    let secret = "\"12345678\"";
    for content in [format!("\u{feff}{}", settings("anna", secret)).into_bytes(), utf16(&settings("bert", secret))] {
        let (_, output, remarks) = import(&content);
        assert!(output.contains("added 1 access key and"), "{output}{remarks}");
    }
    let latin1 = settings("carl", secret).chars().map(|character| u8::try_from(character).expect("it fits")).collect();
    for content in [latin1, settings("carl", "12345678").into_bytes()] {
        let (is_done, _, remarks) = import(&content);
        assert!(!is_done && remarks.contains("line 2") && !remarks.contains("12345678"), "{remarks}");
    }
}
