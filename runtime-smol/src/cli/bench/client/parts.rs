//! Stores an object with an S3 multipart upload, one part after the other.

use super::{Client, Failed, FailureKind};
use crate::cli::bench::content::Content;
use crate::cli::bench::response::{BodyHandling, Response};
use crate::cli::bench::s3::S3;

impl Client<'_> {
    /// Stores this content in parts. Returns its size in bytes.
    pub(super) async fn put_in_parts(
        &mut self,
        s3: &S3,
        path: &str,
        content: Content<'_>,
        part_bytes: u64,
    ) -> Result<u64, Failed> {
        let created = self.call(s3, "POST", &format!("{path}?uploads"), "", BodyHandling::Keep).await?;
        let upload_id = xml_element(&created.kept, "UploadId").ok_or_else(|| malformed(&created))?;
        let stored = self.put_parts(s3, path, &upload_id, content, part_bytes).await;
        if stored.is_err() {
            let _aborted =
                self.call(s3, "DELETE", &format!("{path}?uploadId={upload_id}"), "", BodyHandling::Ignore).await;
        }
        stored.map(|()| content.size_bytes())
    }

    async fn put_parts(
        &mut self,
        s3: &S3,
        path: &str,
        upload_id: &str,
        content: Content<'_>,
        part_bytes: u64,
    ) -> Result<(), Failed> {
        let mut part_list = String::from("<CompleteMultipartUpload>");
        for number in 1..=content.size_bytes().div_ceil(part_bytes).max(1) {
            let part = content.part((number - 1) * part_bytes, part_bytes);
            let target = format!("{path}?partNumber={number}&uploadId={upload_id}");
            self.write_s3_head(s3, "PUT", &target, part.size_bytes());
            let response = self.exchange(Some(part), BodyHandling::KeepEtag).await?;
            let etag = String::from_utf8_lossy(&require_success(response)?.kept).into_owned();
            part_list += &format!("<Part><PartNumber>{number}</PartNumber><ETag>{etag}</ETag></Part>");
        }
        part_list += "</CompleteMultipartUpload>";
        let target = format!("{path}?uploadId={upload_id}");
        let response = self.call(s3, "POST", &target, &part_list, BodyHandling::Keep).await?;
        // S3 can report a failure of this call in the body of a response with status 200.
        xml_element(&response.kept, "ETag").map(drop).ok_or_else(|| malformed(&response))
    }

    /// Sends a request whose body is this XML document, which may be empty.
    async fn call(
        &mut self,
        s3: &S3,
        method: &str,
        target: &str,
        document: &str,
        handling: BodyHandling<'_>,
    ) -> Result<Response, Failed> {
        self.write_s3_head(s3, method, target, document.len() as u64);
        // The document is sent from the head's buffer, because `exchange` takes only generated content as a body.
        self.head.extend_from_slice(document.as_bytes());
        require_success(self.exchange(None, handling).await?)
    }

    fn write_s3_head(&mut self, s3: &S3, method: &str, target: &str, body_bytes: u64) {
        if let Some(server) = self.phase.store.server_for(self.handle.number) {
            s3.write_head(&mut self.head, method, target, Some(body_bytes), &server.name);
        }
    }
}

fn require_success(response: Response) -> Result<Response, Failed> {
    if (200..300).contains(&response.status) { Ok(response) } else { Err(super::refused(&response)) }
}

/// The text of the first element with this name. IDs and entity tags need no decoding here: they are only sent back.
fn xml_element(document: &[u8], name: &str) -> Option<String> {
    let document = str::from_utf8(document).ok()?;
    let (_, rest) = document.split_once(&format!("<{name}>"))?;
    rest.split_once("</").map(|(text, _)| text.to_owned())
}

fn malformed(response: &Response) -> Failed {
    FailureKind::Malformed.because(String::from_utf8_lossy(&response.kept))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn an_element_is_found_in_a_document() {
        let document = b"<?xml version=\"1.0\"?><A><UploadId>0f</UploadId><ETag>&quot;a-2&quot;</ETag></A>";
        assert_eq!(xml_element(document, "UploadId").as_deref(), Some("0f"));
        assert_eq!(xml_element(document, "ETag").as_deref(), Some("&quot;a-2&quot;"));
        assert_eq!(xml_element(document, "Key"), None);
    }
}
