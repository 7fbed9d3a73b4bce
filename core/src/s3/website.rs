//! A bucket as a website: which object a path means, and which requests are led elsewhere.
//!
//! The setting gives nobody access. Visitors get only what a client without a key may read.

mod document;
#[cfg(test)]
mod tests;

use alloc::format;
use alloc::string::String;
use alloc::vec::Vec;

use super::call::{bucket_of_host, key_of};
use super::error::{ErrorCode, S3Error};
use super::request::{Part, RequestHead, decode};
use super::xml::escape_into;
use crate::base::name::escape::{escape_except, is_unreserved};
use crate::http::path_and_query;
use crate::object::{Bucket, Key};

/// The header with which an object leads the visitors of a website elsewhere.
pub(crate) const REDIRECT_HEADER: &str = "x-amz-website-redirect-location";

/// The property that stores this header.
pub(crate) const REDIRECT: &str = "s3-website-redirect";

const MAX_REDIRECT_BYTES: usize = 2048;

/// The website setting of a bucket. By default, it has the index document `index.html` and nothing else.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Website(Kind);

#[derive(Debug, Clone, PartialEq, Eq)]
enum Kind {
    Pages(Pages),
    /// All requests are led to another host.
    Elsewhere(Redirect),
}

#[derive(Debug, Clone, PartialEq, Eq)]
struct Pages {
    /// The name that is added to the path of a folder.
    index: String,
    error: Option<Key>,
    /// The first that fits decides.
    rules: Vec<Rule>,
}

#[derive(Debug, Clone, PartialEq, Eq)]
struct Rule {
    prefix: Option<String>,
    /// With a status, the rule holds only for requests that have failed with it.
    error: Option<u16>,
    redirect: Redirect,
}

/// What is left out stays as the request has it.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
struct Redirect {
    protocol: Option<&'static str>,
    host: Option<String>,
    key: Option<Replacement>,
    /// By default 301.
    status: Option<u16>,
}

#[derive(Debug, Clone, PartialEq, Eq)]
enum Replacement {
    Prefix(String),
    Whole(String),
}

/// What a visitor asks for.
#[derive(Debug, Clone)]
pub struct Visit {
    protocol: &'static str,
    authority: String,
    /// Decoded, and without its first slash.
    path: String,
    /// Escaped, and with its question mark if there is one.
    query: String,
}

/// An answer that leads a visitor elsewhere.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Moved {
    pub status: u16,
    /// It has only visible ASCII.
    pub location: String,
}

/// What to do with a [`Visit`].
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Route {
    Object(Key),
    Moved(Moved),
}

impl Default for Website {
    fn default() -> Self {
        Self(Kind::Pages(Pages::default()))
    }
}

impl Default for Pages {
    fn default() -> Self {
        Self { index: "index.html".into(), error: None, rules: Vec::new() }
    }
}

impl Website {
    /// The same site with another index document. It no longer leads all requests to another host.
    ///
    /// # Errors
    /// If the name is empty or has a slash.
    pub fn with_index_document(self, name: &str) -> Result<Self, S3Error> {
        let index = document::index(name.into())?;
        Ok(Self(Kind::Pages(Pages { index, ..self.pages().cloned().unwrap_or_default() })))
    }

    /// The same site with another error document, or without one. It no longer leads all requests to another host.
    #[must_use]
    pub fn with_error_document(self, error: Option<Key>) -> Self {
        Self(Kind::Pages(Pages { error, ..self.pages().cloned().unwrap_or_default() }))
    }

    /// `None` if all requests are led to another host.
    #[must_use]
    pub fn index_document(&self) -> Option<&str> {
        Some(&self.pages()?.index)
    }

    /// The object that visitors see in place of one that is missing or private.
    #[must_use]
    pub fn error_document(&self) -> Option<&Key> {
        self.pages()?.error.as_ref()
    }

    /// Decides about a visit before any object is read.
    ///
    /// # Errors
    /// If no object can have this name.
    pub fn route(&self, visit: &Visit) -> Result<Route, S3Error> {
        match (&self.0, self.by_rule(visit, None)) {
            (Kind::Elsewhere(redirect), _) => Ok(Route::Moved(redirect.apply(visit, &visit.path))),
            (Kind::Pages(_), Some(moved)) => Ok(Route::Moved(moved)),
            (Kind::Pages(pages), None) => {
                key_of(&[&*visit.path, if visit.is_of_folder() { &*pages.index } else { "" }].concat())
                    .map(Route::Object)
            }
        }
    }

    /// Where the rules lead a visit that has failed with this status, or one that is not tried yet.
    #[must_use]
    pub fn by_rule(&self, visit: &Visit, error: Option<u16>) -> Option<Moved> {
        self.pages()?.rules.iter().filter(|rule| rule.error == error).find_map(|rule| {
            let rest = visit.path.strip_prefix(rule.prefix.as_deref().unwrap_or_default())?;
            Some(rule.redirect.apply(visit, rest))
        })
    }

    /// For a path such as `/docs`: the index document that would make it a folder, and the way to `/docs/`.
    pub(crate) fn as_folder(&self, visit: &Visit) -> Option<(Key, Moved)> {
        let index = self.index_document().filter(|_| !visit.is_of_folder())?;
        let location = format!("{}/{}", url_path(&visit.path), visit.query);
        Some((format!("{}/{index}", visit.path).parse().ok()?, Moved { status: 302, location }))
    }

    const fn pages(&self) -> Option<&Pages> {
        match &self.0 {
            Kind::Pages(pages) => Some(pages),
            Kind::Elsewhere(_) => None,
        }
    }
}

impl Redirect {
    /// `rest` is what the path has behind the prefix of the rule.
    fn apply(&self, visit: &Visit, rest: &str) -> Moved {
        let protocol = self.protocol.unwrap_or(visit.protocol);
        // One port does not speak both protocols.
        let own = if protocol == visit.protocol { &visit.authority } else { without_port(&visit.authority) };
        // A replacement stays as it is written: applications of one page lead to `#!/` or to a query.
        let target = match &self.key {
            None => escaped(&visit.path),
            Some(Replacement::Prefix(prefix)) => [prefix, &*escaped(rest)].concat(),
            Some(Replacement::Whole(key)) => key.clone(),
        };
        let query = if target.contains('?') { "" } else { &visit.query };
        let host = self.host.as_deref().unwrap_or(own);
        Moved::to(self.status.unwrap_or(301), &format!("{protocol}://{host}/{target}{query}"))
    }
}

impl Moved {
    pub(crate) fn to(status: u16, location: &str) -> Self {
        Self { status, location: visible(location.as_bytes()) }
    }
}

impl Visit {
    /// `authority` is the host and port under which the visitor knows the site.
    ///
    /// # Errors
    /// `InvalidURI` if the path is not UTF-8, or has a wrong escape.
    pub fn read(head: &RequestHead<'_>, authority: String, has_tls: bool) -> Result<Self, S3Error> {
        let path = decode(head.path().strip_prefix(b"/").ok_or(ErrorCode::InvalidURI)?, Part::Path)?.into_owned();
        let query = match path_and_query(head.target).1 {
            [] => String::new(),
            query => format!("?{}", visible(query)),
        };
        Ok(Self { protocol: if has_tls { "https" } else { "http" }, authority, path, query })
    }

    fn is_of_folder(&self) -> bool {
        self.path.is_empty() || self.path.ends_with('/')
    }
}

/// The buckets that a host may mean; the first that exists counts. One has the name of the host. The other is its subdomain of
/// these domains or of `localhost`, which browsers find without a name server.
pub(crate) fn buckets_of(authority: &str, domains: &[&str]) -> impl Iterator<Item = Bucket> + use<> {
    let whole = without_port(authority).trim_end_matches('.').to_ascii_lowercase();
    let head = RequestHead { method: "GET", target: b"/", headers: &[("host", authority.as_bytes())] };
    let below = bucket_of_host(&head, &[domains, &["localhost"]].concat()).ok().flatten();
    [whole].into_iter().chain(below).filter_map(|name| name.parse().ok())
}

/// Checks the value of [`REDIRECT_HEADER`].
pub(super) fn check_redirect(location: &str) -> Result<(), S3Error> {
    if ["/", "http://", "https://"].iter().any(|start| location.starts_with(start))
        && location.len() <= MAX_REDIRECT_BYTES
    {
        return Ok(());
    }
    let message = "A website redirect must begin with /, http:// or https://, and have at most 2048 bytes.";
    Err(S3Error::argument(REDIRECT_HEADER, location, message))
}

/// The page for an error, where the site has none of its own.
pub(crate) fn error_page(error: &S3Error) -> String {
    let title = format!("{} {}", error.status(), error.code().as_str());
    let mut page = format!("<!DOCTYPE html>\n<html lang=\"en\">\n<title>{title}</title>\n<h1>{title}</h1>\n<p>");
    escape_into(&mut page, error.message());
    page + "</p>\n</html>\n"
}

fn without_port(authority: &str) -> &str {
    let split = authority.rsplit_once(':').filter(|(_, port)| port.bytes().all(|byte| byte.is_ascii_digit()));
    split.map_or(authority, |(host, _)| host)
}

/// It never begins with two slashes, behind which a browser would read a host.
fn url_path(path: &str) -> String {
    path.strip_prefix('/').map_or_else(|| format!("/{}", escaped(path)), |rest| format!("/%2F{}", escaped(rest)))
}

fn escaped(path: &str) -> String {
    escape_except(path.as_bytes(), |byte| is_unreserved(byte) || byte == b'/')
}

fn visible(bytes: &[u8]) -> String {
    escape_except(bytes, |byte| byte.is_ascii_graphic())
}
