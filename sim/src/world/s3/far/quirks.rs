//! The [quirks](Quirk) that refuse a request or change a response.

use lode_core::base::time::WallTime;

use super::calls::{error, reply};
use super::request::Call;
use super::{ENCRYPTION, Far, quarter_of};
use crate::plan::{Quirk, Trouble};
use crate::world::s3::http::HttpResponse;

impl Far {
    pub(super) fn answer_with_quirks(
        &mut self,
        call: &Call<'_>,
        trouble: Option<Trouble>,
        now: WallTime,
    ) -> HttpResponse {
        let refusal = call.quirks.0.iter().find_map(|quirk| self.refusal(*quirk, call));
        let mut response = refusal.unwrap_or_else(|| self.answer(call, trouble, now));
        let accepts_gzip = call.request.headers.get("accept-encoding").is_some_and(|value| value.contains("gzip"));
        let is_compressed = response.header("content-encoding").is_some();
        if is_compressed && !accepts_gzip {
            response = decompressed(response);
        }
        if call.quirks.has(Quirk::NoVersions) && call.kind() == ("PUT", "") {
            response = response.with("x-amz-version-id", self.draws);
        }
        if call.quirks.has(Quirk::Generations) {
            response.headers.retain(|(name, _)| name != "x-amz-version-id" && name != "x-amz-delete-marker");
            let stored_encoding = if is_compressed { "gzip" } else { "identity" };
            response = response.with("server", "UploadServer").with("x-goog-stored-content-encoding", stored_encoding);
        } else if call.quirks.has(Quirk::Decompresses) {
            response = response.with("server", "cloudflare").with("cf-ray", self.draws);
        }
        response
    }

    fn refusal(&mut self, quirk: Quirk, call: &Call<'_>) -> Option<HttpResponse> {
        let has_header = |name| call.request.headers.get(name).is_some();
        let not_implemented = || error(501, "NotImplemented");
        match (quirk, call.kind()) {
            (Quirk::NoVersions, ("PUT", "versioning") | (_, "versions")) | (Quirk::NoTags { .. }, (_, "tagging")) => {
                Some(not_implemented())
            }
            (Quirk::NoVersions, _) => call.get("versionId").map(|_| not_implemented()),
            (Quirk::NoTags { refuses: true }, _) => has_header("x-amz-tagging").then(not_implemented),
            (Quirk::NoEncryption { refuses: true, .. }, _) => has_header(ENCRYPTION).then(not_implemented),
            (Quirk::DeniesHeadBucket, ("HEAD", "")) => call.key.is_empty().then(|| error(403, "AccessDenied")),
            (Quirk::Generations, ("DELETE", "")) => {
                let mut versions = self.replica.as_ref()?.of_key(&call.key);
                let meant = versions.rfind(|one| call.get("versionId").is_none_or(|id| id == one.line.id));
                meant.is_none_or(|meant| meant.line.is_marker()).then(|| error(404, "NoSuchKey"))
            }
            (Quirk::EqualParts, ("POST", "uploadId")) => {
                let upload = self.replica.as_ref()?.uploads.get(call.get("uploadId")?)?;
                let sizes: Vec<usize> = upload.parts.values().map(|part| part.0.len()).collect();
                let (last, others) = sizes.split_last()?;
                others.iter().any(|size| *size != sizes[0] || size < last).then(|| error(400, "InvalidPart"))
            }
            (Quirk::RefusesVersions, ("PUT", "") | ("POST", "uploads")) => {
                let stamp = call.new_version().stamp().filter(|stamp| quarter_of(*stamp) < 2)?;
                let is_first_attempt = self.refused.entry(call.key.clone()).or_default().insert(stamp);
                (is_first_attempt || call.quirks.always_refuses(stamp)).then(|| error(400, "InvalidArgument"))
            }
            _ => None,
        }
    }
}

/// A model of it: the body is longer and has no Content-Length, a range is ignored, and the entity tag is weak.
fn decompressed(stored: HttpResponse) -> HttpResponse {
    let mut response = reply(200, stored.body.repeat(2)).with("transfer-encoding", "chunked");
    for (name, value) in stored.headers {
        match name.as_str() {
            "content-encoding" | "content-range" => {}
            "etag" => response.headers.push((name, format!("W/{value}"))),
            _ => response.headers.push((name, value)),
        }
    }
    response
}
