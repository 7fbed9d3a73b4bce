//! Golden tests of the settings of event targets and replicas, which administrators send and MinIO's variables describe.

use alloc::string::{String, ToString as _};
use alloc::vec::Vec;

use serde_json::{Value, json};

use super::AdminRecord;
use crate::base::json::field_tests::Rule::{Defaults, Optional, Required};
use crate::base::json::field_tests::{check_rules, with_field};
use crate::catalog::replica::Replica;
use crate::catalog::target::{Endpoint, Target};

const BAD_URL: &str =
    "the URL must be like https://host/path or amqp://user:password@host/vhost, with special characters written as %XX";

/// The target without its original settings, so that targets with equivalent settings are equal.
fn read_target(settings: &Value) -> Option<Target> {
    Some(Target { settings: Value::Null, ..Target::new("a", settings).ok()? })
}

fn read_replica(settings: &Value) -> Option<Replica> {
    Some(Replica { settings: Value::Null, ..Replica::new(settings).ok()? })
}

fn replica_settings() -> Value {
    json!({
        "bucket": "abc", "site": "0123456789abcdef", "far_site": "00000000000000ff", "url": "http://far/abc",
        "prefix": "a", "deletes": false, "removes_versions": true, "rate": 1, "queue_limit": 2, "part_bytes": 3,
        "target_prefix": "b", "storage_class": "COLD", "allows_unencrypted": true, "allows_unlocked": true,
        "was_import_source": true,
    })
}

#[test]
fn irregular_settings_of_targets() {
    let amqp = json!({
        "url": "amqp://host", "exchange": "e", "exchange_type": "topic", "routing_key": "r", "durable": false,
        "auto_deleted": true, "skip_full_queues": true, "queue_limit": 5,
    });
    let rules = [
        ("/url", Required),
        ("/exchange", Defaults(json!(""))),
        ("/exchange_type", Defaults(json!("fanout"))),
        ("/routing_key", Defaults(json!(" "))),
        ("/durable", Defaults(json!(true))),
        ("/auto_deleted", Defaults(json!(false))),
        ("/skip_full_queues", Defaults(json!(false))),
        ("/queue_limit", Optional),
    ];
    check_rules(&amqp, &rules, read_target);
    assert_eq!(read_target(&with_field(&amqp, "/queue_limit", json!(0))).unwrap().queue_limit, 100_000);

    let webhook = json!({ "url": "HTTPS://me:p%40ss@Host?x", "auth_token": "t" });
    check_rules(&webhook, &[("/auth_token", Defaults(json!("")))], read_target);
    for (token, expected) in [("", "Basic bWU6cEBzcw=="), (" t ", "Bearer t"), ("Splunk t", "Splunk t")] {
        let target = read_target(&with_field(&webhook, "/auth_token", json!(token))).unwrap();
        let Endpoint::Webhook { url, authorization } = target.endpoint else { unreachable!() };
        assert_eq!(url.to_string(), "https://host/?x");
        assert_eq!(authorization.as_deref(), Some(expected));
        assert_eq!(target.address, "https://Host");
    }
}

#[test]
fn the_first_mistake_in_a_targets_settings_is_reported() {
    for (settings, message) in [
        (Value::Null, BAD_URL),
        (json!(["http://host"]), BAD_URL),
        (json!({ "url": "http://host:x", "queue_limit": "x" }), BAD_URL),
        (json!({ "url": "http://host", "exchange_type": "x" }), "a webhook has no exchange and no routing key"),
        (json!({ "url": "http://a:%@host", "auth_token": "é" }), "the token must be one line of ASCII"),
        (json!({ "url": "http://a:%@host", "auth_token": "t" }), "a % in the password must be written as %25"),
        (
            json!({ "url": "amqp://host", "queue_limit": "x" }),
            "AMQP needs an exchange or a routing key, each of at most 255 bytes",
        ),
        (json!({ "url": "http://host", "queue_limit": 1_000_001 }), "the queue limit must be a number up to 1000000"),
        (json!({ "url": "http://host" }), "its name must have 1 to 64 letters, digits, dots, dashes and underscores"),
    ] {
        assert_eq!(Target::new("bad name", &settings).unwrap_err(), message);
    }
}

#[test]
fn minios_variables_become_these_settings() {
    let variables = [
        ("MINIO_NOTIFY_WEBHOOK_ENABLE", "On"),
        ("MINIO_NOTIFY_WEBHOOK_URL", "http://replaced"),
        (" MINIO_NOTIFY_webhook_ENDPOINT", "http://host "),
        ("MINIO_NOTIFY_WEBHOOK_AUTH_TOKEN", "t"),
        ("MINIO_NOTIFY_WEBHOOK_EXCHANGE", " "),
        ("MINIO_NOTIFY_WEBHOOK_QUEUE_LIMIT", "2000000"),
        ("MINIO_NOTIFY_AMQP_ENABLE_A", "1"),
        ("MINIO_NOTIFY_AMQP_URL_A", "amqp://host"),
        ("MINIO_NOTIFY_AMQP_EXCHANGE_A", "e"),
        ("MINIO_NOTIFY_AMQP_EXCHANGE_TYPE_A", "topic"),
        ("MINIO_NOTIFY_AMQP_ROUTING_KEY_A", "r"),
        ("MINIO_NOTIFY_AMQP_DURABLE_A", "enabled"),
        ("MINIO_NOTIFY_AMQP_AUTO_DELETED_A", "yes"),
        ("MINIO_NOTIFY_WEBHOOK_ENABLE_B", "off"),
        ("MINIO_NOTIFY_WEBHOOK_ENABLE_C", "yes"),
        ("MINIO_NOTIFY_WEBHOOK_ENDPOINT_D", "http://host"),
        ("MINIO_NOTIFY_WEBHOOK_ENABLE_E", "true"),
        ("MINIO_NOTIFY_WEBHOOK_ENDPOINT_E", "http://host"),
        ("MINIO_NOTIFY_WEBHOOK_QUEUE_LIMIT_E", "many"),
    ];
    let describe = |found: Result<Target, String>| match found {
        Ok(target) => AdminRecord::from(target).to_json().to_string(),
        Err(message) => message,
    };
    let found: Vec<_> = Target::from_variables(variables.into_iter()).into_iter().map(describe).collect();
    let expected = [
        r#"{"kind":"target","settings":{"auto_deleted":false,"durable":true,"enable":true,"exchange":"e","exchange_type":"topic","routing_key":"r","url":"amqp://host"}}"#,
        "the target C of MINIO_NOTIFY_WEBHOOK_* is ignored: ENABLE is not on",
        "the target D of MINIO_NOTIFY_WEBHOOK_* is ignored: ENABLE is not on",
        "the target E of MINIO_NOTIFY_WEBHOOK_* is ignored: the queue limit must be a number up to 1000000",
        r#"{"kind":"target","settings":{"auth_token":"t","durable":false,"enable":true,"queue_limit":1000000,"url":"http://host"}}"#,
    ];
    assert_eq!(found, expected);
}

#[test]
fn irregular_settings_of_replicas() {
    let rules = [
        ("/bucket", Required),
        ("/site", Required),
        ("/far_site", Defaults(json!("not a site"))),
        ("/url", Required),
        ("/prefix", Optional),
        ("/deletes", Optional),
        ("/removes_versions", Optional),
        ("/rate", Optional),
        ("/queue_limit", Optional),
        ("/part_bytes", Optional),
        ("/target_prefix", Optional),
        ("/storage_class", Optional),
        ("/allows_unencrypted", Optional),
        ("/allows_unlocked", Optional),
        ("/was_import_source", Optional),
    ];
    check_rules(&replica_settings(), &rules, read_replica);

    let least = json!({ "bucket": "abc", "site": "0123456789abcdef", "url": "" });
    let defaults = json!({
        "bucket": "abc", "site": "0123456789abcdef", "url": "", "prefix": "", "deletes": true, "removes_versions": false,
        "queue_limit": 100_000, "target_prefix": "", "allows_unencrypted": false, "allows_unlocked": false,
        "was_import_source": false,
    });
    assert_eq!(read_replica(&least).unwrap(), read_replica(&defaults).unwrap());
}

#[test]
fn the_first_mistake_in_a_replicas_settings_is_reported() {
    assert_eq!(Replica::new(&json!([])).unwrap_err(), "the bucket is missing");
    // Each mistake is added to those before it, and is reported in their place.
    let mut settings = replica_settings();
    for (pointer, wrong, message) in [
        ("/storage_class", json!("a b"), "the storage class must be one word, such as STANDARD_IA"),
        ("/target_prefix", json!("a/../b"), "the target prefix must name a folder, such as backups/home/"),
        ("/part_bytes", json!(0), "part_bytes must be a number from 1 to 5368709120"),
        ("/queue_limit", json!(1_000_001), "queue_limit must be a number from 1 to 1000000"),
        ("/rate", json!("1"), "rate must be a number from 1 to 1125899906842624"),
        ("/removes_versions", json!(1), "removes_versions must be true or false"),
        ("/deletes", json!(1), "deletes must be true or false"),
        ("/prefix", json!("a".repeat(1025)), "the prefix must be a string of at most 1024 bytes"),
        ("/url", json!(1), "the URL is missing"),
        ("/site", json!("x"), "the site is missing"),
        ("/bucket", json!("A"), "the bucket is missing"),
        ("/was_import_source", json!(1), "was_import_source must be true or false"),
        ("/allows_unlocked", json!(1), "allows_unlocked must be true or false"),
        ("/allows_unencrypted", json!(1), "allows_unencrypted must be true or false"),
        ("/storage_class", json!(1), "the storage_class must be a string of at most 1024 bytes"),
        ("/target_prefix", json!(1), "the target_prefix must be a string of at most 1024 bytes"),
    ] {
        settings = with_field(&settings, pointer, wrong);
        assert_eq!(Replica::new(&settings).unwrap_err(), message);
    }
}
