//! The exact bytes that an import sends for an export of MinIO's users.

use alloc::string::String;

use super::declared_state;
use super::export::Export;
use crate::replication::settings::Notes;

fn declared(export: &str) -> String {
    let export = Export(export.parse().unwrap());
    declared_state(&export.items(Some("root"), &mut Notes::default()))
}

#[test]
fn an_export_becomes_a_declared_state_with_one_item_per_line() {
    let export = r#"{
        "policies": {
            "empty": {},
            "rw": {"Statement": [{"Effect": "Allow", "Action": ["s3:PutObject", "s3:GetObject"], "Resource": ["arn:aws:s3:::photos/*"]}]}
        },
        "groups": {"staff": {"members": ["ada"], "status": "enabled"}},
        "users": {"ada": {"secretKey": "secret-of-ada", "status": "enabled"}},
        "svcaccts": {"backup": {
            "parent": "ada", "secretKey": "secret-of-backup", "status": "on", "name": "nightly", "description": "a\nb",
            "sessionPolicy": {"Version": "", "Statement": null}, "expiration": "2040-01-01T00:00:00Z"
        }},
        "group_mappings": {"staff": {"policy": "rw, deleted"}},
        "user_mappings": {"ada": {"policy": "empty,rw"}}
    }"#;
    let expected = r#"{"policies":[
{"document":{"Statement":[{"Action":["kms:*"],"Effect":"Deny","Sid":"AllowsNothing"}],"Version":"2012-10-17"},"name":"empty"},
{"document":{"Statement":[{"Action":["s3:GetObject","s3:PutObject"],"Effect":"Allow","Resource":["arn:aws:s3:::photos/*"]}],"Version":"2012-10-17"},"name":"rw"}],"groups":[
{"enabled":true,"name":"staff","policies":["rw"]}],"users":[
{"enabled":true,"groups":["staff"],"name":"ada","policies":["empty","rw"],"secret":"secret-of-ada"}],"service_accounts":[
{"description":"a b","enabled":true,"expires":"2040-01-01T00:00:00Z","id":"backup","name":"nightly","policy":null,"secret":"secret-of-backup","user":"ada"}]}"#;
    assert_eq!(declared(export), expected);
}

#[test]
fn values_of_the_wrong_type_count_as_missing() {
    let export = r#"{
        "policies": [],
        "groups": {"staff": {"members": "ada", "status": 1, "unknown": true}},
        "users": {"ada": ["secret-of-ada", "enabled"]},
        "svcaccts": {"backup": {"parent": "root", "secretKey": 7, "claims": ["sub"], "expiration": "1970-01-01T00:00:00Z"}},
        "user_mappings": null
    }"#;
    let expected = r#"{"policies":[],"groups":[
{"enabled":false,"name":"staff","policies":[]}],"users":[
{"enabled":false,"groups":["staff"],"name":"ada","policies":[],"secret":""}],"service_accounts":[
{"description":"","enabled":false,"expires":null,"id":"backup","name":"","policy":null,"secret":"","user":null}]}"#;
    assert_eq!(declared(export), expected);
}
