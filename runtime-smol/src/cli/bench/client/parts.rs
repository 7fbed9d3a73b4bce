//! Stores an object of an S3 store in parts, one after another.

use super::{Client, Failed, FailureKind};
use crate::cli::bench::answer::{Answered, Body};
use crate::cli::bench::content::Content;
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
        let begun = self.call(s3, "POST", &format!("{path}?uploads"), "", Body::Keep).await?;
        let upload = element(&begun.kept, "UploadId").ok_or_else(|| not_understood(&begun))?;
        let stored = self.put_parts(s3, path, &upload, content, part_bytes).await;
        if stored.is_err() {
            let _removed = self.call(s3, "DELETE", &format!("{path}?uploadId={upload}"), "", Body::Ignore).await;
        }
        stored.map(|()| content.size_bytes())
    }

    async fn put_parts(
        &mut self,
        s3: &S3,
        path: &str,
        upload: &str,
        content: Content<'_>,
        part_bytes: u64,
    ) -> Result<(), Failed> {
        let mut list = String::from("<CompleteMultipartUpload>");
        for number in 1..=content.size_bytes().div_ceil(part_bytes).max(1) {
            let part = content.part((number - 1) * part_bytes, part_bytes);
            let target = format!("{path}?partNumber={number}&uploadId={upload}");
            self.write_s3(s3, "PUT", &target, part.size_bytes());
            let answered = self.exchange(Some(part), Body::Tag).await?;
            let etag = String::from_utf8_lossy(&succeeded(answered)?.kept).into_owned();
            list += &format!("<Part><PartNumber>{number}</PartNumber><ETag>{etag}</ETag></Part>");
        }
        list += "</CompleteMultipartUpload>";
        let target = format!("{path}?uploadId={upload}");
        let answered = self.call(s3, "POST", &target, &list, Body::Keep).await?;
        // A failure can come behind a status of 200.
        element(&answered.kept, "ETag").map(drop).ok_or_else(|| not_understood(&answered))
    }

    /// Sends a document, which may be empty.
    async fn call(
        &mut self,
        s3: &S3,
        method: &str,
        target: &str,
        document: &str,
        wanted: Body<'_>,
    ) -> Result<Answered, Failed> {
        self.write_s3(s3, method, target, document.len() as u64);
        self.head.extend_from_slice(document.as_bytes());
        succeeded(self.exchange(None, wanted).await?)
    }

    fn write_s3(&mut self, s3: &S3, method: &str, target: &str, body_bytes: u64) {
        if let Some((server, _)) = self.phase.store.server_of(self.seat.number) {
            s3.write_head(&mut self.head, method, target, Some(body_bytes), server);
        }
    }
}

fn succeeded(answered: Answered) -> Result<Answered, Failed> {
    if (200..300).contains(&answered.status) { Ok(answered) } else { Err(super::refused(&answered)) }
}

/// The text of the first element with this name. IDs and entity tags need no decoding here: they are only sent back.
fn element(document: &[u8], name: &str) -> Option<String> {
    let document = str::from_utf8(document).ok()?;
    let (_, rest) = document.split_once(&format!("<{name}>"))?;
    rest.split_once("</").map(|(text, _)| text.to_owned())
}

fn not_understood(answered: &Answered) -> Failed {
    FailureKind::Malformed.because(String::from_utf8_lossy(&answered.kept))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn an_element_is_found_in_a_document() {
        let document = b"<?xml version=\"1.0\"?><A><UploadId>0f</UploadId><ETag>&quot;a-2&quot;</ETag></A>";
        assert_eq!(element(document, "UploadId").as_deref(), Some("0f"));
        assert_eq!(element(document, "ETag").as_deref(), Some("&quot;a-2&quot;"));
        assert_eq!(element(document, "Key"), None);
    }
}
