//! Remembers the last head of a connection. Most clients send the same headers each time and only change the target, so
//! the headers need not be decoded again.

use http_types::headers::HeaderValues;
use http_types::{Method, Request, Version};
use lode_core::cluster::inventory::Notes;

use super::{BeyondAscii, Expectation, Meaning, RequestLine};

/// Longer headers are not cached, so that an idle connection uses little memory.
const CACHED_BYTES_MAX: usize = 1024;

/// Headers that clients with a signature change each time, and those that describe a new blob to a data server. Nothing else
/// in the [`Meaning`] depends on them.
const CHANGING: [&str; 4] = ["authorization", "x-amz-date", Notes::DESCRIPTION, Notes::PROPERTIES];

/// The last head of a connection, without its target.
#[derive(Debug, Default)]
pub(in super::super) struct HeadCache {
    last: Option<Last>,
}

#[derive(Debug)]
struct Last {
    method: Method,
    version: Version,
    /// Everything after the first line.
    headers: Box<[u8]>,
    meaning: Meaning,
}

impl HeadCache {
    /// Returns the meaning of a head whose method, version and headers are the same as last time, apart from the values
    /// of the [changing](CHANGING) headers.
    pub(super) fn meaning(&self, line: &RequestLine, headers: &[u8]) -> Option<Meaning> {
        let same = |last: &&Last| (last.method, last.version) == (line.method, line.version);
        let Last { headers: last, meaning, .. } = self.last.as_ref().filter(same)?;
        if **last == *headers {
            return Some(meaning.clone());
        }
        let request = with_values(&meaning.request, &changed(last, headers)?)?;
        Some(Meaning { request: request.into(), ..meaning.clone() })
    }

    /// Caches the meaning of a head.
    pub(super) fn note(&mut self, line: &RequestLine, headers: &[u8], meaning: &Meaning) {
        let &RequestLine { method, version, .. } = line;
        let last = || Last { method, version, headers: headers.into(), meaning: meaning.clone() };
        self.last = (headers.len() <= CACHED_BYTES_MAX).then(last);
    }
}

/// The names and new values of the changing headers whose values differ. `None` if anything else differs.
fn changed<'a>(last: &[u8], headers: &'a [u8]) -> Option<Vec<(&'static str, &'a str)>> {
    let headers = str::from_utf8(headers).ok().filter(|headers| headers.is_ascii())?;
    let mut last = str::from_utf8(last).ok()?.split('\n');
    let mut changed = Vec::with_capacity(CHANGING.len());
    for line in headers.split('\n') {
        let last = last.next()?;
        if last == line {
            continue;
        }
        let ((last_name, _), (name, value)) = (last.split_once(':')?, line.split_once(':')?);
        let known = CHANGING.into_iter().find(|known| known.eq_ignore_ascii_case(name) && last_name == name)?;
        changed.push((known, value.trim_ascii()));
    }
    last.next().is_none().then_some(changed)
}

/// A copy of the request with other values of these headers. `None` if it has several values of one of them, or
/// extensions, which are not copied.
fn with_values(request: &Request, values: &[(&'static str, &str)]) -> Option<Request> {
    let has_one = |name| request.header(name).is_some_and(|values: &HeaderValues| values.iter().count() == 1);
    let has_extensions = request.ext().get::<BeyondAscii>().is_some() || request.ext().get::<Expectation>().is_some();
    if has_extensions || !values.iter().all(|(name, _)| has_one(*name)) {
        return None;
    }
    let mut request = request.clone();
    for (name, value) in values {
        request.insert_header(*name, *value);
    }
    Some(request)
}
