//! `lode ls` and `lode versions`: list buckets, objects, and the versions of one object.
//!
//! This file prints the listings, and fetches them from the HTTP API. [`s3`] fetches them from the S3 API.

pub(super) mod s3;

use http_types::Method;
use lode_core::object::Bucket;
use lode_smol::http::client::{Request, Response};
use serde::{Deserialize, Serialize};
use serde_json::Value;

use super::api_servers::ApiServers;
use super::cluster::{header, refusal};
use super::object::{Object, Place, bare_name, uses_http_api};
use crate::startup::args::{ListArgs, VersionsArgs};
use crate::startup::failure::Failure;
use crate::startup::name::{UrlName, escape_for_query, for_people};
use crate::startup::output::{Output, print, remark, to_json};
use crate::startup::progress::size;
use crate::startup::s3_url::{S3Url, folder_prefix};

/// How many objects one request asks for.
const PAGE_SIZE: usize = 1000;

/// The size limit for a response. A page has up to 1,000 names of 1,024 bytes, and JSON may write a byte as six characters.
const MAX_PAGE_BYTES: usize = 16 << 20;

/// The response to `GET /objects/`. A page from the S3 API is converted to the same form.
#[derive(Debug, Deserialize)]
pub(super) struct Page {
    pub(super) objects: Vec<ListedObject>,
    #[serde(default)]
    prefixes: Vec<String>,
    /// Where the next page begins: an object name in the HTTP API, and a continuation token in S3.
    pub(super) next: Option<String>,
}

#[derive(Debug, Deserialize, Serialize)]
pub(super) struct ListedObject {
    pub(super) name: String,
    pub(super) size: u64,
    /// S3's listing does not include the version.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub(super) version: Option<u64>,
    pub(super) etag: String,
    pub(super) modified: String,
}

/// A line of the response to `GET /versions/<key>`.
#[derive(Debug, Deserialize, Serialize)]
struct Version {
    /// A number, or a string for any other S3 version ID, such as `null`.
    version: Value,
    /// Whether this version is a delete marker. It then has no size.
    deleted: bool,
    #[serde(skip_serializing_if = "Option::is_none")]
    size: Option<u64>,
    /// Only the HTTP API reports this checksum.
    #[serde(skip_serializing_if = "Option::is_none")]
    hash: Option<String>,
    /// Only the S3 API reports this.
    #[serde(skip_serializing_if = "Option::is_none", skip_deserializing)]
    etag: Option<String>,
    modified: String,
}

/// A common prefix in the output of `lode ls --json`.
#[derive(Serialize)]
struct ListedPrefix<'a> {
    prefix: &'a str,
}

/// What `lode ls --json` prints for the buckets.
#[derive(Serialize)]
struct BucketList {
    listing: Vec<ListedBucket>,
}

#[derive(Serialize)]
struct ListedBucket {
    bucket: String,
    /// Only the S3 API reports this.
    #[serde(skip_serializing_if = "Option::is_none")]
    created: Option<String>,
}

/// What `lode versions --json` prints.
#[derive(Serialize)]
struct VersionList<'a> {
    name: &'a str,
    versions: Vec<Version>,
}

/// Writes the document `{"listing":[…]}` piece by piece. Its entries are objects and common prefixes.
#[derive(Default)]
struct JsonListing {
    has_begun: bool,
    has_entries: bool,
}

/// Runs `lode ls`. Each page is printed as it arrives, so that a long listing does not fill the memory.
pub(super) async fn objects(args: &ListArgs, output: Output) -> Result<(), Failure> {
    let servers = ApiServers::new(&args.cluster);
    let typed = args.path.clone().unwrap_or_else(|| "s3://".into());
    bare_name::check(&servers, &typed).await?;
    let Some(url) = S3Url::parse(&typed, false)? else { return Err(no_catalog()) };
    let Some(bucket) = &url.bucket else { return buckets(&servers, output).await };
    let lister = Lister { servers: &servers, bucket, is_recursive: args.recursive };
    let prefix = if args.prefix { url.key.clone() } else { folder_prefix(&url.key) };
    let mut page = lister.page(&prefix, None).await?;
    if page.is_empty() && prefix != url.key {
        page = lister.only_object(&url.key).await?;
        if page.is_empty() && !output.is_json() && !output.is_quiet() {
            remark("There is no such folder or object. To list all names that begin like this, add --prefix.");
        }
    }
    let mut json = JsonListing::default();
    loop {
        if output.is_json() {
            print(&json.add_page(&page))?;
        } else {
            print(&page.to_text())?;
        }
        let Some(next) = &page.next else { break };
        page = lister.page(&prefix, Some(next)).await?;
    }
    if output.is_json() { print(JsonListing::END) } else { Ok(()) }
}

/// Fetches the pages of one bucket.
struct Lister<'a> {
    servers: &'a ApiServers,
    bucket: &'a Bucket,
    is_recursive: bool,
}

impl Lister<'_> {
    async fn page(&self, prefix: &str, next: Option<&str>) -> Result<Page, Failure> {
        let delimiter = if self.is_recursive { "" } else { "&delimiter=/" };
        let query = format!("prefix={}{delimiter}", escape_for_query(prefix.as_ref()));
        if uses_http_api(self.bucket, self.servers) {
            http_page(self.servers, &query, next).await
        } else {
            s3::page(self.servers, self.bucket, &query, next).await
        }
    }

    /// Returns a page that has the object with this key, if it exists, and nothing else.
    async fn only_object(&self, key: &str) -> Result<Page, Failure> {
        let mut objects = match self.page(key, None).await {
            Ok(page) => page.objects,
            // An access key may be limited to the folder of this name.
            Err(Failure::Refused { status: 403, .. }) => Vec::new(),
            Err(failure) => return Err(failure),
        };
        // A key sorts before all others that begin with it, so it is on the first page.
        objects.retain(|object| object.name == key);
        Ok(Page { objects, prefixes: Vec::new(), next: None })
    }
}

/// Prints the buckets that the user may see.
async fn buckets(servers: &ApiServers, output: Output) -> Result<(), Failure> {
    // The S3 API needs an access key, but the HTTP API of `lode dev` does not.
    let listing = if servers.has_key() {
        s3::buckets(servers).await?
    } else {
        let response = servers.read(&Request::new(Method::Get, "/buckets")).await?;
        let names = bucket_names(&read_listing_body(response).await?)?;
        names.iter().map(|name| ListedBucket { bucket: name.to_string(), created: None }).collect()
    };
    let text: String = listing.iter().map(|listed| format!("s3://{}/\n", listed.bucket)).collect();
    output.answer(&text, &to_json(&BucketList { listing }))
}

/// Reads the response to `GET /buckets`, and leaves out Lode's internal buckets.
pub(super) fn bucket_names(body: &[u8]) -> Result<Vec<Bucket>, Failure> {
    #[derive(Deserialize)]
    struct Buckets {
        buckets: Vec<Named>,
    }

    #[derive(Deserialize)]
    struct Named {
        name: String,
    }

    let Buckets { buckets } = serde_json::from_slice(body).map_err(invalid_response)?;
    let names = buckets.iter().filter_map(|bucket| bucket.name.parse::<Bucket>().ok());
    Ok(names.filter(|name| !name.is_hidden()).collect())
}

async fn http_page(servers: &ApiServers, query: &str, after: Option<&str>) -> Result<Page, Failure> {
    let after = after.map(|name| format!("&after={}", escape_for_query(name.as_ref()))).unwrap_or_default();
    let target = format!("/objects/?limit={PAGE_SIZE}&{query}{after}");
    let response = servers.read(&Request::new(Method::Get, &target)).await?;
    serde_json::from_slice(&read_listing_body(response).await?).map_err(invalid_response)
}

/// Runs `lode versions`.
pub(super) async fn versions(args: &VersionsArgs, output: Output) -> Result<(), Failure> {
    let servers = ApiServers::new(&args.cluster);
    let object = Object::parse(&args.name, &servers).await?;
    let versions = match &object.place {
        Place::Http(name) => http_versions(&servers, name).await?,
        Place::S3(path) => s3::versions(&servers, path).await?,
    };
    let text: String = versions.iter().map(Version::to_text).collect();
    output.answer(&text, &to_json(&VersionList { name: object.given_name(), versions }))
}

async fn http_versions(servers: &ApiServers, name: &UrlName) -> Result<Vec<Version>, Failure> {
    let mut versions = Vec::new();
    let mut query = String::new();
    loop {
        let response = servers.read(&Request::new(Method::Get, &format!("/versions/{name}{query}"))).await?;
        let next = header(&response, "link").and_then(next_page).map(str::to_owned);
        let body = read_listing_body(response).await?;
        let lines = body.split(|byte| *byte == b'\n').filter(|line| !line.is_empty());
        for line in lines {
            versions.push(serde_json::from_slice::<Version>(line).map_err(invalid_response)?);
        }
        match next {
            Some(next) => query = next,
            None => return Ok(versions),
        }
    }
}

impl Page {
    const fn is_empty(&self) -> bool {
        self.objects.is_empty() && self.prefixes.is_empty() && self.next.is_none()
    }

    fn to_text(&self) -> String {
        let folder = |prefix: &String| format!("{:>10}  {:24}  {}\n", "", "", for_people(prefix));
        let object = |ListedObject { name, size: bytes, modified, .. }: &ListedObject| {
            format!("{:>10}  {modified:24}  {}\n", size(*bytes), for_people(name))
        };
        self.prefixes.iter().map(folder).chain(self.objects.iter().map(object)).collect()
    }
}

impl JsonListing {
    const END: &str = "]}\n";

    /// Returns the next piece of the document.
    fn add_page(&mut self, page: &Page) -> String {
        let mut text = String::new();
        if !self.has_begun {
            text += "{\"listing\":[";
            self.has_begun = true;
        }
        let prefixes = page.prefixes.iter().map(|prefix| to_json(&ListedPrefix { prefix }));
        for entry in prefixes.chain(page.objects.iter().map(to_json)) {
            if self.has_entries {
                text.push(',');
            }
            text += &entry.to_string();
            self.has_entries = true;
        }
        text
    }
}

impl Version {
    fn to_text(&self) -> String {
        let what = self.size.map_or_else(|| "deleted".to_owned(), size);
        let version = self.version.as_str().map_or_else(|| self.version.to_string(), for_people);
        format!("{version:>8}  {what:>10}  {}\n", self.modified)
    }
}

/// Takes the query for the next page, including its question mark, from a header like `<?before=7&limit=1000>; rel="next"`.
fn next_page(link: &str) -> Option<&str> {
    link.strip_prefix('<')?.strip_suffix(">; rel=\"next\"").filter(|target| target.starts_with('?'))
}

async fn read_listing_body(response: Response) -> Result<Vec<u8>, Failure> {
    if response.status() != 200 {
        return Err(explain_missing_catalog(refusal(response).await));
    }
    response.read_whole(MAX_PAGE_BYTES).await.map_err(Failure::Broken)
}

/// An API server without a catalog takes `/objects/` for an object without a name, and does not know `/versions/`.
fn explain_missing_catalog(failure: Failure) -> Failure {
    let is_unknown =
        matches!(&failure, Failure::Refused { code, .. } if matches!(code.as_str(), "no_such_path" | "bad_name"));
    if is_unknown { no_catalog() } else { failure }
}

fn no_catalog() -> Failure {
    Failure::Usage("this API server has no catalog, so it has no listings and no versions".to_owned())
}

fn invalid_response(error: serde_json::Error) -> Failure {
    Failure::InvalidResponse(error.to_string())
}

#[cfg(test)]
mod tests {
    use super::*;

    fn page(objects: &[&str], prefixes: &[&str]) -> Page {
        let listed = |name: &&str| ListedObject {
            name: (*name).to_owned(),
            size: 4096,
            version: Some(1),
            etag: "\"ab\"".to_owned(),
            modified: "2026-12-20T13:00:00.000Z".to_owned(),
        };
        let prefixes = prefixes.iter().map(|prefix| (*prefix).to_owned()).collect();
        Page { objects: objects.iter().map(listed).collect(), prefixes, next: None }
    }

    #[test]
    fn pages_become_one_json_object() {
        for pages in [vec![page(&[], &[])], vec![page(&["a"], &["b/"]), page(&[], &[]), page(&["c", "d\"\n"], &[])]] {
            let mut text = String::new();
            let mut json = JsonListing::default();
            for page in &pages {
                text += &json.add_page(page);
            }
            let listing: serde_json::Value = serde_json::from_str(&(text + JsonListing::END)).unwrap();
            let entries = pages.iter().map(|page| page.objects.len() + page.prefixes.len()).sum();
            assert_eq!(listing["listing"].as_array().map(Vec::len), Some(entries));
        }
    }

    #[test]
    fn a_name_cannot_forge_a_line() {
        let text = page(&["a\n   1 B  forged\u{1b}[2J"], &["é x/"]).to_text();
        assert_eq!(text.lines().count(), 2, "{text}");
        assert!(!text.contains('\u{1b}') && text.contains("é x/"), "{text}");
    }

    #[test]
    fn the_next_page_is_found() {
        assert_eq!(next_page("<?before=7&limit=1000>; rel=\"next\""), Some("?before=7&limit=1000"));
        assert_eq!(next_page("<http://elsewhere/>; rel=\"next\""), None);
    }
}
