//! What a mirror has found and done.

use alloc::string::String;
use core::fmt;
use core::ops::AddAssign;

use crate::s3::client::{Error, Listed};

pub(super) const CHANGED_HERE: &str =
    "it was changed or deleted in this store, and is left as it is unless you add --overwrite-local-changes";

pub(super) const MAYBE_CHANGED_HERE: &str =
    "it may have been changed or deleted in this store, and is left as it is unless you add --overwrite-local-changes";

macro_rules! tally {
    ($($(#[$meaning:meta])* $name:ident,)*) => {
        /// Numbers of versions, unless the name says otherwise. Delete markers count as versions.
        #[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
        pub struct Tally {
            $($(#[$meaning])* pub $name: u64,)*
        }

        impl AddAssign for Tally {
            fn add_assign(&mut self, other: Self) {
                $(self.$name = self.$name.saturating_add(other.$name);)*
            }
        }
    };
}

tally! {
    /// This and the next two are at the source.
    keys,
    versions,
    bytes,
    /// The source's delete markers, and its keys that have a current object.
    markers,
    current,
    /// Those at the target that a removal could hit.
    target_versions,
    /// They have yet to be copied.
    missing,
    missing_bytes,
    /// Those of the missing ones that the listing shows as encrypted.
    encrypted,
    copied,
    copied_bytes,
    /// They were copied, but the source told nothing to check their content by.
    unverified,
    /// They were copied with other headers or metadata.
    altered,
    /// Their tags or their lock were carried over.
    changed,
    removed,
    /// They are gone at the source, and were not removed.
    removals,
    /// Those of the removals at a replica that need the operator's confirmation.
    unconfirmed,
    differences,
    /// Keys that are worth another try.
    failures,
}

/// How a version differs between the two stores.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Difference {
    pub key: String,
    /// Empty if it is about the whole key.
    pub id: String,
    pub kind: Kind,
}

/// `Display` says what each means.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Kind {
    Missing,
    Attributes,
    Surplus,
    Unconfirmed,
    Unencrypted,
    Content,
    /// The target objects to this version, and not to others.
    Refused(Error),
    WrittenAtTarget,
    ChangedHere,
    MaybeChangedHere,
    /// It is told once, when the version is copied, and does not count as a difference.
    Altered(&'static str),
    OtherSource,
    NewerAtTarget,
    RolledBack,
    Gap,
    Unequal,
    Impossible(&'static str),
    Failed(Error),
}

impl Tally {
    pub(super) fn of_source(history: &[Listed]) -> Self {
        let bytes = history.iter().fold(0, |sum, version| version.size_bytes.saturating_add(sum));
        Self {
            keys: u64::from(!history.is_empty()),
            versions: history.len() as u64,
            bytes,
            markers: history.iter().filter(|version| version.is_marker).count() as u64,
            current: history.last().is_some_and(|last| !last.is_marker).into(),
            ..Self::default()
        }
    }

    pub(super) fn miss(&mut self, version: &Listed) {
        let (missing_bytes, encrypted) = (version.size_bytes, version.is_encrypted.into());
        *self += Self { missing: 1, missing_bytes, encrypted, ..Self::default() };
    }

    /// Whether more than a tenth of the target is due for removal.
    #[must_use]
    pub const fn removes_too_much(&self) -> bool {
        self.removals > self.target_versions / 10
    }
}

impl Kind {
    pub(super) const CLIENT_KEY: Self = Self::Impossible(
        "it is encrypted with a customer-provided key (SSE-C); copy it with a client that has that key",
    );
    pub(super) const HIDDEN: Self = Self::Impossible(
        "the target has it but does not list it, so no import finds it; MinIO hides a/b behind an object a",
    );
    pub(super) const CONFUSED: Self =
        Self::Impossible("the target would drop a slash from its object key, and so replace another object");
    pub(super) const OTHER_SPELLING: Self = Self::Impossible(
        "the target has an object whose key differs only in its Unicode normalization, and would replace that; rename one of them",
    );
    pub(super) const FOLDER_VERSION: Self = Self::Impossible(
        "the target lacks this old version: only Lode is sure to keep those of an object key that ends with a slash",
    );
    pub(super) const ARCHIVED: Self =
        Self::Impossible("it is archived; restore it at the source first, or skip old versions with --current-only");

    pub(super) fn of(self, version: &Listed) -> Difference {
        Difference { key: version.key.clone(), id: version.id.clone(), kind: self }
    }

    /// Its name for programs.
    #[must_use]
    pub const fn name(&self) -> &'static str {
        match self {
            Self::Missing => "missing",
            Self::Attributes => "attributes",
            Self::Surplus | Self::Unconfirmed => "surplus",
            Self::Unencrypted => "unencrypted",
            Self::Content => "content",
            Self::WrittenAtTarget => "written_at_target",
            Self::ChangedHere | Self::MaybeChangedHere => "changed_here",
            Self::Altered(_) => "altered",
            Self::OtherSource => "other_source",
            Self::NewerAtTarget | Self::RolledBack => "newer_at_target",
            Self::Gap => "gap",
            Self::Unequal => "unequal",
            Self::Impossible(_) => "impossible",
            Self::Failed(_) | Self::Refused(_) => "failed",
        }
    }

    /// Whether a pass that copies would mend it.
    #[must_use]
    pub const fn is_pending(&self) -> bool {
        matches!(self, Self::Missing | Self::Attributes | Self::Surplus)
    }
}

impl fmt::Display for Kind {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let cause = match self {
            Self::Missing => return f.write_str("it is not copied yet"),
            Self::Attributes => return f.write_str("its tags or its lock differ"),
            Self::Surplus => return f.write_str("it was deleted at the source, but still exists at the target"),
            Self::Unconfirmed => {
                return f.write_str("only the target has it, and this store has no record of deleting it");
            }
            Self::RolledBack => {
                return f.write_str(
                    "the target has a newer version from this bucket. After a restore here, import the target under \
                     another name; if this side is right, run `lode replicate resync` with --allow-removals",
                );
            }
            Self::Unencrypted => {
                return f.write_str(
                    "it is encrypted here, but its copy is plain text. Delete the object's versions at the target and \
                     run `lode replicate resync`, or repeat `lode replicate add` with --allow-unencrypted",
                );
            }
            Self::ChangedHere => return f.write_str(CHANGED_HERE),
            Self::MaybeChangedHere => return f.write_str(MAYBE_CHANGED_HERE),
            Self::Impossible(why) | Self::Altered(why) => return f.write_str(why),
            Self::Failed(error) | Self::Refused(error) => return error.fmt(f),
            Self::Content => "its content differs at the target",
            Self::WrittenAtTarget => "a client wrote it directly to the target, or added a delete marker there",
            Self::OtherSource => "the target has it from another source, or from another address of this one",
            Self::NewerAtTarget => "the target has a newer version",
            Self::Gap => "the target lacks it, but has later versions",
            Self::Unequal => "it has a different time, ETag or place in the history at the target",
        };
        write!(
            f,
            "{cause}. If that is not acceptable, back up the target's copy, stop any replication from the target bucket, \
             delete all versions of the object in that bucket, and copy again (an import needs --overwrite-local-changes)"
        )
    }
}
