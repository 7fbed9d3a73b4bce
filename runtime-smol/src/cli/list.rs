//! `lode ls` and `lode versions`: listings of objects and of the versions of one.

mod s3;

use http_types::Method;
use lode_smol::http::client::{Request, Response};
use serde::{Deserialize, Serialize};
use serde_json::{Value, json};

use super::api_servers::ApiServers;
use super::cluster::{header, refusal};
use super::object::{Object, Place, is_plain};
use crate::startup::args::{ListArgs, VersionsArgs};
use crate::startup::failure::Failure;
use crate::startup::name::{UrlName, escape_for_query, for_people};
use crate::startup::output::{Output, print, remark};
use crate::startup::progress::size;
use crate::startup::s3_url::{S3Url, is_s3_url};

/// Objects in a page.
const PAGE: usize = 1000;

/// Longest page, in bytes: that of 1,000 names of 1,024 bytes, each of which JSON may write as six characters.
const PAGE_BYTES: usize = 16 << 20;

/// The answer to `GET /objects/`.
#[derive(Debug, Deserialize)]
struct Page {
    objects: Vec<Listed>,
    #[serde(default)]
    prefixes: Vec<String>,
    next: Option<String>,
}

#[derive(Debug, Deserialize, Serialize)]
struct Listed {
    name: String,
    size: u64,
    /// S3 does not list it.
    #[serde(skip_serializing_if = "Option::is_none")]
    version: Option<u64>,
    etag: String,
    modified: String,
}

/// A line of the answer to `GET /versions/<key>`.
#[derive(Debug, Deserialize, Serialize)]
struct Version {
    /// A number, or the word `null` of S3.
    version: Value,
    deleted: bool,
    #[serde(skip_serializing_if = "Option::is_none")]
    size: Option<u64>,
    #[serde(skip_serializing_if = "Option::is_none")]
    hash: Option<String>,
    #[serde(skip_serializing_if = "Option::is_none", skip_deserializing)]
    etag: Option<String>,
    modified: String,
}

/// Carries out `lode ls`. Pages are printed as they come, so that a listing takes no memory.
pub(super) async fn objects(args: &ListArgs, output: Output) -> Result<(), Failure> {
    let servers = ApiServers::new(&args.cluster);
    let typed = args.prefix.clone().unwrap_or_default();
    let names_bucket = is_s3_url(&typed);
    let (bucket, prefix) = match S3Url::parse(&typed, false)? {
        None => (None, typed),
        Some(S3Url { bucket: None, .. }) => return s3::buckets(&servers, output).await,
        Some(S3Url { bucket: Some(bucket), key }) => {
            (Some(bucket).filter(|bucket| !is_plain(bucket, &servers)), key.into())
        }
    };
    let query = format!("prefix={}{}", escape_for_query(&prefix), if args.recursive { "" } else { "&delimiter=/" });
    let (mut next, mut has_entries) = (None, false);
    loop {
        let page = match &bucket {
            Some(bucket) => s3::page(&servers, bucket, &query, next.as_deref()).await?,
            None => plain_page(&servers, &query, next.as_deref()).await?,
        };
        if output.is_json() {
            print(&page.to_json(next.is_none(), has_entries))?;
        } else {
            print(&page.to_text())?;
        }
        has_entries |= !(page.objects.is_empty() && page.prefixes.is_empty());
        next = page.next;
        if next.is_none() {
            if !has_entries && !names_bucket && output.shows_progress() {
                remark("nothing was found in the bucket `objects`. To list another bucket, run `lode ls s3://BUCKET`");
            }
            return if output.is_json() { print("]}\n") } else { Ok(()) };
        }
    }
}

async fn plain_page(servers: &ApiServers, query: &str, after: Option<&str>) -> Result<Page, Failure> {
    let after = after.map(|name| format!("&after={}", escape_for_query(name.as_ref()))).unwrap_or_default();
    read_json(servers.read(&Request::new(Method::Get, &format!("/objects/?limit={PAGE}&{query}{after}"))).await?).await
}

/// Carries out `lode versions`.
pub(super) async fn versions(args: &VersionsArgs, output: Output) -> Result<(), Failure> {
    let servers = ApiServers::new(&args.cluster);
    let name = Object::named(&args.name, &servers)?;
    let versions = match &name.place {
        Place::Plain(name) => plain_versions(&servers, name).await?,
        Place::S3(path) => s3::versions(&servers, path).await?,
    };
    let text: String = versions.iter().map(Version::to_text).collect();
    output.answer(&text, &json!({ "name": name.told(), "versions": versions }))
}

async fn plain_versions(servers: &ApiServers, name: &UrlName) -> Result<Vec<Version>, Failure> {
    let mut versions = Vec::new();
    let mut page = String::new();
    loop {
        let response = servers.read(&Request::new(Method::Get, &format!("/versions/{name}{page}"))).await?;
        let next = header(&response, "link").and_then(next_page).map(str::to_owned);
        let body = whole_body(response).await?;
        let lines = body.split(|byte| *byte == b'\n').filter(|line| !line.is_empty());
        for line in lines {
            versions.push(serde_json::from_slice::<Version>(line).map_err(not_understood)?);
        }
        match next {
            Some(next) => page = next,
            None => return Ok(versions),
        }
    }
}

impl Page {
    fn to_text(&self) -> String {
        let folder = |prefix: &String| format!("{:>10}  {:24}  {}\n", "", "", for_people(prefix));
        let object = |Listed { name, size: bytes, modified, .. }: &Listed| {
            format!("{:>10}  {modified:24}  {}\n", size(*bytes), for_people(name))
        };
        self.prefixes.iter().map(folder).chain(self.objects.iter().map(object)).collect()
    }

    /// A part of `{"listing":[…]}`, whose entries are objects and folders.
    fn to_json(&self, is_first: bool, follows_entries: bool) -> String {
        let folders = self.prefixes.iter().map(|prefix| json!({ "prefix": prefix }).to_string());
        let objects = self.objects.iter().map(|object| json!(object).to_string());
        let entries: Vec<String> = folders.chain(objects).collect();
        let begins = if is_first { "{\"listing\":[" } else { "" };
        let follows = if follows_entries && !entries.is_empty() { "," } else { "" };
        format!("{begins}{follows}{}", entries.join(","))
    }
}

impl Version {
    fn to_text(&self) -> String {
        let what = self.size.map_or_else(|| "deleted".to_owned(), size);
        let version = self.version.as_str().map_or_else(|| self.version.to_string(), for_people);
        format!("{version:>8}  {what:>10}  {}\n", self.modified)
    }
}

/// The query of the next page, with its question mark: `<?before=7&limit=1000>; rel="next"`.
fn next_page(link: &str) -> Option<&str> {
    link.strip_prefix('<')?.strip_suffix(">; rel=\"next\"").filter(|target| target.starts_with('?'))
}

async fn read_json<T: for<'a> Deserialize<'a>>(response: Response) -> Result<T, Failure> {
    serde_json::from_slice(&whole_body(response).await?).map_err(not_understood)
}

async fn whole_body(response: Response) -> Result<Vec<u8>, Failure> {
    if response.status() != 200 {
        return Err(without_catalog(refusal(response).await));
    }
    response.read_whole(PAGE_BYTES).await.map_err(Failure::Broken)
}

/// An API server without a catalog takes `/objects/` for an object without a name, and does not know `/versions/`.
fn without_catalog(failure: Failure) -> Failure {
    let is_unknown =
        matches!(&failure, Failure::Refused { code, .. } if matches!(code.as_str(), "no_such_path" | "bad_name"));
    if is_unknown {
        return Failure::Usage("this API server has no catalog, so it has no listings and no versions".to_owned());
    }
    failure
}

fn not_understood(error: serde_json::Error) -> Failure {
    Failure::InvalidResponse(error.to_string())
}

#[cfg(test)]
mod tests {
    use super::*;

    fn page(objects: &[&str], prefixes: &[&str]) -> Page {
        let listed = |name: &&str| Listed {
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
            for (number, page) in pages.iter().enumerate() {
                text += &page.to_json(number == 0, number > 0);
            }
            let listing: serde_json::Value = serde_json::from_str(&(text + "]}")).unwrap();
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
