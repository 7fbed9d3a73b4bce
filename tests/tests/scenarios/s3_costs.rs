//! How often requests of S3 ask the catalog. The servers run in this process, on a catalog that takes notes.

use std::sync::{Arc, Mutex};

use futures::future::BoxFuture;
use lode_core::catalog::CatalogFailure;
use lode_core::catalog::interface::{self, BucketRequest};
use lode_core::catalog::{CatalogAnswer, CatalogRequest};
use lode_smol::api::ApiServer;
use lode_smol::api::s3::S3Endpoint;
use lode_smol::base::shutdown::Shutdown;
use lode_smol::bus::EmbeddedBus;
use lode_smol::catalog::root_key::RootKey;
use lode_smol::catalog::settings::SettingsKey;
use lode_smol::catalog::{Catalog, MemoryCatalog};
use lode_smol::data::DataServer;
use lode_tests::base::scratch::Scratch;
use lode_tests::base::wait;
use lode_tests::http::{self, DEFAULT_LIMIT, Request};

const OPEN_TO_ALL: &str =
    r#"{"Statement": [{"Effect": "Allow", "Principal": "*", "Action": "s3:*", "Resource": "arn:aws:s3:::photos/*"}]}"#;

/// Notes the requests that name the bucket `photos` or parts of uploads.
#[derive(Default)]
struct Noting {
    catalog: MemoryCatalog,
    asked: Mutex<Vec<String>>,
}

impl Catalog for Noting {
    fn ask(&self, request: CatalogRequest) -> BoxFuture<'_, Result<CatalogAnswer, CatalogFailure>> {
        let text = Some(format!("{request:?}")).filter(|text| text.contains("photos") || text.contains("lode.uploads"));
        self.asked.lock().expect("no panic").extend(text);
        self.catalog.ask(request)
    }

    fn place(&self) -> String {
        self.catalog.place()
    }
}

#[test]
fn a_put_of_any_size_asks_the_catalog_twice_and_a_completion_four_times() {
    let (folder, catalog, bus) = (Scratch::new(), Arc::new(Noting::default()), Arc::new(EmbeddedBus::new()));
    let (bucket, name) = (|| "photos".parse().expect("a bucket"), "policy".parse().expect("a name"));
    let open = interface::Request::Bucket(BucketRequest::SetSetting {
        bucket: bucket(),
        name,
        value: OPEN_TO_ALL.parse().ok(),
    });
    for request in [interface::Request::Bucket(BucketRequest::Create { bucket: bucket() }), open] {
        smol::block_on(catalog.execute(request)).expect("the catalog answers");
    }
    let any_port = "127.0.0.1:0".parse().expect("an address");
    let endpoint = S3Endpoint::new(any_port, RootKey::random().expect("a key"));
    let api = ApiServer::builder(any_port, bus.clone()).catalog(catalog.clone()).s3(endpoint);
    // To derive this key from the root key would take a debug build very long.
    let api = api.settings_key(SettingsKey([7; 32])).build().expect("it starts");
    let (s3, readiness) = (api.s3_address().expect("it serves S3"), api.readiness());
    let (trigger, shutdown) = Shutdown::new();
    let datas = ["1", "2", "3"]
        .map(|name| DataServer::builder(any_port, folder.join(name), bus.clone()).build().expect("it starts"));
    let servers = std::thread::spawn(move || {
        let datas = futures::future::join_all(datas.map(|data| data.run(shutdown.clone())));
        smol::block_on(futures::future::join(Box::pin(api.run(shutdown)), datas));
    });
    wait::until_true(DEFAULT_LIMIT, "the servers are ready", || readiness.is_ready() && readiness.data_servers() == 3);

    let send = |method: &str, target: &str, body: &[u8]| {
        catalog.asked.lock().expect("no panic").clear();
        let reply = http::request(s3, &Request { method, target, headers: &[], body }).expect("an answer").expect(200);
        (reply, catalog.asked.lock().expect("no panic").clone())
    };
    // The server also reads the bucket for itself now and then.
    let assert_asks = |times: usize, attempt: &dyn Fn() -> Vec<String>| {
        let mut asked = Vec::new();
        let is_met = (0..5).any(|_| {
            asked = attempt();
            asked.len() == times
        });
        assert!(is_met, "{asked:#?}");
    };
    assert_asks(2, &|| send("PUT", "/photos/small", b"body").1);
    assert_asks(2, &|| send("PUT", "/photos/large", &vec![7; 16 << 20]).1);
    // The last one reads the label for the change log.
    assert_asks(4, &|| {
        let begun = send("POST", "/photos/parts?uploads", b"").0.text();
        let id = begun.split("UploadId>").nth(1).expect("an id").trim_end_matches("</");
        let target = format!("/photos/parts?uploadId={id}");
        let parts = [(1, 5 << 20), (2, 1)].map(|(number, bytes)| {
            let (stored, _) = send("PUT", &format!("{target}&partNumber={number}"), &vec![7; bytes]);
            format!(
                "<Part><PartNumber>{number}</PartNumber><ETag>{}</ETag></Part>",
                stored.header("ETag").expect("a tag")
            )
        });
        let list = format!("<CompleteMultipartUpload>{}</CompleteMultipartUpload>", parts.concat());
        let (completed, asked) = send("POST", &target, list.as_bytes());
        send("PUT", "/photos/parts", b"later");
        assert_eq!(send("POST", &target, list.as_bytes()).0.text(), completed.text(), "a retry gets the same answer");
        asked
    });
    trigger.request();
    servers.join().expect("the servers stop");
}
