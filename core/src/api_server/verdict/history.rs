//! The findings about undo windows.

use alloc::format;
use alloc::string::{String, ToString as _};

use super::Severity::{Notice, Warning};
use super::{Cause, Judge, counted};
use crate::catalog::BucketSettings;
use crate::catalog::history::{History, Window};
use crate::redundancy::erasure::{Redundancy, Settings, Wanted};
use crate::s3::timestamp::{Length, Timestamp};

impl Judge<'_> {
    fn weaker_redundancy(&mut self, settings: &BucketSettings, window: &Window) {
        let Some(hold) = window.hold else { return };
        let bucket = &settings.record.bucket;
        let own: Option<Redundancy> = settings.get(Settings::OF_BUCKET).and_then(|text| text.parse().ok());
        let cluster = self.server.redundancy().and_then(|settings| settings.cluster);
        let requested = own.or(cluster);
        let [from, to] = [hold.keeps, requested].map(|setting| Wanted::by(setting, self.server.config.copies).form());
        let summary = if window.deleted.is_some() {
            format!(
                "The redundancy of the deleted bucket {bucket} was lowered to {to:#}. It keeps {from:#} while it is deleted."
            )
        } else {
            let at = Timestamp(hold.asked.time + window.length);
            format!(
                "The redundancy of {bucket} drops from {from:#} to {to:#} at {at}, when its undo window has passed."
            )
        };
        let scope = if own.is_some() { format!(" --bucket {bucket}") } else { String::new() };
        let earlier = match own {
            Some(_) if hold.keeps == cluster => None,
            Some(_) => Some(from),
            None => hold.keeps,
        };
        let [earlier, requested] =
            [earlier, requested].map(|setting| setting.map_or_else(|| "inherit".into(), |to| to.to_string()));
        let condition = if own.is_some() && window.deleted.is_some() { " once the bucket is restored" } else { "" };
        let remedy = format!(
            "If no administrator requested this, an access key may have been stolen. `lode redundancy set \
             {earlier}{scope}` cancels the change{condition}. To apply it now, run `lode catalog set-redundancy \
             {requested}{scope} --catalog URL` on the server."
        );
        self.find(Cause::RedundancyWeakening, Warning, &summary, &remedy);
    }

    /// Comes last, because it adds to the findings about space.
    pub(super) fn history(&mut self) {
        let all = &self.observed.histories;
        for History { id, window, settings, kept, .. } in all {
            let (bucket, Some(window)) = (&id.bucket, window) else { continue };
            if let Some(settings) = settings {
                self.weaker_redundancy(settings, window);
            }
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
