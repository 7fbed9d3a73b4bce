//! Browsers whose pages come from elsewhere, quotas of buckets, and settings that outlive a catalog.

use std::sync::Arc;
use std::{fs, thread};

use lode_core::catalog::interface::{BucketRequest, Request};
use lode_smol::api::ApiServer;
use lode_smol::api::s3::S3Endpoint;
use lode_smol::base::shutdown::Shutdown;
use lode_smol::bus::EmbeddedBus;
use lode_smol::catalog::root_key::RootKey;
use lode_smol::catalog::{Catalog as _, MemoryCatalog};
use lode_tests::lode;
use lode_tests::peers::curl::Curl;
use lode_tests::peers::python::python;

use crate::s3_clients::Store;
use crate::s3_rebuilt::rebuild;

/// Afterwards, the catalog is rebuilt, and gets back what only it has known.
#[test]
#[ignore = "needs Python"]
fn pages_and_quotas_keep_to_the_rules_of_a_bucket() {
    let store = Store::start();
    let mut command = python("s3_browsers.py");
    command.args([store.endpoint(0), store.endpoint(1)]).arg(lode::binary()).arg(store.dev.apis[0].to_string());
    let said = store.run(&mut command);
    assert!(said.contains("\nOK"), "{said}");

    let server = store.dev.apis[0].to_string();
    store.run(lode::command().args(["key", "create", "web", "--bucket", "photos", "--server", &server]));
    store.run(
        lode::command().args(["bucket", "set", "photos", "--quota", "1GiB", "--public", "read", "--server", &server]),
    );
    let (old, new) = (store.folder.join("root/catalog.db"), store.folder.join("new.db"));
    let catalog = |command: &str, catalog: &std::path::Path, file: &str| {
        let (url, file) = (format!("sqlite:{}", catalog.display()), store.folder.join(file));
        store.run(lode::command().args(["catalog", command, "--catalog", &url]).arg(&file));
        fs::read_to_string(file).expect("the file is there")
    };
    let exported = catalog("export-settings", &old, "old.json");
    assert!(exported.contains("\"quota\": \"1073741824\"") && exported.contains("s3:GetObject"), "{exported}");
    store.run(&mut rebuild(&store, &new));
    assert_ne!(catalog("export-settings", &new, "rebuilt.json"), exported);
    catalog("import-settings", &new, "old.json");
    assert_eq!(catalog("export-settings", &new, "new.json"), exported);
}

/// No data server is needed to refuse a request.
#[test]
#[ignore = "needs curl"]
fn buckets_with_host_names_have_rules_too() {
    let catalog = Arc::new(MemoryCatalog::new());
    let bucket: lode_core::object::Bucket = "photos".parse().expect("a bucket");
    let rules = "<CORSConfiguration><CORSRule><AllowedMethod>GET</AllowedMethod><AllowedOrigin>http://a</AllowedOrigin>\
                 </CORSRule></CORSConfiguration>";
    let (name, value) = ("cors".parse().expect("a name"), Some(rules.parse().expect("a value")));
    for request in [
        Request::Bucket(BucketRequest::Create { bucket: bucket.clone() }),
        Request::Bucket(BucketRequest::SetSetting { bucket, name, value }),
    ] {
        smol::block_on(catalog.execute(request)).expect("the catalog answers");
    }
    let any = || "127.0.0.1:0".parse().expect("an address");
    let key = RootKey::new("lode".to_owned(), "lode-secret".to_owned()).expect("a key");
    let endpoint = S3Endpoint::new(any(), key).domain("s3.example.org");
    let server = ApiServer::builder(any(), Arc::new(EmbeddedBus::new())).catalog(catalog).s3(endpoint);
    let server = server.build().expect("it listens");
    let address = server.s3_address().expect("it serves S3");
    let (trigger, shutdown) = Shutdown::new();
    let running = thread::spawn(move || smol::block_on(server.run(shutdown)));

    let ask = |method: &str, host: &str, path: &str, origin: &str| {
        let (host, origin) = (format!("Host: {host}"), format!("Origin: {origin}"));
        let url = format!("http://{address}{path}");
        let asks = "Access-Control-Request-Method: GET";
        let answer = Curl::run(&["-X", method, "-H", &host, "-H", &origin, "-H", asks, &url]);
        (answer.status, answer.header("Access-Control-Allow-Origin").map(str::to_owned))
    };
    let allowed = Some("http://a".to_owned());
    let hosted = "photos.s3.example.org";
    assert_eq!(ask("OPTIONS", hosted, "/a/b", "http://a"), (200, allowed.clone()));
    assert_eq!(ask("OPTIONS", "s3.example.org", "/photos/a", "http://a"), (200, allowed.clone()));
    assert_eq!(ask("OPTIONS", hosted, "/a", "http://b"), (403, None));
    assert_eq!(ask("GET", hosted, "/a", "http://a"), (403, allowed.clone()));
    assert_eq!(ask("GET", "s3.example.org", "/photos/a", "http://a"), (403, allowed));
    assert_eq!(ask("GET", hosted, "/a", "http://b"), (403, None));
    trigger.request();
    running.join().expect("it stops");
}
