//! Reads and writes a `WebsiteConfiguration`.

use alloc::format;
use alloc::string::String;
use alloc::vec::Vec;
use core::ops::RangeInclusive;

use super::{Kind, Pages, Redirect, Replacement, Rule, Website};
use crate::object::MAX_KEY_BYTES;
use crate::s3::call::key_of;
use crate::s3::error::{ErrorCode, S3Error};
use crate::s3::xml::read::{Received, document, malformed};
use crate::s3::xml::{Element, NAMESPACE};

const ROOT: &str = "WebsiteConfiguration";

const MAX_RULES: usize = 50;

impl Website {
    /// Parses a `WebsiteConfiguration`.
    ///
    /// # Errors
    /// `MalformedXML` for unknown elements; `InvalidArgument` or `InvalidRequest` for what S3 does not allow, such as more than
    /// 50 rules.
    pub fn read(body: &[u8]) -> Result<Self, S3Error> {
        document(body, ROOT, |root| {
            only(root, &["RedirectAllRequestsTo", "IndexDocument", "ErrorDocument", "RoutingRules"])?;
            let Some(all) = root.one("RedirectAllRequestsTo")? else { return Pages::read(root).map(Kind::Pages) };
            if root.children().any(|other| other.name() != all.name() && other.children().next().is_some()) {
                let message = "RedirectAllRequestsTo cannot be combined with documents or routing rules.";
                return Err(S3Error::argument("RedirectAllRequestsTo", "", message));
            }
            let redirect = Redirect::read(only(all, &["HostName", "Protocol"])?)?;
            redirect.host.as_ref().ok_or_else(|| invalid("RedirectAllRequestsTo needs a HostName."))?;
            Ok(Kind::Elsewhere(redirect))
        })
        .map(Self)
    }

    /// The `WebsiteConfiguration` document.
    #[must_use]
    pub fn to_xml(&self) -> String {
        Element::document(ROOT, Some(NAMESPACE), |root| match &self.0 {
            Kind::Elsewhere(redirect) => root.nested("RedirectAllRequestsTo", |all| redirect.write(all)),
            Kind::Pages(pages) => pages.write(root),
        })
    }
}

impl Pages {
    fn read(root: Received<'_, '_>) -> Result<Self, S3Error> {
        let name_in = |outer, inner| root.one(outer)?.map_or(Ok(None), |outer| text(only(outer, &[inner])?, inner));
        let index = index(name_in("IndexDocument", "Suffix")?.unwrap_or_default())?;
        let error = name_in("ErrorDocument", "Key")?.as_deref().map(key_of).transpose()?;
        let rules = match root.one("RoutingRules")? {
            Some(rules) if rules.children().count() > MAX_RULES => {
                return Err(invalid(format!("A website can have at most {MAX_RULES} routing rules.")));
            }
            Some(rules) => only(rules, &["RoutingRule"])?.children().map(Rule::read).collect::<Result<_, _>>()?,
            None => Vec::new(),
        };
        Ok(Self { index, error, rules })
    }

    fn write(&self, root: &mut Element<'_>) {
        root.nested("IndexDocument", |index| index.text("Suffix", &self.index));
        if let Some(key) = &self.error {
            root.nested("ErrorDocument", |error| error.text("Key", key.as_str()));
        }
        if !self.rules.is_empty() {
            root.nested("RoutingRules", |rules| {
                self.rules.iter().for_each(|rule| rules.nested("RoutingRule", |element| rule.write(element)));
            });
        }
    }
}

impl Rule {
    fn read(rule: Received<'_, '_>) -> Result<Self, S3Error> {
        let (mut prefix, mut error) = (None, None);
        if let Some(condition) = only(rule, &["Condition", "Redirect"])?.one("Condition")? {
            only(condition, &["KeyPrefixEquals", "HttpErrorCodeReturnedEquals"])?;
            prefix = text(condition, "KeyPrefixEquals")?;
            error = status(condition, "HttpErrorCodeReturnedEquals", 400..=599)?;
            if prefix.is_none() && error.is_none() {
                return Err(invalid("A Condition cannot be empty. Leave it out for a rule that always applies."));
            }
        }
        let redirect = rule.one("Redirect")?.map(Redirect::read).transpose()?.unwrap_or_default();
        if redirect == Redirect::default() {
            return Err(invalid("A RoutingRule needs a Redirect that is not empty."));
        }
        Ok(Self { prefix, error, redirect })
    }

    fn write(&self, rule: &mut Element<'_>) {
        if self.prefix.is_some() || self.error.is_some() {
            rule.nested("Condition", |condition| {
                condition.optional("KeyPrefixEquals", self.prefix.as_deref());
                self.error.iter().for_each(|status| condition.shown("HttpErrorCodeReturnedEquals", status));
            });
        }
        rule.nested("Redirect", |redirect| self.redirect.write(redirect));
    }
}

impl Redirect {
    fn read(redirect: Received<'_, '_>) -> Result<Self, S3Error> {
        only(redirect, &["Protocol", "HostName", "ReplaceKeyPrefixWith", "ReplaceKeyWith", "HttpRedirectCode"])?;
        let protocol = match redirect.word("Protocol")?.as_deref() {
            None => None,
            Some("http") => Some("http"),
            Some("https") => Some("https"),
            Some(_) => return Err(invalid("The Protocol must be http or https.")),
        };
        let host = redirect.word("HostName")?;
        let is_host = |host: &str| {
            host.len() <= MAX_KEY_BYTES && !host.contains("://") && host.bytes().all(|byte| byte.is_ascii_graphic())
        };
        if !host.as_deref().is_none_or(is_host) {
            return Err(invalid("Write the HostName like www.example.org: in ASCII, and without a protocol."));
        }
        let key = match (text(redirect, "ReplaceKeyPrefixWith")?, text(redirect, "ReplaceKeyWith")?) {
            (Some(_), Some(_)) => return Err(invalid("Give ReplaceKeyPrefixWith or ReplaceKeyWith, but not both.")),
            (prefix, whole) => prefix.map(Replacement::Prefix).or(whole.map(Replacement::Whole)),
        };
        let status = status(redirect, "HttpRedirectCode", 301..=308)?;
        if matches!(status, Some(304..=306)) {
            return Err(invalid("Browsers do not follow this HttpRedirectCode: use 301, 302, 303, 307 or 308."));
        }
        Ok(Self { protocol, host, key, status })
    }

    fn write(&self, redirect: &mut Element<'_>) {
        redirect.optional("HostName", self.host.as_deref());
        redirect.optional("Protocol", self.protocol);
        match &self.key {
            Some(Replacement::Prefix(prefix)) => redirect.text("ReplaceKeyPrefixWith", prefix),
            Some(Replacement::Whole(key)) => redirect.text("ReplaceKeyWith", key),
            None => {}
        }
        self.status.iter().for_each(|status| redirect.shown("HttpRedirectCode", status));
    }
}

/// Checks the name of an index document.
pub(super) fn index(name: String) -> Result<String, S3Error> {
    if name.is_empty() || name.contains('/') {
        let message = "A website needs an index document whose name has no slash, such as index.html.";
        return Err(S3Error::argument("IndexDocument", &name, message));
    }
    Ok(name)
}

/// Refuses other children: a misspelt condition would make its rule hold for all requests.
fn only<'a, 'b>(element: Received<'a, 'b>, known: &[&str]) -> Result<Received<'a, 'b>, S3Error> {
    if element.children().all(|child| known.contains(&child.name())) {
        return Ok(element);
    }
    Err(malformed().with_message(format!("{} can only have these elements: {}.", element.name(), known.join(", "))))
}

/// A key or a part of one. It may be empty, and its spaces count.
fn text(parent: Received<'_, '_>, name: &'static str) -> Result<Option<String>, S3Error> {
    match parent.one(name)?.map(Received::text) {
        Some(text) if text.len() > MAX_KEY_BYTES => {
            Err(invalid(format!("{name} has more than {MAX_KEY_BYTES} bytes.")))
        }
        text => Ok(text),
    }
}

fn status(parent: Received<'_, '_>, name: &'static str, range: RangeInclusive<u16>) -> Result<Option<u16>, S3Error> {
    let wrong = || invalid(format!("{name} must be a status from {} to {}.", range.start(), range.end()));
    parent
        .word(name)?
        .map(|text| text.parse().ok().filter(|status| range.contains(status)).ok_or_else(wrong))
        .transpose()
}

fn invalid(message: impl Into<String>) -> S3Error {
    S3Error::new(ErrorCode::InvalidRequest).with_message(message.into())
}
