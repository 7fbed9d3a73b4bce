//! An upload in parts, with all its calls.

use super::{Client, LONGEST_PAUSE_US};
use crate::base::coverage::Point;
use crate::history::s3_log::{Asked, Bytes, Marks, Portion, Told};
use crate::plan::{Quirk, UploadEnd};
use crate::world::s3::tasks::both;

/// What an upload looks like.
pub(super) struct Shape {
    pub(super) parts: u16,
    pub(super) part_bytes: u64,
    /// The object that most parts are copied from, if it exists.
    pub(super) from: Option<u16>,
    pub(super) pause_us: u64,
    pub(super) end: UploadEnd,
}

impl Client {
    pub(super) async fn upload(&self, shape: Shape) {
        let marks = self.marks();
        let Told::Done { name: upload, .. } = self.insist(|| Asked::Begin { marks: marks.clone() }).await else {
            return;
        };
        let mut parts = Vec::new();
        for number in 1..=shape.parts {
            self.pause(shape.pause_us).await;
            // Some parts are sent twice, and the last one counts.
            if self.number(1..=4) == 1 {
                self.part(&upload, number, &shape).await;
            }
            let Some(part) = self.part(&upload, number, &shape).await else { return };
            parts.push(part);
        }
        self.pause(shape.pause_us).await;
        self.finish(upload, marks, parts, &shape).await;
    }

    async fn finish(&self, upload: String, marks: Marks, parts: Vec<(String, Bytes)>, shape: &Shape) {
        let completion = Asked::Complete { upload: upload.clone(), marks, parts };
        let complete = async |client: &Self, point| {
            if let Told::Done { .. } = client.insist(|| completion.clone()).await {
                self.hit(point);
            }
        };
        let abort = async || {
            if let Told::Done { .. } = self.insist(|| Asked::Abort { upload: upload.clone() }).await {
                self.hit(Point::S3Aborted);
                // If the object is not there now, it must not appear later.
                self.get(None, Portion::Whole).await;
            }
        };
        let other = &self.elsewhere();
        match shape.end {
            UploadEnd::Complete => complete(self, Point::S3Completed).await,
            UploadEnd::CompleteTwice => {
                both(complete(self, Point::S3Completed), complete(other, Point::S3CompletedAgain)).await;
            }
            UploadEnd::CompleteAgain => {
                complete(self, Point::S3Completed).await;
                self.pause(shape.pause_us).await;
                complete(other, Point::S3CompletedAgain).await;
            }
            UploadEnd::CompleteAndDelete => {
                complete(self, Point::S3Completed).await;
                self.delete(None, false).await;
            }
            UploadEnd::Abort => abort().await,
            UploadEnd::AbortAndComplete => {
                let later = async {
                    self.pause(LONGEST_PAUSE_US / 100).await;
                    abort().await;
                };
                both(complete(other, Point::S3Completed), later).await;
            }
            UploadEnd::AbortAndSend => both(async { drop(other.part(&upload, 10_000, shape).await) }, abort()).await,
            UploadEnd::Leave => {}
        }
    }

    /// Stores a part. Returns its entity tag and its content.
    async fn part(&self, upload: &str, number: u16, shape: &Shape) -> Option<(String, Bytes)> {
        if let Some(from) = shape.from.filter(|_| self.number(1..=4) > 1)
            && let Some(part) = self.copy_part(upload, number, from, shape.part_bytes).await
        {
            self.hit(Point::S3PartCopied);
            return Some(part);
        }
        let extra_bytes = if self.far_quirks().has(Quirk::EqualParts) { number % 3 } else { 0 };
        let body = self.body(shape.part_bytes + u64::from(extra_bytes));
        let told = self.insist(|| Asked::Part { upload: upload.to_owned(), number, body: body.clone() }).await;
        if let Told::Done { name, .. } = told { Some((name, body)) } else { None }
    }

    /// The client reads the source first, so that it knows which bytes the part must have.
    async fn copy_part(&self, upload: &str, number: u16, from: u16, most_bytes: u64) -> Option<(String, Bytes)> {
        let source = self.with_key(from).get(None, Portion::Whole).await?;
        let first = self.number(0..=source.body.0.len().checked_sub(1)? / 2);
        let body =
            Bytes(source.body.0[first..].iter().copied().take(usize::try_from(most_bytes).ok()?.max(1)).collect());
        let (upload, etag) = (upload.to_owned(), source.etag);
        let copy = Asked::CopyPart { upload, number, from, etag, first, body: body.clone() };
        if let Told::Done { name, .. } = self.insist(|| copy.clone()).await { Some((name, body)) } else { None }
    }
}
