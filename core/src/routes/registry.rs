//! The routes of the plain interface and of the console. One [table](ROUTES) says for each what a client needs, what it is
//! called in logs and metrics, and which handler answers. It also gives the [OpenAPI document](openapi()).

mod openapi;
mod table;

use alloc::string::{String, ToString as _};
use alloc::vec::Vec;

pub use self::openapi::openapi;
pub use self::table::ROUTES;
use super::access::Need;
use super::versions::VersionResource;
use crate::auth::access_key::Right as ObjectRight;
use crate::http::path_and_query;

/// The method of a route that takes all.
const ANY_METHOD: &str = "*";

/// One method at one path.
#[derive(Debug, Clone, Copy)]
#[non_exhaustive]
pub struct Route {
    /// `GET` includes `HEAD`, and `*` stands for all.
    pub method: &'static str,
    /// It may have one `{variable}`, which stands for any text, slashes included.
    pub path: &'static str,
    pub right: Right,
    /// For the audit log and for metrics.
    pub name: &'static str,
    pub handler: Handler,
    part: Part,
    summary: &'static str,
    /// The names of the query parameters, with their meanings.
    parameters: &'static [(&'static str, &'static str)],
    /// The statuses that are special to this route, with their meanings.
    answers: &'static [(u16, &'static str)],
}

/// What a client needs while the interface requires a key. The stricter ones come last.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
#[non_exhaustive]
pub enum Right {
    /// Nothing.
    Anybody,
    /// No key, but the request must not come from a web page of another origin.
    OwnPage,
    /// Any key.
    Key,
    /// A [session](super::console::Session) of any key. Browsers send other logins on their own, also for pages of others.
    Session,
    /// A signature, and what S3 asks for. This also holds while the interface requires no key.
    Signature,
    /// A key that may read the object that the target names, or write it if the method changes something.
    Object,
    /// A key that may do everything.
    Operator,
    /// A key that may do everything, also while the interface requires none.
    OperatorAlways,
}

/// What answers a request.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
#[non_exhaustive]
pub enum Handler {
    /// Objects, their versions and their holders.
    Objects,
    S3,
    Healthz,
    Readyz,
    Metrics,
    OpenApi,
    Cluster,
    Maintenance,
    Buckets,
    Keys,
    Access,
    /// A file of the console.
    File,
    LogIn,
    Session,
    LogOut,
    /// S3 with a session.
    ConsoleS3,
    Rights,
    Link,
    Traffic,
    Rebalancing,
    Redundancy,
    /// The providers of single sign-on, and the beginning of a login there.
    SignOn,
    /// A selection of objects as one archive.
    Zip,
}

/// What a server must have to offer a route.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum Part {
    Base,
    Catalog,
    Console,
    ConsoleAndCatalog,
}

/// What a server has at the address that a request has reached.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Offer {
    has_catalog: bool,
    has_console: bool,
}

impl Offer {
    /// The plain interface of a server with a catalog.
    pub(super) const PLAIN: Self = Self::new(true, false);

    #[must_use]
    pub const fn new(has_catalog: bool, has_console: bool) -> Self {
        Self { has_catalog, has_console }
    }

    const fn includes(self, part: Part) -> bool {
        match part {
            Part::Base => true,
            Part::Catalog => self.has_catalog,
            Part::Console => self.has_console,
            Part::ConsoleAndCatalog => self.has_console && self.has_catalog,
        }
    }
}

/// What the table has for a request.
#[derive(Debug, Clone, Copy)]
pub struct Routed {
    /// If the path lacks the method, this is its strictest route.
    route: Option<&'static Route>,
    has_method: bool,
}

impl Routed {
    /// Looks up a request. The first path of the table that fits counts.
    #[must_use]
    pub fn find(method: &str, target: &[u8], offer: Offer) -> Self {
        let path = match path_and_query(target).0 {
            b"/objects" if offer.has_catalog => b"/objects/".as_slice(),
            b"/buckets/" => b"/buckets",
            b"/keys/" => b"/keys",
            path => path,
        };
        let Some(first) = ROUTES.iter().find(|route| offer.includes(route.part) && route.has_path(path)) else {
            return Self { route: None, has_method: false };
        };
        let method = if method == "HEAD" { "GET" } else { method };
        let found = first.siblings().find(|route| route.method == method || route.method == ANY_METHOD);
        Self { route: found.or_else(|| first.siblings().max_by_key(|route| route.right)), has_method: found.is_some() }
    }

    /// `None` if there is no such route.
    #[must_use]
    pub fn handler(self) -> Option<Handler> {
        self.route.filter(|_| self.has_method).map(|route| route.handler)
    }

    /// The methods of the path, as the header `Allow` lists them. `None` if there is no such path.
    #[must_use]
    pub fn methods(self) -> Option<String> {
        let listed = |route: &Route| if route.method == "GET" { "GET, HEAD" } else { route.method };
        Some(self.route?.siblings().map(listed).collect::<Vec<_>>().join(", "))
    }

    /// The name for logs and metrics: `unknown` if there is no such path.
    #[must_use]
    pub fn name(self) -> &'static str {
        self.route.map_or("unknown", |route| route.name)
    }

    /// Only operators learn that a path does not exist.
    #[must_use]
    pub fn right(self) -> Right {
        self.route.map_or(Right::Operator, |route| route.right)
    }

    /// What the key of this request must be allowed to do.
    #[must_use]
    pub fn need(self, method: &str, target: &[u8]) -> Need {
        match self.right() {
            Right::Anybody | Right::OwnPage => Need::Nothing,
            Right::Key | Right::Session => Need::Key,
            Right::Object => need_of_object(method, target).unwrap_or(Need::Operator),
            // S3 has rules of its own. A caller that does not ask it must let nobody else in.
            Right::Signature | Right::Operator | Right::OperatorAlways => Need::Operator,
        }
    }
}

impl Route {
    fn has_path(&self, path: &[u8]) -> bool {
        match self.variable() {
            Some((before, _, after)) => {
                path.strip_prefix(before.as_bytes()).is_some_and(|rest| rest.ends_with(after.as_bytes()))
            }
            None => path == self.path.as_bytes(),
        }
    }

    /// The name of the variable in the path, between the texts before and after it.
    fn variable(&self) -> Option<(&'static str, &'static str, &'static str)> {
        let (before, rest) = self.path.split_once('{')?;
        rest.split_once('}').map(|(name, after)| (before, name, after))
    }

    /// All routes with this path.
    fn siblings(&self) -> impl Iterator<Item = &'static Self> {
        ROUTES.iter().filter(|route| route.path == self.path)
    }
}

/// `None` if the target is invalid.
fn need_of_object(method: &str, target: &[u8]) -> Option<Need> {
    let right = if matches!(method, "GET" | "HEAD") { ObjectRight::Read } else { ObjectRight::Write };
    match VersionResource::parse(target).ok()?? {
        VersionResource::Object { path, .. }
        | VersionResource::Locate { path, .. }
        | VersionResource::Versions { path } => {
            Some(Need::Objects { right, bucket: path.bucket, name: path.key.as_str().to_string() })
        }
        VersionResource::List(list) => Some(Need::Objects { right, bucket: list.bucket, name: list.prefix }),
        VersionResource::Buckets
        | VersionResource::BucketSizes
        | VersionResource::Bucket { .. }
        | VersionResource::BucketAccess { .. }
        | VersionResource::BucketQuota { .. } => None,
    }
}

#[cfg(test)]
mod tests {
    use proptest::prelude::*;

    use super::*;

    const ALL: Offer = Offer::new(true, true);

    fn example(route: &Route) -> String {
        route.variable().map_or_else(|| route.path.to_string(), |(before, _, after)| [before, "a/b", after].concat())
    }

    #[test]
    fn no_route_hides_another() {
        for route in ROUTES {
            let found = Routed::find(route.method, example(route).as_bytes(), ALL);
            assert_eq!(found.route.map(|found| (found.method, found.path)), Some((route.method, route.path)));
            assert!(route.siblings().all(|other| (other.name, other.part) == (route.name, route.part)), "{route:?}");
        }
    }

    #[test]
    fn a_missing_method_needs_the_strictest_right_of_its_path() {
        let routed = Routed::find("POST", b"/access", ALL);
        assert_eq!((routed.handler(), routed.right()), (None, Right::Operator));
        assert_eq!(routed.methods().as_deref(), Some("GET, HEAD, PUT"));
    }

    #[test]
    fn routes_exist_only_with_their_parts() {
        let handler = |target: &str, offer| Routed::find("GET", target.as_bytes(), offer).handler();
        assert_eq!(handler("/", ALL), Some(Handler::File));
        assert_eq!(handler("/", Offer::PLAIN), None);
        assert_eq!(handler("/keys/", Offer::PLAIN), Some(Handler::Keys));
        assert_eq!(handler("/keys", Offer::new(false, true)), None);
        assert_eq!(handler("/objects", Offer::new(false, false)), None);
    }

    proptest! {
        #[test]
        fn only_health_checks_are_open_without_a_console(method in "GET|PUT|POST|DELETE|PATCH", target in "/[a-z/?.]{0,12}") {
            let need = Routed::find(&method, target.as_bytes(), Offer::PLAIN).need(&method, target.as_bytes());
            prop_assert!(need != Need::Nothing || target.starts_with("/healthz") || target.starts_with("/readyz"));
        }
    }
}
