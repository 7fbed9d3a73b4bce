//! The query parameters of a request. Each call takes the ones that it understands. Unknown ones that remain can cause
//! a refusal.

use alloc::borrow::Cow;
use alloc::string::String;
use alloc::vec::Vec;

use super::{BucketSetting, ObjectSetting};
use crate::s3::error::S3Error;
use crate::s3::members;
use crate::s3::request::{Part, RequestHead, decode};

#[derive(Debug)]
pub(super) struct Parameters<'a>(Vec<(Cow<'a, str>, Cow<'a, str>)>);

impl<'a> Parameters<'a> {
    pub(super) fn read(head: &RequestHead<'a>) -> Result<Self, S3Error> {
        let decoded =
            head.raw_parameters().map(|(name, value)| Ok((decode(name, Part::Query)?, decode(value, Part::Query)?)));
        decoded.collect::<Result<_, S3Error>>().map(Self)
    }

    /// Removes and returns the value of this parameter; empty if it has none.
    pub(super) fn take(&mut self, name: &str) -> Option<Cow<'a, str>> {
        let at = self.0.iter().position(|(sent, _)| sent == name)?;
        Some(self.0.remove(at).1)
    }

    /// Whether the request selects this sub-resource.
    pub(super) fn takes(&mut self, name: &str) -> bool {
        self.take(name).is_some()
    }

    /// The value of this parameter, if it is present and not empty.
    pub(super) fn text(&mut self, name: &str) -> Option<String> {
        self.take(name).filter(|value| !value.is_empty()).map(Cow::into_owned)
    }

    /// A number from zero to `most`. Larger numbers are reduced to `most`.
    pub(super) fn count(&mut self, name: &'static str, most: usize) -> Result<usize, S3Error> {
        let Some(text) = self.text(name) else { return Ok(most) };
        match text.parse::<i32>().ok().and_then(|number| usize::try_from(number).ok()) {
            Some(number) => Ok(number.min(most)),
            None => {
                let message = alloc::format!("Provided {name} not an integer or within integer range");
                Err(S3Error::argument(name, &text, message))
            }
        }
    }

    /// Refuses the request if it selects an operation of S3 that Lode does not have.
    pub(super) fn refuse_missing_operations(&self, method: &str, is_object: bool) -> Result<(), S3Error> {
        // `?encryption` is a setting of buckets. `film.mp4?part=2` is an ordinary link.
        let is_setting = |name: &str| !is_object && BucketSetting::ALL.iter().any(|setting| setting.name() == name);
        let mut selectors =
            self.0.iter().filter(|(name, value)| (value.is_empty() || !reads(method)) && !is_setting(name));
        selectors.try_for_each(|(name, _)| members::check_selector(name))
    }

    /// Refuses the request if a parameter is left that no call has taken, and that may change its meaning.
    ///
    /// | the parameter | read of an object | other read | write |
    /// |---|---|---|---|
    /// | selects an operation of S3 | refused if bare | refused if bare | refused |
    /// | is another one of S3's | ignored | ignored | refused |
    /// | is none of S3's | ignored | refused if bare | refused if bare |
    ///
    /// Parameters that begin with `x-` are for logs and signatures, or stand for headers.
    pub(super) fn finish(&self, method: &str, is_object: bool) -> Result<(), S3Error> {
        for (name, value) in &self.0 {
            if begins(name, "x-") || OF_OLD_SIGNATURES.contains(&&**name) {
                continue;
            }
            let is_refused = if reads(method) {
                value.is_empty()
                    && (selectors().any(|own| own == name) || !(is_object || arguments().any(|own| own == name)))
            } else {
                // With `?versionid=7` or `?If-Match=…` ignored, a write would hit what its client wants to keep.
                value.is_empty()
                    || begins(name, "if-")
                    || selectors().chain(arguments()).any(|own| own.eq_ignore_ascii_case(name))
            };
            if is_refused {
                let name: String = name.chars().take(80).collect();
                let message = alloc::format!("The parameter {name} requests a feature that is not implemented.");
                return Err(members::not_implemented(message).with("ArgumentName", name));
            }
        }
        Ok(())
    }
}

fn reads(method: &str) -> bool {
    matches!(method, "GET" | "HEAD")
}

fn begins(name: &str, prefix: &str) -> bool {
    name.get(..prefix.len()).is_some_and(|start| start.eq_ignore_ascii_case(prefix))
}

/// The parameters that select an operation of S3.
fn selectors() -> impl Iterator<Item = &'static str> {
    let of_buckets = BucketSetting::ALL.iter().map(|setting| setting.name());
    let settings = of_buckets.chain(ObjectSetting::ALL.iter().map(|setting| setting.name()));
    settings.chain(["attributes", "delete", "location", "uploads", "versions"]).chain(members::missing_selectors())
}

/// The other parameters of S3. `id` names one of several configurations of a bucket.
fn arguments() -> impl Iterator<Item = &'static str> {
    members::parameters().chain(["id", "list-type"])
}

/// Presigned URLs of signature version 2 also have these parameters.
const OF_OLD_SIGNATURES: [&str; 5] = ["AWSAccessKeyId", "Signature", "Expires", "content-type", "content-md5"];
