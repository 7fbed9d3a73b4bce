//! Moves a version between live and kept, and tells the change log where it is.

use alloc::string::{String, ToString as _};
use alloc::sync::Arc;

use super::request::Whereabouts;
use super::rows::{BucketId, Kept, KeptQuery, Neighbours, Row};
use super::tables::Tables;
use crate::base::time::WallTime;
use crate::catalog::changes::subject::Subject;
use crate::catalog::interface::{RecoveryRequest, Request};
use crate::catalog::origins;
use crate::catalog::record::{HeldBlob, State};
use crate::catalog::versioning::{VersionRules, Versioning};
use crate::object::event::{Cause, Event, EventKind};
use crate::object::origin::Origin;
use crate::object::{Key, ObjectPath, Properties, Version, VersionLabel};

impl Row {
    /// `properties` count only for a tombstone, whose record has no place for them.
    #[must_use]
    pub fn new(held: HeldBlob, properties: &Properties) -> Self {
        let of_marker = if held.record.state == State::Tombstone { properties } else { Properties::NONE };
        let is_null_marker = of_marker.versioning() == Some(Versioning::Suspended);
        Self { held, is_null_marker, marker_origin: of_marker.origin() }
    }

    /// The properties that the catalog stores with this tombstone: whether its ID is `null`, and its origin. `None` if it has
    /// neither.
    #[must_use]
    pub fn marker_properties(&self) -> Option<Properties> {
        origins::of_marker(self.is_null_marker, self.marker_origin.as_ref())
    }

    fn origin(&self) -> Option<Origin> {
        self.marker_origin.clone().or_else(|| self.held.record.stored()?.metadata.properties().origin())
    }

    /// The id by which S3 clients know it. `None` for `null`.
    pub(crate) fn id(&self, rules: VersionRules) -> Option<String> {
        if self.is_null(rules) {
            return None;
        }
        let foreign_id = self.origin().and_then(|origin| Some(origin.foreign_id()?.as_str().into()));
        Some(foreign_id.unwrap_or_else(|| self.held.record.version.to_string()))
    }

    /// Whether it is an object, or a tombstone that may have hidden one. Only such versions are kept. Other tombstones only serve
    /// a recovery.
    pub(super) fn matters(&self, rules: VersionRules) -> bool {
        self.is_object() || rules.versioning.is_some() || rules.is_delete_marker(self.held.record.written)
    }

    pub(crate) fn is_object(&self) -> bool {
        self.held.record.state != State::Tombstone
    }

    /// Whether S3 clients know this version by the ID `null`.
    pub(crate) fn is_null(&self, rules: VersionRules) -> bool {
        let mark = self.held.record.stored().and_then(|stored| stored.metadata.properties().versioning());
        self.is_null_marker || rules.is_null(mark, self.held.record.written)
    }

    pub(crate) fn event(&self, rules: VersionRules, kind: EventKind, time: WallTime, cause: &Arc<Cause>) -> Event {
        let event = Event::about(&self.held.path, &self.held.record, kind, time, cause);
        Event { has_id: !self.is_null(rules), origin: self.origin(), ..event }
    }

    /// The subject which says that it is permanently removed.
    pub(super) fn removal(&self) -> Subject {
        let HeldBlob { path, record, .. } = &self.held;
        Subject::Removal {
            path: path.clone(),
            version: record.version,
            blob: record.blob,
            written: Some(record.written),
        }
    }

    /// Its subject in the change log, as a version of this bucket.
    pub(crate) fn subject(&self, id: &BucketId) -> Subject {
        let HeldBlob { path, record, .. } = &self.held;
        Subject::Kept { id: id.clone(), key: path.key.clone(), version: record.version, written: record.written }
    }
}

/// Keeps a version that has just left its key.
pub(super) async fn keep<T: Tables>(tables: &mut T, kept: &Kept) -> Result<(), T::Error> {
    tables.keep(kept).await?;
    tables.mark(kept.row.subject(&kept.id)).await
}

/// Makes a kept version live again. Its bucket must exist, and its number must be free.
pub(super) async fn bring_back<T: Tables>(tables: &mut T, kept: &Kept) -> Result<(), T::Error> {
    let held = &kept.row.held;
    tables.release(kept, false).await?;
    tables.ask(&Request::Recovery(RecoveryRequest::RestoreVersions { versions: alloc::vec![held.clone()] })).await?;
    let marker_properties = kept.row.marker_properties().unwrap_or_default();
    // The restored record of a tombstone has no place for these properties, so they need requests of their own.
    for change in origins::restore_marker(&held.path, held.record.version, &marker_properties) {
        tables.ask(&change).await?;
    }
    tables.mark(kept.row.subject(&kept.id)).await
}

/// The label of a key's oldest live version.
pub(super) async fn oldest<T: Tables>(tables: &mut T, path: &ObjectPath) -> Result<Option<VersionLabel>, T::Error> {
    let mut oldest = tables.live(path, Some(Version::FIRST)).await?.pop();
    if oldest.is_none()
        && let Some(number) = tables.neighbours(path, Version::FIRST).await?.above
    {
        oldest = tables.live(path, Some(number)).await?.pop();
    }
    Ok(oldest.map(|row| VersionLabel { version: row.held.record.version, written: row.held.record.written }))
}

/// Finds a version among the live and the kept ones, and reads what its entry in the change log must say.
pub(super) async fn locate<T: Tables>(
    tables: &mut T,
    id: &BucketId,
    key: &Key,
    VersionLabel { version, written }: VersionLabel,
) -> Result<Option<Whereabouts>, T::Error> {
    let path = id.path(key.clone());
    let mut found = tables
        .live(&path, Some(version))
        .await?
        .pop()
        .filter(|row| row.held.record.written == written)
        .map(|row| (row, None));
    if found.is_none() {
        let mut all = tables.kept(KeptQuery::Number(&path, version)).await?.into_iter();
        found = all
            .find(|kept| kept.id == *id && kept.row.held.record.written == written)
            .map(|kept| (kept.row, Some(kept.gone)));
    }
    let Some((Row { held, is_null_marker, marker_origin }, gone)) = found else { return Ok(None) };
    // The live versions under this path may belong to a later bucket with the same name.
    let bucket_exists = gone.is_none()
        || tables.settings(&id.bucket).await?.is_some_and(|live| BucketId::from_record(&live.record) == *id);
    let neighbours = if bucket_exists { tables.neighbours(&path, version).await? } else { Neighbours::default() };
    let absences = tables.absences(id, key, version).await?;
    Ok(Some(Whereabouts { record: held.record, is_null_marker, marker_origin, gone, absences, neighbours }))
}
