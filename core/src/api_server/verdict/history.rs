//! The findings about undo windows.

use alloc::format;

use super::Severity::{Notice, Warning};
use super::{Cause, Judge, counted};
use crate::catalog::history::History;
use crate::s3::timestamp::{Length, Timestamp};

impl Judge<'_> {
    /// Comes last, because it adds to the findings about space.
    pub(super) fn history(&mut self) {
        let all = &self.observed.histories;
        for History { id, window, kept, .. } in all {
            let (bucket, Some(window)) = (&id.bucket, window) else { continue };
            match (window.deleted, window.shorter) {
                (Some(deleted), _) if kept.versions > 0 => {
                    let (at, kept) = (Timestamp(deleted.time), counted(kept.versions, "version", "versions"));
                    let summary = format!("The bucket {bucket} was deleted at {at}, and is kept with {kept}.");
                    let remedy = format!(
                        "`lode undo s3://{bucket} --to TIME` restores it. Choose a time before the deletion, \
                         within the last {}.",
                        Length(window.length)
                    );
                    self.find(Cause::BucketDeleted, Notice, &summary, &remedy);
                }
                (None, Some((length, asked))) => {
                    let (from, to, at) = (Length(window.length), Length(length), Timestamp(asked.time + window.length));
                    let summary = format!(
                        "The undo window of {bucket} changes from {from} to {to} at {at}. Kept versions older than \
                         the new window are then permanently erased."
                    );
                    let remedy = format!(
                        "If no administrator requested this, an access key may have been stolen. `lode bucket set \
                         {bucket} --undo {from}` cancels the change."
                    );
                    self.find(Cause::UndoShortening, Warning, &summary, &remedy);
                }
                (Some(_) | None, _) => {}
            }
        }
        let Some(most) = all.iter().filter(|one| one.kept.versions > 0).max_by_key(|one| one.kept.bytes) else {
            return;
        };
        let advice = format!(
            " Versions that are kept for undo take up to {} MiB, and deleting adds to them. To free the most, run \
             `lode catalog purge s3://{} --until TIME --catalog URL` on the server. A purge takes a few minutes to \
             free the space, so wait before you purge more.",
            all.iter().map(|one| one.kept.bytes).fold(0, u64::saturating_add).div_ceil(1 << 20),
            most.id.bucket
        );
        let of_space = [Cause::DiskFull, Cause::NoInodes, Cause::CatalogFull, Cause::LittleSpace];
        for finding in self.findings.iter_mut().filter(|finding| of_space.contains(&finding.cause)) {
            finding.remedy += &advice;
        }
    }
}
