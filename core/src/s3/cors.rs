//! Cross-origin resource sharing (CORS): which web pages can use a bucket from a browser.
//!
//! If a page sends a request to another server than its own, the browser adds the header `Origin`. It shows the response to
//! the page only if the response allows that. Before a request that no HTML form could make, such as a PUT, the browser
//! asks with a *preflight request*: `OPTIONS`, without a key. The [rules](CorsRules) of the bucket decide about both.
//! For a bucket without rules, the operator can name [origins](CorsOrigins).
//!
//! The rules do not protect a bucket. Other programs than browsers ignore them, and every request needs its key as ever.

mod origins;
#[cfg(test)]
mod tests;

use alloc::string::{String, ToString as _};
use alloc::vec::Vec;

pub use self::origins::{CorsOrigin, CorsOriginError, CorsOrigins};
use super::error::{ErrorCode, S3Error};
use super::request::RequestHead;
use super::xml::read::{Received, document, malformed};
use super::xml::{Element, NAMESPACE};

/// The maximum number of rules of a bucket.
pub const MAX_CORS_RULES: usize = 100;

/// The maximum length of the name of a rule, in characters.
const MAX_ID_CHARACTERS: usize = 255;

const METHODS: [&str; 5] = ["GET", "PUT", "POST", "DELETE", "HEAD"];

/// The elements of a rule.
const ELEMENTS: [&str; 6] = ["ID", "AllowedHeader", "AllowedMethod", "AllowedOrigin", "ExposeHeader", "MaxAgeSeconds"];

/// A header for all responses about a bucket with rules, also to clients that are no browsers. It tells caches that a
/// response for one page may not be good for another.
pub const VARY: (&str, &str) = ("vary", "Origin, Access-Control-Request-Headers, Access-Control-Request-Method");

/// The rules of a bucket; at least one. The first that fits a request decides.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct CorsRules(Vec<CorsRule>);

#[derive(Debug, Clone, PartialEq, Eq)]
struct CorsRule {
    /// For people.
    id: Option<String>,
    origins: Vec<Pattern>,
    methods: Vec<&'static str>,
    /// The headers that a request may have, besides those that browsers always allow.
    headers: Vec<Pattern>,
    /// The headers of the response that the page can read, besides those that browsers always show.
    exposed: Vec<String>,
    /// How long the browser may remember the answer to a preflight request.
    max_age_secs: Option<u32>,
}

/// A text with at most one star, which stands for any text.
#[derive(Debug, Clone, PartialEq, Eq)]
struct Pattern(String);

/// What a browser says about a request that a page makes to another server.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct CrossOrigin<'a> {
    /// The scheme, host and port of the page.
    origin: &'a str,
    method: &'a str,
    /// The headers for which a preflight request asks.
    headers: Vec<&'a str>,
}

impl CorsRules {
    /// Parses a `CORSConfiguration`.
    ///
    /// # Errors
    /// `MalformedXML`; `InvalidRequest` for what S3 does not allow in a rule, and for more than [`MAX_CORS_RULES`].
    pub fn read(body: &[u8]) -> Result<Self, S3Error> {
        document(body, "CORSConfiguration", |root| {
            if root.children().any(|child| child.name() != "CORSRule") {
                return Err(malformed());
            }
            match root.children().count() {
                0 => Err(malformed()),
                1..=MAX_CORS_RULES => root.children().map(CorsRule::read).collect::<Result<_, _>>().map(Self),
                _ => Err(invalid("The number of CORS rules should not exceed allowed limit of 100 rules.".to_string())),
            }
        })
    }

    /// The `CORSConfiguration` document with these rules.
    #[must_use]
    pub fn to_xml(&self) -> String {
        Element::document("CORSConfiguration", Some(NAMESPACE), |root| {
            self.0.iter().for_each(|rule| root.nested("CORSRule", |element| rule.write(element)));
        })
    }

    /// The headers for the response to this request, [`VARY`] included. `None` if no rule allows the request; a preflight
    /// request is then refused, and any other gets its response without these headers.
    #[must_use]
    pub fn allow(&self, request: &CrossOrigin<'_>) -> Option<Vec<(&'static str, String)>> {
        let (rule, origin) = self.0.iter().find_map(|rule| Some((rule, rule.fits(request)?)))?;
        let is_for_all = origin.0 == "*";
        let origin = if is_for_all { "*" } else { request.origin };
        let mut headers = alloc::vec![
            ("access-control-allow-origin", origin.to_string()),
            ("access-control-allow-methods", rule.methods.join(", ")),
            (VARY.0, VARY.1.to_string()),
        ];
        if !is_for_all {
            headers.push(("access-control-allow-credentials", "true".to_string()));
        }
        headers.extend(request.allowed_headers());
        if !rule.exposed.is_empty() {
            headers.push(("access-control-expose-headers", rule.exposed.join(", ")));
        }
        headers.extend(rule.max_age_secs.map(|secs| ("access-control-max-age", secs.to_string())));
        Some(headers)
    }
}

impl CorsRule {
    fn read(rule: Received<'_, '_>) -> Result<Self, S3Error> {
        if rule.children().any(|child| !ELEMENTS.contains(&child.name())) {
            return Err(malformed());
        }
        let texts = |name| rule.all(name).map(|child| child.text().trim().to_string());
        let id = rule.word("ID")?;
        if id.as_ref().is_some_and(|id| id.chars().count() > MAX_ID_CHARACTERS) {
            return Err(invalid(alloc::format!("The ID of a CORS rule has at most {MAX_ID_CHARACTERS} characters.")));
        }
        let method = |name: String| {
            METHODS.into_iter().find(|known| *known == name).ok_or_else(|| {
                let name = shortened(&name);
                invalid(alloc::format!("Found unsupported HTTP method in CORS config. Unsupported method is {name}"))
            })
        };
        let exposed = |name: String| {
            if name.contains('*') {
                let name = shortened(&name);
                return Err(invalid(alloc::format!(
                    "ExposeHeader \"{name}\" contains wildcard. We currently do not support wildcard for ExposeHeader."
                )));
            }
            if is_header_name(&name) {
                return Ok(name);
            }
            Err(malformed().with_message("Each ExposeHeader must be the name of one header."))
        };
        let max_age = rule.word("MaxAgeSeconds")?;
        let max_age = max_age.map(|text| text.parse::<u32>()).transpose();
        let max_age = max_age.map_err(|_| malformed().with_message("MaxAgeSeconds must be a whole number."))?;
        let read = Self {
            id,
            origins: texts("AllowedOrigin")
                .map(|text| Pattern::read("AllowedOrigin", text))
                .collect::<Result<_, _>>()?,
            methods: texts("AllowedMethod").map(method).collect::<Result<_, _>>()?,
            headers: texts("AllowedHeader")
                .map(|text| Pattern::read("AllowedHeader", text))
                .collect::<Result<_, _>>()?,
            exposed: texts("ExposeHeader").map(exposed).collect::<Result<_, _>>()?,
            max_age_secs: max_age,
        };
        if read.origins.is_empty() || read.methods.is_empty() {
            return Err(
                malformed().with_message("A CORS rule needs at least one allowed origin and one allowed method.")
            );
        }
        Ok(read)
    }

    fn write(&self, rule: &mut Element<'_>) {
        rule.optional("ID", self.id.as_deref());
        self.headers.iter().for_each(|header| rule.text("AllowedHeader", &header.0));
        self.methods.iter().for_each(|method| rule.text("AllowedMethod", method));
        self.origins.iter().for_each(|origin| rule.text("AllowedOrigin", &origin.0));
        self.exposed.iter().for_each(|header| rule.text("ExposeHeader", header));
        if let Some(secs) = self.max_age_secs {
            rule.shown("MaxAgeSeconds", secs);
        }
    }

    /// The origin in this rule that fits the request, if the whole rule does.
    fn fits(&self, request: &CrossOrigin<'_>) -> Option<&Pattern> {
        let allows =
            |name: &&str| self.headers.iter().any(|header| header.fits(name.as_bytes(), <[u8]>::eq_ignore_ascii_case));
        if !self.methods.contains(&request.method) || !request.headers.iter().all(allows) {
            return None;
        }
        self.origins.iter().find(|origin| origin.fits(request.origin.as_bytes(), <[u8]>::eq))
    }
}

impl Pattern {
    fn read(element: &str, text: String) -> Result<Self, S3Error> {
        if text.is_empty() {
            return Err(malformed().with_message(alloc::format!("An {element} cannot be empty.")));
        }
        if text.matches('*').count() > 1 {
            let text = shortened(&text);
            return Err(invalid(alloc::format!("{element} \"{text}\" can not have more than one wildcard.")));
        }
        Ok(Self(text))
    }

    fn fits(&self, text: &[u8], is_same: impl Fn(&[u8], &[u8]) -> bool) -> bool {
        let Some((begin, end)) = self.0.split_once('*') else { return is_same(self.0.as_bytes(), text) };
        let Some(middle) = text.len().checked_sub(begin.len() + end.len()) else { return false };
        let is_there = |part: &str, from: usize| {
            text.get(from..from + part.len()).is_some_and(|found| is_same(part.as_bytes(), found))
        };
        is_there(begin, 0) && is_there(end, begin.len() + middle)
    }
}

impl<'a> CrossOrigin<'a> {
    /// Reads the headers of a request that is no preflight request. `None` if no other page has made it. The header
    /// `Access-Control-Request-Method` replaces the method, as on S3.
    #[must_use]
    pub fn read(head: &RequestHead<'a>) -> Option<Self> {
        let origin = head.header("origin").ok().flatten().filter(|origin| is_plain(origin))?;
        let method = head.header("access-control-request-method").ok().flatten();
        Some(Self { origin, method: method.unwrap_or(head.method), headers: Vec::new() })
    }

    /// Reads a preflight request.
    ///
    /// # Errors
    /// `BadRequest` if it does not say who wants to do what.
    pub fn preflight(head: &RequestHead<'a>) -> Result<Self, S3Error> {
        let refused = |message: &'static str| S3Error::new(ErrorCode::BadRequest).with_message(message);
        let origin = head.header("origin")?.filter(|origin| is_plain(origin));
        let origin = origin.ok_or_else(|| refused("Insufficient information. Origin request header needed."))?;
        let method = head.header("access-control-request-method")?.filter(|method| !method.is_empty());
        let method = method.ok_or_else(|| refused("Invalid Access-Control-Request-Method: null"))?;
        let headers = head.list("access-control-request-headers")?;
        if !headers.iter().all(|name| is_header_name(name)) {
            return Err(refused("Access-Control-Request-Headers must be a list of header names."));
        }
        Ok(Self { origin, method, headers })
    }

    /// The header of a response that allows all headers for which the request asks, if it asks for any.
    fn allowed_headers(&self) -> Option<(&'static str, String)> {
        let names = self.headers.join(", ").to_ascii_lowercase();
        (!names.is_empty()).then_some(("access-control-allow-headers", names))
    }
}

/// Whether a response can repeat this text.
fn is_plain(text: &str) -> bool {
    !text.is_empty() && text.bytes().all(|byte| byte.is_ascii_graphic())
}

fn is_header_name(text: &str) -> bool {
    is_plain(text)
        && !text.contains(['(', ')', ',', '/', ':', ';', '<', '=', '>', '?', '@', '[', '\\', ']', '{', '}', '"'])
}

fn invalid(message: String) -> S3Error {
    S3Error::new(ErrorCode::InvalidRequest).with_message(message)
}

fn shortened(text: &str) -> String {
    text.chars().take(80).collect()
}
