//! Reads and writes the *mark* of a version: the property that records whether its bucket's versioning was enabled or suspended
//! when it was written. A version with the mark `Suspended` has the ID `null` in S3.

use alloc::borrow::Cow;

use super::rules::Versioning;
use crate::base::time::WallTime;
use crate::catalog::record::State;
use crate::object::{Properties, Version};

/// What the mark of one version shows about the versioning of its bucket.
#[derive(Debug, Clone, Copy)]
pub(crate) struct ObservedMode {
    pub(crate) mode: Versioning,
    /// When the bucket had this mode. Among several observations, the latest one counts.
    pub(crate) valid_at: WallTime,
}

/// Whether this [change of a property](crate::catalog::CatalogRequest::ChangeProperty) gives a version the ID `null`. It is one of
/// the few changes that a tombstone accepts.
#[doc(hidden)]
#[must_use]
pub fn makes_null(name: &str, value: Option<&str>) -> bool {
    name == Properties::VERSIONING && value == Some(Versioning::Suspended.as_str())
}

impl Properties {
    /// Sets or removes the mark. If the properties have no room for it, the version stays unmarked, and is then never taken for
    /// the version `null`.
    #[must_use]
    pub fn with_versioning(mut self, mark: Option<Versioning>) -> Self {
        let _has_room = self.change(Self::VERSIONING, mark.map(Versioning::as_str));
        self
    }

    /// How the catalog has marked the version.
    #[must_use]
    pub fn versioning(&self) -> Option<Versioning> {
        self.get(Self::VERSIONING).and_then(|mark| mark.parse().ok())
    }

    /// Whether these properties alone prove that clients know the version by its number in this store, rather than as `null` or
    /// by an ID from another store.
    pub(crate) fn has_own_id(&self, version: Version) -> bool {
        self.versioning() == Some(Versioning::Enabled)
            && self.foreign_id().is_none_or(|id| id.as_number() == Some(version))
    }

    /// Whether the bucket had versioning enabled when this version was written, or it came from another store with its ID.
    pub(crate) fn was_written_with_id(&self) -> bool {
        self.versioning() == Some(Versioning::Enabled) || self.has_mark_of_origin()
    }

    /// What the mark of a version that was written at this time shows about its bucket. `None` if it has no mark.
    pub(crate) fn versioning_of_bucket(&self, written: WallTime) -> Option<ObservedMode> {
        if self.has_mark_of_origin() {
            // The version's ID in another store decided this mark, so it only shows that the bucket keeps versions. With the
            // earliest possible time, any ordinary mark overrides it.
            return Some(ObservedMode { mode: Versioning::Enabled, valid_at: WallTime::EPOCH });
        }
        let mode = self.versioning()?;
        Some(ObservedMode { mode, valid_at: written })
    }
}

impl State {
    /// This state as the catalog stores it: an object gets the given mark. A tombstone is returned unchanged, because it has no
    /// properties here. The catalog stores its mark separately.
    #[must_use]
    pub fn marked(&self, mark: Option<Versioning>) -> Cow<'_, Self> {
        match self {
            Self::Object(stored) if stored.metadata.properties().versioning() != mark => {
                let mut stored = stored.clone();
                let properties = stored.metadata.properties().clone().with_versioning(mark);
                stored.metadata = stored.metadata.with_properties(properties);
                Cow::Owned(Self::Object(stored))
            }
            Self::Object(_) | Self::Tombstone => Cow::Borrowed(self),
        }
    }
}
