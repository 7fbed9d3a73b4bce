//! Holds Lode against botocore's model of S3: each member of each request and answer, and the operations that Lode lacks.

use std::fs;

use lode_core::s3::encryption::OperatorKeys;
use lode_core::s3::members::{EXTENSIONS, MISSING, OPERATIONS, Operations, Treatment, Values};
use lode_tests::base::scratch::Scratch;
use lode_tests::peers::python::python;
use serde_json::{Value, json};

use crate::s3_clients::Store;

/// For each operation, its members and the values with which they are refused; `null` if they never are.
fn exported(table: &[Operations]) -> Value {
    let mut all = json!({});
    for operations in table {
        for members in operations.members.iter().copied().flatten() {
            let refused = match members.treatment {
                Treatment::Refused(values, _) | Treatment::RefusedWhenRead(values) => match values {
                    Values::Only(values) => json!({ "only": values }),
                    Values::AllBut(off) => json!({ "but": off }),
                    Values::Any | _ => json!({}),
                },
                Treatment::CarriedOut | Treatment::Harmless(_) | _ => Value::Null,
            };
            for operation in operations.names.split(' ') {
                members.names.split(' ').for_each(|name| all[operation][name] = refused.clone());
            }
        }
    }
    all
}

/// A store that can encrypt, with its key in this folder.
fn encrypting_store(folder: &Scratch) -> Store {
    let key = folder.join("key");
    fs::write(&key, OperatorKeys::text_of(&[1; 32]).to_string()).expect("a file can be written");
    // The name of the default region is an empty text in some answers.
    Store::start_with(&[
        "--s3-region",
        "eu-west-1",
        "--encryption-key",
        &key.display().to_string(),
        "--no-auto-encryption",
    ])
}

#[test]
#[ignore = "needs Python"]
fn each_member_of_a_request_is_carried_out_harmless_or_refused() {
    let folder = Scratch::new();
    let store = encrypting_store(&folder);
    let missing: Vec<&str> = MISSING.iter().flat_map(|missing| missing.names.split(' ')).collect();
    let table = json!({ "operations": exported(OPERATIONS), "extensions": exported(EXTENSIONS), "missing": missing });
    let file = folder.join("members.json");
    fs::write(&file, table.to_string()).expect("a file can be written");
    let said = store.run(python("s3_requests.py").arg(store.endpoint(0)).arg(file));
    assert!(said.contains("\nOK"), "{said}");
}

#[test]
#[ignore = "needs Python"]
fn each_member_of_an_answer_is_given_or_does_not_apply() {
    let folder = Scratch::new();
    let store = encrypting_store(&folder);
    let operations: Vec<&str> = OPERATIONS.iter().flat_map(|operations| operations.names.split(' ')).collect();
    let said = store.run(python("s3_answers.py").arg(store.endpoint(0)).args(operations));
    assert!(said.contains("\nOK"), "{said}");
}
