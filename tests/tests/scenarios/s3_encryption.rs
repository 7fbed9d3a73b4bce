//! Encrypted S3 objects, with keys of clients and of the operator.

use std::fs;
use std::path::Path;

use lode_core::s3::encryption::OperatorKeys;
use lode_tests::base::scratch::Scratch;
use lode_tests::peers::python::python;

use crate::s3_clients::Store;
use crate::s3_rebuilt::{rebuild, replace_catalog};

/// Writes a file with these keys.
fn write_keys(file: &Path, keys: &[u8]) {
    let keys: Vec<String> = keys.iter().map(|key| OperatorKeys::text_of(&[*key; 32]).to_string()).collect();
    fs::write(file, keys.join("\n")).expect("a file can be written");
}

#[test]
#[ignore = "takes long: tests/run --all"]
fn boto3_encrypts_objects() {
    let folder = Scratch::new();
    let file = folder.join("key");
    write_keys(&file, &[1]);
    let store = Store::start_with(&["--encryption-key", &file.display().to_string(), "--no-auto-encryption"]);
    let mut command = python("s3_encryption.py");
    command.args([store.endpoint(0), store.endpoint(1), store.dev.apis[0].to_string()]).arg(store.folder.join("root"));
    let said = store.run(&mut command);
    assert!(said.contains("\nOK"), "{said}");
}

#[test]
#[ignore = "needs Python"]
fn objects_survive_a_new_key_and_the_loss_of_the_catalog() {
    let folder = Scratch::new();
    let file = folder.join("key");
    let arguments = ["--encryption-key", &file.display().to_string()];
    write_keys(&file, &[1]);
    let mut store = Store::start_with(&arguments);
    let client = |store: &Store, what: &str| {
        let said = store.run(python("s3_encryption_kept.py").args([&store.endpoint(0), what]));
        assert!(said.contains("OK"), "{said}");
    };
    client(&store, "write");
    write_keys(&file, &[2, 1]);
    let new = store.folder.join("new.db");
    let _ = store.run(&mut rebuild(&store, &new));
    store.restart_with(|root| replace_catalog(root, Some(&new)), &arguments);
    client(&store, "read");
    write_keys(&file, &[2]);
    store.restart_with(|_| {}, &arguments);
    client(&store, "without-key");
    // What is written now has the new key.
    client(&store, "write");
    client(&store, "read");
}
