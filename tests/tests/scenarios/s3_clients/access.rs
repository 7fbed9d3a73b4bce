//! Access keys, presigned links, HTML forms and TLS.

use lode_tests::lode;
use lode_tests::peers::curl::Curl;
use lode_tests::peers::python::python;

use super::{Store, installed};

/// The certificate and its key, for localhost.
const CERTIFICATE: &str = concat!(env!("CARGO_MANIFEST_DIR"), "/../runtime-smol/src/tls/tests/server.pem");

#[test]
#[ignore = "needs Python"]
fn keys_links_and_forms_do_what_they_may() {
    let store = Store::start_with(&["--log-level", "debug"]);
    let said = {
        let mut command = python("s3_access.py");
        command.args([store.endpoint(0), store.endpoint(1)]).arg(lode::binary()).arg(store.dev.apis[0].to_string());
        store.run(&mut command)
    };
    assert!(said.contains("\nOK"), "{said}");
    let log = store.dev.process.stderr();
    assert!(!log.contains("SecretKey(\"") && store.dev.process.is_alive(), "{log}");
    let secrets = store.folder.join("settings.json");
    let catalog = format!("sqlite:{}", store.folder.join("root/catalog.db").display());
    store.run(lode::command().args(["catalog", "export-settings", "--catalog", &catalog]).arg(&secrets));
    let settings = std::fs::read_to_string(secrets).expect("the file is there");
    let of_keys = settings.split("\"secret\"").skip(1).filter_map(|rest| rest.split('"').nth(1));
    let of_root = store.variables.iter().filter(|(name, _)| name.contains("SECRET")).map(|(_, secret)| secret.as_str());
    let secrets: Vec<&str> = of_keys.chain(of_root).collect();
    assert!(secrets.len() > 2, "{settings}");
    assert!(!secrets.iter().chain(&["Signature="]).any(|secret| log.contains(secret)), "{log}");
}

fn with_tls() -> Store {
    let mut store = Store::start_with(&["--tls-cert", CERTIFICATE, "--tls-key", CERTIFICATE]);
    store.scheme = "https";
    store.variables.extend(["AWS_CA_BUNDLE", "SSL_CERT_FILE"].map(|name| (name, CERTIFICATE.to_owned())));
    store
}

#[test]
#[ignore = "takes long: tests/run --all"]
fn a_policy_can_demand_tls_and_a_version_of_it() {
    let statement = |effect: &str, key: &str, condition: &str| {
        format!(
            r#"{{"Effect":"{effect}","Principal":"*","Action":"s3:GetObject","Resource":"arn:aws:s3:::photos/{key}"{condition}}}"#
        )
    };
    let statements = [
        statement("Allow", "*", ""),
        statement("Deny", "secure", r#","Condition":{"Bool":{"aws:SecureTransport":"false"}}"#),
        statement("Deny", "modern", r#","Condition":{"NumericLessThan":{"s3:TlsVersion":"1.3"}}"#),
    ];
    let policy = format!(r#"{{"Version":"2012-10-17","Statement":[{}]}}"#, statements.join(","));
    let [open, secure] = [Store::start(), with_tls()];
    for store in [&open, &secure] {
        let aws = |arguments: &[&str]| {
            let mut aws = installed("aws");
            aws.args(["--endpoint-url", &store.endpoint(0), "s3api"]);
            store.run(aws.args(arguments).args(["--bucket", "photos"]));
        };
        aws(&["put-object", "--key", "secure"]);
        aws(&["put-object", "--key", "modern"]);
        aws(&["put-bucket-policy", "--policy", &policy]);
    }
    for (store, highest, key, status) in [
        (&open, "1.3", "secure", 403),
        (&secure, "1.2", "secure", 200),
        (&secure, "1.2", "modern", 403),
        (&secure, "1.3", "modern", 200),
    ] {
        let url = format!("{}/photos/{key}", store.endpoint(0));
        let _ = Curl::run(&["--cacert", CERTIFICATE, "--tls-max", highest, &url]).expect(status);
    }
}

/// Over TLS, boto3 sends its checksums behind the body.
#[test]
#[ignore = "a variation of another test: tests/run --all"]
fn boto3_over_tls() {
    let store = with_tls();
    let said = store.run(python("s3_boto3.py").args([store.endpoint(0), store.endpoint(1)]));
    assert!(said.contains("\nOK"), "{said}");
}
