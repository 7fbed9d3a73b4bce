//! The results of copying or comparing two buckets: a [`Tally`] of counts, and a [`Difference`] for each version that differs.

use alloc::string::String;
use core::fmt;
use core::ops::AddAssign;

use super::listing::has_current_object;
use crate::s3::client::{Error, Listed};

pub(super) const CHANGED_HERE: &str =
    "it was changed or deleted in this store, and is left as it is unless you add --overwrite-local-changes";

pub(super) const MAYBE_CHANGED_HERE: &str =
    "it may have been changed or deleted in this store, and is left as it is unless you add --overwrite-local-changes";

/// Defines [`Tally`] and its addition from one list, so that no field can be left out of the sum.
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
    /// Object keys at the source.
    keys,
    /// Versions at the source.
    versions,
    /// The total size of the versions at the source.
    bytes,
    /// Delete markers at the source.
    markers,
    /// Object keys that have a current object at the source.
    current,
    /// Versions at the target that the rules would allow to be removed, if their originals were gone.
    target_versions,
    /// Versions that have yet to be copied.
    missing,
    missing_bytes,
    /// Missing versions that the source's listing shows as encrypted.
    encrypted,
    /// Versions that lifecycle rules would delete right after the import. Only a plan counts them.
    expiring,
    copied,
    copied_bytes,
    /// Versions that were copied, but for which the source gave no hash to verify the content with.
    unverified,
    /// Versions that were copied with altered headers or metadata.
    altered,
    /// Copies whose tags or lock were updated.
    changed,
    /// Copies that were removed or deleted at the target.
    removed,
    /// Copies whose originals are gone, but that were not removed.
    removals,
    /// Those of the `removals` at a replica that need the operator's confirmation.
    unconfirmed,
    /// Differences that are left.
    differences,
    /// Object keys whose visit ended with an error, and that are worth another try.
    failures,
}

/// How a version differs between the two stores.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Difference {
    pub key: String,
    /// The version ID. It is empty if the difference concerns the whole key.
    pub id: String,
    pub kind: Kind,
}

/// The kind of a difference. `Display` gives the message for the operator.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Kind {
    /// The version has no copy yet.
    Missing,
    /// The copy's tags or lock are out of date.
    Attributes,
    /// The original was deleted, but the copy still exists.
    Surplus,
    /// Only the replica has the version, and there is no evidence that the source has deleted it.
    Unconfirmed,
    /// The original is encrypted, but its copy is not.
    Unencrypted,
    /// The copy has other bytes than the original.
    Content,
    /// The target refuses this version, although it accepts others.
    Refused(Error),
    /// A client has written the version directly to the target.
    WrittenAtTarget,
    /// An import leaves the key alone, because a client has changed it in this store.
    ChangedHere,
    /// An import leaves the key alone, because a change in this store cannot be ruled out.
    MaybeChangedHere,
    /// The copy got other headers than the original. This is reported once, when the version is copied, and does not count as a
    /// difference.
    Altered(&'static str),
    /// The target's version was copied from another source.
    OtherSource,
    /// The version is not copied, because the target has a newer one.
    NewerAtTarget,
    /// The replica has a newer version from this very bucket, as it would after the source was restored from a backup.
    RolledBack,
    /// The version has no copy, and cannot get one, because later versions are at the target already.
    Gap,
    /// The target has a version with this ID, but it does not match the original, or is at another place in the history.
    Unequal,
    /// Another attempt would not help, for the given reason.
    Impossible(&'static str),
    /// The source's disks do not hold enough of the version, for the given reason.
    Unreadable(String),
    /// A request has failed.
    Failed(Error),
}

impl Tally {
    /// Counts the versions of one object key at the source.
    pub(super) fn count_source(history: &[Listed]) -> Self {
        let bytes = history.iter().fold(0, |sum, version| version.size_bytes.saturating_add(sum));
        Self {
            keys: u64::from(!history.is_empty()),
            versions: history.len() as u64,
            bytes,
            markers: history.iter().filter(|version| version.is_marker).count() as u64,
            current: has_current_object(history).into(),
            ..Self::default()
        }
    }

    pub(super) fn add_missing(&mut self, version: &Listed) {
        let encrypted = version.is_encrypted.into();
        *self += Self { missing: 1, missing_bytes: version.size_bytes, encrypted, ..Self::default() };
    }

    /// Whether more than a tenth of the target is due for removal. An import then holds back the removals until the operator
    /// allows them.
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
    pub(super) const COLLAPSED_SLASH: Self =
        Self::Impossible("the target would drop a slash from its object key, and so replace another object");
    pub(super) const OTHER_SPELLING: Self = Self::Impossible(
        "the target has an object whose key differs only in its Unicode normalization, and would replace that; rename one of them",
    );
    pub(super) const FOLDER_VERSION: Self = Self::Impossible(
        "the target lacks this old version: only Lode is sure to keep those of an object key that ends with a slash",
    );
    pub(super) const BLOCKED: Self =
        Self::Impossible("an older version of this object cannot be copied; skip it with --current-only");
    pub(super) const ARCHIVED: Self =
        Self::Impossible("it is archived; restore it at the source first, or skip old versions with --current-only");

    pub(super) fn for_version(self, version: &Listed) -> Difference {
        Difference { key: version.key.clone(), id: version.id.clone(), kind: self }
    }

    /// The name in machine-readable output.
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
            Self::Unreadable(_) => "unreadable",
            Self::Failed(_) | Self::Refused(_) => "failed",
        }
    }

    /// Whether a pass that copies would fix it. While such a difference is left, `--finish` does not finish the import of the
    /// bucket.
    #[must_use]
    pub const fn is_pending(&self) -> bool {
        matches!(self, Self::Missing | Self::Attributes | Self::Surplus)
    }
}

impl fmt::Display for Kind {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        // The arms that do not return share the advice at the end.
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
            Self::Unreadable(why) => return f.write_str(why),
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
