//! The far store answers requests. No key, id or tag of a run needs escaping.

use std::collections::BTreeMap;

use base64::Engine as _;
use base64::engine::general_purpose::STANDARD;
use lode_core::base::time::WallTime;
use md5::{Digest as _, Md5};

use super::{Far, FarBucket, FarVersion, Line, News, SOURCE, etag_of};
use crate::history::s3_log::Bytes;
use crate::plan::Trouble;
use crate::world::s3::http::{HttpResponse, Signed, exact_date_of, parsed};
use crate::world::s3::requests::{element, tag};

pub(super) struct Call<'a> {
    request: &'a Signed,
    pub(super) bucket: &'a str,
    pub(super) key: &'a str,
    query: BTreeMap<String, String>,
}

impl<'a> Call<'a> {
    pub(super) fn of(request: &'a Signed) -> Self {
        let (path, query) = request.target.split_once('?').unwrap_or((&request.target, ""));
        let (bucket, key) = path[1..].split_once('/').unwrap_or((&path[1..], ""));
        Self { request, bucket, key, query: pairs(query) }
    }

    fn get(&self, name: &str) -> Option<&str> {
        self.query.get(name).map(String::as_str)
    }

    /// The method, and the parameter that tells what the call is about.
    pub(super) fn kind(&self) -> (&str, &str) {
        let known = ["versions", "list-type", "versioning", "uploads", "uploadId", "tagging", "attributes"];
        let other = if self.key.is_empty() && !self.query.is_empty() { "setting" } else { "" };
        (self.request.method, known.into_iter().find(|name| self.get(name).is_some()).unwrap_or(other))
    }

    /// The key and the id after which a listing goes on.
    pub(super) fn after(&self) -> (&str, &str) {
        let plain = |name| self.get(name).and_then(|text| text.split('.').next());
        let key = ["key-marker", "continuation-token", "start-after"].into_iter().find_map(plain);
        (key.unwrap_or_default(), plain("version-id-marker").unwrap_or_default())
    }

    fn new_version(&self) -> FarVersion {
        let headers = &self.request.headers;
        let metadata = headers.0.iter().filter(|(name, _)| name.starts_with("x-amz-meta-")).cloned().collect();
        FarVersion {
            metadata,
            tags: pairs(headers.get("x-amz-tagging").unwrap_or_default()),
            ..FarVersion::marker(self.key)
        }
    }

    /// The texts of all elements of this name in the body.
    fn texts(&self, name: &str) -> Vec<String> {
        let document = roxmltree::Document::parse(str::from_utf8(&self.request.body).unwrap_or_default());
        let nodes = document.iter().flat_map(|document| document.descendants()).filter(|node| node.has_tag_name(name));
        nodes.map(|node| node.text().unwrap_or_default().to_owned()).collect()
    }
}

impl Far {
    pub(super) fn answer(&mut self, call: &Call<'_>, trouble: Option<Trouble>, now: WallTime) -> HttpResponse {
        let (millis, body) = (self.millis(now), Bytes(call.request.body.as_slice().into()));
        if call.request.headers.get("content-md5").is_some_and(|sum| sum != STANDARD.encode(Md5::digest(&body.0))) {
            return error(400, "BadDigest");
        }
        let bucket = match &mut self.replica {
            _ if call.bucket == SOURCE => &mut self.source,
            Some(bucket) => bucket,
            none if call.key.is_empty() && call.kind() == ("PUT", "") => none.insert(FarBucket::default()),
            None => return error(404, "NoSuchBucket"),
        };
        if call.key.is_empty() {
            let page = [1, 2, 3, 1000, 1000][(self.seed % 5) as usize];
            return bucket.answer(call, page, trouble, self.draws);
        }
        let (id, upload) = (call.get("versionId"), call.get("uploadId").unwrap_or_default());
        let is_meant = |one: &FarVersion| one.line.key == call.key && id.is_none_or(|id| id == one.line.id);
        let found = bucket.versions.iter().rposition(is_meant);
        let new = match (call.kind(), bucket.uploads.get_mut(upload)) {
            (("PUT", ""), _) => FarVersion { parts: [(1, body)].into(), ..call.new_version() }.with_etag(false),
            (("DELETE", ""), _) if id.is_none() => FarVersion::marker(call.key),
            (("DELETE", ""), _) => {
                self.news.extend(found.map(|at| News::Removed(bucket.versions.remove(at))));
                return reply(204, "");
            }
            (("POST", "uploads"), _) => {
                bucket.uploads.insert(self.draws.to_string(), call.new_version());
                return reply(200, element("InitiateMultipartUploadResult", element("UploadId", self.draws)));
            }
            ((_, "uploadId"), None) => return error(404, "NoSuchUpload"),
            (("PUT", _), Some(open)) => {
                open.parts.insert(parsed(&call.query["partNumber"]), body);
                return reply(200, "").with("etag", etag_of(&call.request.body));
            }
            (("POST", _), Some(open)) if open.parts.values().map(|part| etag_of(&part.0)).eq(call.texts("ETag")) => {
                bucket.uploads.remove(upload).unwrap_or_default().with_etag(true)
            }
            (("POST", _), Some(_)) => return error(400, "InvalidPart"),
            (_, Some(_)) => {
                bucket.uploads.remove(upload);
                return reply(204, "");
            }
            (_, None) => {
                let Some(at) = found else { return error(404, id.map_or("NoSuchKey", |_| "NoSuchVersion")) };
                let mut response = bucket.versions[at].answer(call);
                let id = bucket.keeps_versions.map(|_| bucket.versions[at].line.id.clone());
                response.headers.extend(id.map(|id| ("x-amz-version-id".to_owned(), id)));
                return response;
            }
        };
        let new = bucket.name(new, millis);
        let result = element("CompleteMultipartUploadResult", element("ETag", &new.line.etag));
        let response = reply(200, if upload.is_empty() { "" } else { &result }).with("etag", &new.line.etag);
        self.news.push(News::Added(new.clone()));
        bucket.add(new);
        response
    }
}

impl FarBucket {
    /// `unique` tells the cursor of an empty page from the one before it.
    fn answer(&mut self, call: &Call<'_>, page: usize, trouble: Option<Trouble>, unique: u64) -> HttpResponse {
        let document = match call.kind() {
            (_, "") => String::new(),
            ("PUT", "versioning") => {
                self.keeps_versions = Some(call.texts("Status") == ["Enabled"]);
                String::new()
            }
            (_, "versioning") => {
                let status =
                    self.keeps_versions.map(|keeps| element("Status", if keeps { "Enabled" } else { "Suspended" }));
                element("VersioningConfiguration", status.unwrap_or_default())
            }
            (_, "uploads") => {
                let all =
                    self.uploads.iter().map(|(id, open)| element("Key", &open.line.key) + &element("UploadId", id));
                element("ListMultipartUploadsResult", all.map(|one| element("Upload", one)).collect::<String>())
            }
            (_, "versions" | "list-type") => self.list(call, page, trouble, unique),
            _ => return error(501, "NotImplemented"),
        };
        reply(200, document)
    }

    fn list(&self, call: &Call<'_>, page: usize, trouble: Option<Trouble>, unique: u64) -> String {
        let (has_versions, (key, id)) = (call.kind().1 == "versions", call.after());
        let is_latest = |line: &Line| self.of_key(&line.key).next_back().is_some_and(|last| last.line == *line);
        let mut all: Vec<_> = self.versions.iter().rev().filter(|_| trouble != Some(Trouble::EmptyListing)).collect();
        all.retain(|FarVersion { line, .. }| {
            line.key.starts_with(call.get("prefix").unwrap_or_default())
                && (*line.key > *key || (line.key == key && !id.is_empty()))
                && (has_versions || (is_latest(line) && !line.is_marker()))
        });
        all.sort_by_key(|version| &version.line.key);
        // If the version of the cursor is gone, its key begins anew.
        all.drain(..all.iter().position(|one| one.line.key == key && one.line.id == id).map_or(0, |at| at + 1));
        let room = if trouble == Some(Trouble::EmptyPage) { 0 } else { page.min(parsed(&call.query["max-keys"])) };
        let mut text = element("IsTruncated", room == 0 || all.len() > room);
        let mut next = (key.max("a"), id);
        for version in all.into_iter().take(room) {
            let (line, time) = (&version.line, exact_date_of(WallTime::from_millis(version.line.millis)));
            let mut fields = element("Key", &line.key) + &element("LastModified", time);
            if has_versions {
                fields += &(element("VersionId", &line.id) + &element("IsLatest", is_latest(line)));
            }
            text += &if line.is_marker() {
                element("DeleteMarker", fields)
            } else {
                let content = element("ETag", &line.etag) + &element("Size", version.body().0.len());
                element(if has_versions { "Version" } else { "Contents" }, fields + &content)
            };
            next = (&line.key, &line.id);
        }
        if !has_versions {
            return element(
                "ListBucketResult",
                text + &element("NextContinuationToken", format!("{}.{unique}", next.0)),
            );
        }
        let cursor = element("NextKeyMarker", next.0) + &element("NextVersionIdMarker", format!("{}.{unique}", next.1));
        element("ListVersionsResult", text + &cursor)
    }
}

impl FarVersion {
    fn answer(&mut self, call: &Call<'_>) -> HttpResponse {
        let (body, range) = (self.body().0, call.request.headers.get("range"));
        let range = range.and_then(|range| range.strip_prefix("bytes=")?.split_once('-'));
        let mut response = match (call.kind(), range.map(|(first, last)| (parsed::<usize>(first), parsed(last)))) {
            _ if self.line.is_marker() => {
                let (status, code) = call.get("versionId").map_or((404, "NoSuchKey"), |_| (405, "MethodNotAllowed"));
                return error(status, code).with("x-amz-delete-marker", true);
            }
            (("GET", "tagging"), _) => {
                let tags: String = self.tags.iter().map(|(name, value)| tag(name, value)).collect();
                return reply(200, element("Tagging", element("TagSet", tags)));
            }
            ((_, "tagging"), _) => {
                self.tags = call.texts("Key").into_iter().zip(call.texts("Value")).collect();
                return reply(200, "");
            }
            ((_, ""), Some((first, _))) if first >= body.len() => return error(416, "InvalidRange"),
            ((_, ""), Some((first, last))) => {
                let last = (body.len() - 1).min(last);
                reply(206, &body[first..=last]).with("content-range", format!("bytes {first}-{last}/{}", body.len()))
            }
            ((_, ""), None) => match call.get("partNumber").map(|number| self.parts.get(&parsed::<usize>(number))) {
                Some(Some(part)) => reply(206, &*part.0),
                Some(None) => return error(416, "InvalidPartNumber"),
                None => reply(200, &*body),
            },
            _ => return error(501, "NotImplemented"),
        };
        response.headers.extend(self.metadata.clone());
        response.with("etag", &self.line.etag)
    }
}

fn pairs(text: &str) -> BTreeMap<String, String> {
    let pairs = text.split_terminator('&').map(|pair| pair.split_once('=').unwrap_or((pair, "")));
    pairs.map(|(name, value)| (name.to_owned(), value.to_owned())).collect()
}

fn reply(status: u16, body: impl Into<Vec<u8>>) -> HttpResponse {
    HttpResponse { status, headers: Vec::new(), body: body.into(), is_late: false }
}

pub(super) fn error(status: u16, code: &str) -> HttpResponse {
    reply(status, element("Error", element("Code", code)))
}
