//! The remote store answers requests. No key, id or tag of a run needs escaping in XML.

use base64::Engine as _;
use base64::engine::general_purpose::STANDARD;
use lode_core::base::time::WallTime;
use lode_core::s3::checksum::ChecksumAlgorithm;
use md5::{Digest as _, Md5};

use super::request::Call;
use super::{ENCRYPTION, Far, FarBucket, FarVersion, News, SOURCE, etag_of};
use crate::history::s3_log::Bytes;
use crate::plan::{Quirk, Trouble};
use crate::world::s3::host::sum_of;
use crate::world::s3::http::{HttpResponse, parsed};
use crate::world::s3::requests::{element, tag};

impl Far {
    pub(super) fn answer(&mut self, call: &Call<'_>, trouble: Option<Trouble>, now: WallTime) -> HttpResponse {
        let (millis, body) = (self.millis(now), Bytes(call.request.body.as_slice().into()));
        if call.request.headers.get("content-md5").is_some_and(|sum| sum != STANDARD.encode(Md5::digest(&body.0))) {
            return error(400, "BadDigest");
        }
        let bucket = match &mut self.replica {
            _ if call.bucket == SOURCE => &mut self.source,
            Some(bucket) => bucket,
            none if call.key.is_empty() && call.kind() == ("PUT", "") => {
                let keeps_versions = call.quirks.has(Quirk::Generations).then_some(true);
                none.insert(FarBucket { keeps_versions, ..FarBucket::default() })
            }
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
            (("DELETE", ""), _) if id.is_none() => FarVersion::marker(&call.key),
            (("DELETE", ""), _) => {
                let is_latest = bucket.of_key(&call.key).next_back().is_some_and(is_meant);
                self.news.extend(found.map(|at| News::Removed(bucket.versions.remove(at))));
                // An older generation never becomes live again.
                if is_latest && call.quirks.has(Quirk::Generations) {
                    let marker = bucket.name(FarVersion::marker(&call.key), millis, &call.quirks);
                    bucket.add(marker);
                }
                return reply(204, "");
            }
            (("POST", "uploads"), _) => {
                let new = call.new_version();
                let response =
                    new.confirm(reply(200, element("InitiateMultipartUploadResult", element("UploadId", self.draws))));
                bucket.uploads.insert(self.draws.to_string(), new);
                return response;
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
        let new = bucket.name(new, millis, &call.quirks);
        let result = element("CompleteMultipartUploadResult", element("ETag", &new.line.etag));
        let response = reply(200, if upload.is_empty() { "" } else { &result }).with("etag", &new.line.etag);
        let response = new.confirm(response);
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
            (_, "versions" | "list-type" | "max-keys") => self.list(call, page, trouble, unique),
            _ if call.quirks.has(Quirk::EmptyNotFound) => return reply(404, ""),
            _ => return error(501, "NotImplemented"),
        };
        reply(200, document)
    }
}

impl FarVersion {
    /// Tells the writer whether this version is encrypted.
    fn confirm(&self, response: HttpResponse) -> HttpResponse {
        match self.metadata.get(ENCRYPTION) {
            Some(algorithm) => response.with(ENCRYPTION, algorithm),
            None => response,
        }
    }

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
        if call.quirks.has(Quirk::Generations) {
            response = response.with("x-goog-hash", format!("crc32c={}", sum_of(&body, ChecksumAlgorithm::Crc32c)));
        }
        response.headers.extend(self.metadata.clone());
        response.with("etag", &self.line.etag)
    }
}

pub(super) fn reply(status: u16, body: impl Into<Vec<u8>>) -> HttpResponse {
    HttpResponse { status, headers: Vec::new(), body: body.into(), is_late: false }
}

pub(super) fn error(status: u16, code: &str) -> HttpResponse {
    reply(status, element("Error", element("Code", code)))
}
