//! What another store answers to the S3 client: a line with the status, headers, an empty line, and the body.

use std::sync::Arc;
use std::sync::atomic::{AtomicUsize, Ordering};
use std::time::Duration;

use lode_core::base::time::WallTime;
use lode_core::catalog::Versioning;
use lode_core::object::origin::Origin;
use lode_core::s3::client::{At, BoxFuture, Endpoint, Error, Headers, Request, Response, Store, Transport, content_of};

/// Lets a bucket be opened, and then answers all requests alike. It has no network.
struct Parrot {
    requests: AtomicUsize,
    status: u16,
    headers: Headers,
    body: Vec<u8>,
}

/// Each call ends. A listing is in order, an error is one short line, and no answer leads a request out of its domain.
pub fn s3_answers(data: &[u8]) {
    let text = String::from_utf8_lossy(data);
    if let Some(origin) = Origin::read(&text) {
        assert_eq!(origin.to_string(), text);
    }
    if let Ok((endpoint, _)) = Endpoint::read(&text) {
        assert!(Endpoint::address(&endpoint.host, endpoint.is_https).is_some());
    }
    let Some((head, _)) = text.split_once("\n\n") else { return };
    let status = head.lines().next().and_then(|line| line.parse().ok()).unwrap_or(200);
    let mut headers = Headers::default();
    head.lines().filter_map(|line| line.split_once(": ")).for_each(|(name, value)| headers.push(name, value));
    let body = data.get(head.len() + 2..).unwrap_or_default().to_vec();
    let parrot = Parrot { requests: AtomicUsize::new(0), status, headers: headers.clone(), body };
    assert_eq!(futures::executor::block_on(ask_all(parrot, &headers)), Ok(()));
}

async fn ask_all(parrot: Parrot, headers: &Headers) -> Result<(), Error> {
    let (endpoint, _) = Endpoint::read("https://s3.amazonaws.com").map_err(Error::broken)?;
    let store = Store::new(Arc::new(parrot), endpoint, None);
    let (mut bucket, at) = (store.open("b").await?, At { key: "k", id: None });
    let mut errors = vec![
        store.open("b").await.err(),
        store.buckets().await.err(),
        bucket.part_sizes(at).await.err(),
        bucket.attributes(at, headers).await.err(),
        bucket.uploads("").await.err(),
        bucket.create_upload("k", Headers::default()).await.err(),
        bucket.complete("k", "u", &[], Headers::default()).await.err(),
    ];
    for versioning in [None, Some(Versioning::Enabled)] {
        bucket.versioning = versioning;
        let page = bucket.list("", None, 1000, true).await;
        let keys: Vec<_> = page.iter().flat_map(|page| &page.versions).map(|listed| listed.key.as_str()).collect();
        assert!(keys.is_sorted() && !keys.contains(&""), "{keys:?}");
        errors.push(page.err());
    }
    for line in errors.iter().flatten().map(Error::to_string) {
        assert!(line.starts_with("s3.") && line.chars().count() < 700 && !line.contains(char::is_control), "{line:?}");
    }
    Ok(())
}

impl Transport for Parrot {
    fn send(&self, request: Request) -> BoxFuture<'_, Result<Response, Error>> {
        assert!(request.host.ends_with(".amazonaws.com") && request.host.split('.').count() <= 5, "{}", request.host);
        assert!(request.target.bytes().all(|byte| byte.is_ascii_graphic()), "{:?}", request.target);
        let (status, body) = match self.requests.fetch_add(1, Ordering::Relaxed) {
            0 | 1 => (200, "<VersioningConfiguration/>".into()),
            _ => (self.status, self.body.clone()),
        };
        Box::pin(async move { Ok(Response { status, headers: self.headers.clone(), content: content_of(body) }) })
    }

    fn time_of_day(&self) -> WallTime {
        WallTime::EPOCH
    }

    fn sleep(&self, _: Duration) -> BoxFuture<'_, ()> {
        Box::pin(async {})
    }
}
