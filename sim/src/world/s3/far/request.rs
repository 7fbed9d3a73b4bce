//! A request as the remote store understands it.

use std::collections::BTreeMap;

use percent_encoding::percent_decode_str;

use super::{ENCRYPTION, FarVersion, Quirks};
use crate::plan::Quirk;
use crate::world::s3::http::Signed;

pub(super) struct Call<'a> {
    pub(super) request: &'a Signed,
    pub(super) bucket: &'a str,
    pub(super) key: String,
    pub(super) quirks: Quirks,
    pub(super) query: BTreeMap<String, String>,
}

impl<'a> Call<'a> {
    pub(super) fn parse(request: &'a Signed, quirks: &Quirks) -> Self {
        let (path, query) = request.target.split_once('?').unwrap_or((&request.target, ""));
        let (bucket, key) = path[1..].split_once('/').unwrap_or((&path[1..], ""));
        let mut query = pairs(query);
        if quirks.has(Quirk::IgnoresPartNumbers) && !query.contains_key("uploadId") {
            query.remove("partNumber");
            query.remove("attributes");
        }
        if quirks.has(Quirk::Generations) {
            for (own, usual) in [("generation", "versionId"), ("generation-marker", "version-id-marker")] {
                query.remove(usual);
                if let Some(value) = query.remove(own) {
                    query.insert(usual.to_owned(), value);
                }
            }
        }
        Self { request, bucket, key: decoded(key), quirks: quirks.clone(), query }
    }

    pub(super) fn get(&self, name: &str) -> Option<&str> {
        self.query.get(name).map(String::as_str)
    }

    /// The method, and the parameter that tells what the call is about. For the old ListObjects, that is `max-keys`.
    pub(super) fn kind(&self) -> (&str, &str) {
        let known = ["versions", "list-type", "max-keys", "versioning", "uploads", "uploadId", "tagging", "attributes"];
        let other = if self.key.is_empty() && !self.query.is_empty() { "setting" } else { "" };
        (self.request.method, known.into_iter().find(|name| self.get(name).is_some()).unwrap_or(other))
    }

    /// The key and the id after which a listing goes on.
    pub(super) fn after(&self) -> (&str, &str) {
        let plain = |name| self.get(name).and_then(|text| text.split('.').next());
        let key = ["key-marker", "continuation-token", "start-after", "marker"].into_iter().find_map(plain);
        (key.unwrap_or_default(), plain("version-id-marker").unwrap_or_default())
    }

    pub(super) fn new_version(&self) -> FarVersion {
        let headers = &self.request.headers;
        let mut new = FarVersion::marker(&self.key);
        new.metadata = headers.0.iter().filter(|(name, _)| name.starts_with("x-amz-meta-")).cloned().collect();
        let is_encrypted = headers.get(ENCRYPTION).is_some() || self.quirks.has(Quirk::EncryptsEverything);
        if is_encrypted && !self.quirks.lacks_encryption() {
            new.metadata.insert(ENCRYPTION.to_owned(), "AES256".to_owned());
        }
        if !self.quirks.lacks_tags() {
            new.tags = pairs(headers.get("x-amz-tagging").unwrap_or_default());
        }
        new
    }

    /// The texts of all elements of this name in the body.
    pub(super) fn texts(&self, name: &str) -> Vec<String> {
        let document = roxmltree::Document::parse(str::from_utf8(&self.request.body).unwrap_or_default());
        let nodes = document.iter().flat_map(|document| document.descendants()).filter(|node| node.has_tag_name(name));
        nodes.map(|node| node.text().unwrap_or_default().to_owned()).collect()
    }
}

fn pairs(text: &str) -> BTreeMap<String, String> {
    let pairs = text.split_terminator('&').map(|pair| pair.split_once('=').unwrap_or((pair, "")));
    pairs.map(|(name, value)| (name.to_owned(), decoded(value))).collect()
}

fn decoded(text: &str) -> String {
    percent_decode_str(text).decode_utf8_lossy().into_owned()
}
