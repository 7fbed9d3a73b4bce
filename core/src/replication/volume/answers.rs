//! Answers the requests of an import as a read-only S3 store would, so that the import treats a volume like any other source.

use alloc::boxed::Box;
use alloc::format;
use alloc::string::{String, ToString as _};
use alloc::vec::Vec;
use core::ops::Range;

use serde_json::json;

use super::bucket_settings::QUOTA;
use super::chunks::Chunks;
use super::content::{Content, Readable};
use super::layout::Format;
use super::request::{Query, Target};
use super::version::UNKNOWN_ID;
use super::{Volume, users};
use crate::replication::headers::DISPUTED_METADATA;
use crate::s3::client::{Error, Headers, Request, VOLUME_HEADER};
use crate::s3::tags::Tags;
use crate::s3::xml::Element;

/// A successful response.
pub struct Answer {
    pub headers: Headers,
    pub content: Box<dyn Chunks>,
}

impl Answer {
    fn document(document: impl Into<Vec<u8>>) -> Self {
        Self { headers: Headers::default(), content: Box::new(document.into()) }
    }
}

/// The error for something that the volume has, but that cannot be read. Another attempt would not help.
#[must_use]
pub fn unreadable(cause: String) -> Error {
    Error::refused(422, "Unreadable", cause)
}

impl Volume {
    /// Answers a request of the import's S3 client. This blocks while it reads files.
    ///
    /// # Errors
    /// The refusal that an S3 store would send, or [`unreadable`].
    pub fn answer(&self, request: &Request) -> Result<Answer, Error> {
        let target = Target::parse(&request.target).filter(|_| matches!(request.method, "GET" | "HEAD"));
        let target = target.ok_or_else(|| Error::refused(405, "MethodNotAllowed", "a volume is only read"))?;
        let is_minio = self.reader.layout.format != Format::PlainFolder;
        let mut answer = match (target.bucket.as_str(), target.key.as_str()) {
            ("", _) => self.list_buckets(),
            // MinIO reserves this bucket name for its admin API.
            ("minio", "admin/v3/export-iam") if is_minio => {
                Answer::document(users::export(&self.reader, self.is_complete))
            }
            ("minio", "admin/v3/info") if is_minio => {
                Answer::document(json!({ "deploymentID": self.reader.layout.id }).to_string())
            }
            ("minio", "admin/v3/get-bucket-quota") if is_minio => {
                let settings = self.settings(target.query.get("bucket").unwrap_or_default()).map_err(unreadable)?;
                Answer::document(settings.0.get(QUOTA).map_or(&b"{}"[..], Vec::as_slice))
            }
            (bucket, "") => self.answer_for_bucket(request.method, bucket, &target.query)?,
            (_, _) => self.answer_for_object(request, &target)?,
        };
        answer.headers.push(VOLUME_HEADER, if is_minio { "minio" } else { "folder" });
        if is_minio {
            answer.headers.push("server", "MinIO");
        }
        Ok(answer)
    }

    fn list_buckets(&self) -> Answer {
        Answer::document(Element::document("ListAllMyBucketsResult", None, |root| {
            root.nested("Buckets", |buckets| {
                for name in &self.buckets {
                    buckets.nested("Bucket", |bucket| bucket.text("Name", name));
                }
            });
        }))
    }

    fn require_bucket(&self, bucket: &str) -> Result<(), Error> {
        if self.has_bucket(bucket) { Ok(()) } else { Err(no_such_bucket()) }
    }

    fn answer_for_bucket(&self, method: &str, bucket: &str, query: &Query) -> Result<Answer, Error> {
        self.require_bucket(bucket)?;
        if method == "HEAD" {
            // An import asks this before it removes something. By then, the disks may have been unmounted.
            return if self.reader.has_directory(bucket) { Ok(Answer::document("")) } else { Err(no_such_bucket()) };
        }
        if query.has("versions") || query.has("list-type") {
            return self.list_page(bucket, query).map(Answer::document).map_err(unreadable);
        }
        match self.served_settings(bucket).map_err(unreadable)?.0.get(query.first()) {
            Some(document) => Ok(Answer::document(document.as_slice())),
            None => Err(Error::refused(404, "NoSuchConfiguration", "the bucket has no such setting")),
        }
    }

    fn answer_for_object(&self, request: &Request, target: &Target) -> Result<Answer, Error> {
        let query = &target.query;
        if query.has("attributes") || query.has("retention") || query.has("legal-hold") {
            return Err(Error::refused(501, "NotImplemented", "the headers of the object have all that is known"));
        }
        let object = self.find_object(target)?;
        let description = &object.description;
        if query.has("tagging") {
            let tags = Tags::of_text(&description.tags);
            let tags = tags.map_err(|error| unreadable(format!("its tags are invalid: {}", error.message())))?;
            return Ok(Answer::document(tags.to_xml()));
        }
        let size_bytes = description.size_bytes;
        let range = match (query.get("partNumber"), request.headers.get("range")) {
            (Some(number), _) => range_of_part(&description.part_sizes, number),
            (None, Some(range)) => parse_range(range).filter(|range| range.end <= size_bytes),
            (None, None) => Some(0..size_bytes),
        };
        let range = range.ok_or_else(|| Error::refused(416, "InvalidRange", "the object has no such range"))?;

        let mut headers = description.headers.clone();
        if object.chosen.is_disputed {
            headers.push(DISPUTED_METADATA, "1");
        }
        headers.push("etag", format_args!("\"{}\"", description.etag));
        headers.push("x-amz-version-id", &object.chosen.version.id);
        headers.push("x-amz-tagging-count", description.tags.split_terminator('&').count());
        headers.push("content-length", range.end - range.start);
        if !range.is_empty() {
            headers.push("content-range", format_args!("bytes {}-{}/{size_bytes}", range.start, range.end - 1));
        }
        let range = if request.method == "HEAD" { 0..0 } else { range };
        Ok(Answer { headers, content: Box::new(Content::new(object, range)) })
    }

    fn find_object(&self, Target { bucket, key, query }: &Target) -> Result<Readable, Error> {
        self.require_bucket(bucket)?;
        let history = self.visible_history(bucket, key).map_err(unreadable)?;
        let wanted_id = query.get("versionId");
        // If the key cannot be listed, it is unknown whether it has the wanted version. A 404 would let an import remove the copy.
        let find = |id: &str| history.iter().find(|chosen| chosen.version.id == id);
        let chosen = wanted_id.map_or(history.first(), |id| find(id).or_else(|| find(UNKNOWN_ID)));
        let missing = || {
            Error::refused(404, if wanted_id.is_some() { "NoSuchVersion" } else { "NoSuchKey" }, "it does not exist")
        };
        match self.reader.open_version(bucket, key, chosen.ok_or_else(missing)?).map_err(unreadable)? {
            Some(object) => Ok(object),
            None if wanted_id.is_some() => Err(Error::refused(405, "MethodNotAllowed", "it is a delete marker")),
            None => Err(missing()),
        }
    }
}

fn no_such_bucket() -> Error {
    Error::refused(404, "NoSuchBucket", "the bucket does not exist")
}

/// Parts are counted from 1, without the gaps that their numbers may have had.
fn range_of_part(sizes: &[u64], number: &str) -> Option<Range<u64>> {
    let index = number.parse::<usize>().ok()?.checked_sub(1)?;
    let size = sizes.get(index)?;
    let start: u64 = sizes[..index].iter().sum();
    Some(start..start + size)
}

/// Parses `bytes=FIRST-LAST`.
fn parse_range(header: &str) -> Option<Range<u64>> {
    let (first, last) = header.strip_prefix("bytes=")?.split_once('-')?;
    let range = first.parse().ok()?..last.parse::<u64>().ok()?.checked_add(1)?;
    if range.is_empty() { None } else { Some(range) }
}
