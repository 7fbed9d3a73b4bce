//! What a mirror has found and done.

use alloc::string::String;
use core::fmt;
use core::ops::AddAssign;

use crate::s3::client::{Error, Listed};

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
    /// Their tags or their lock were carried over.
    changed,
    removed,
    /// They are gone at the source, and were not removed.
    removals,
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
    WrittenAtTarget,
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
        Self { keys: u64::from(!history.is_empty()), versions: history.len() as u64, bytes, ..Self::default() }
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
    pub(super) const ARCHIVED: Self = Self::Impossible("it is archived; restore it at the source first");

    pub(super) fn of(self, version: &Listed) -> Difference {
        Difference { key: version.key.clone(), id: version.id.clone(), kind: self }
    }

    /// Its name for programs.
    #[must_use]
    pub const fn name(&self) -> &'static str {
        match self {
            Self::Missing => "missing",
            Self::Attributes => "attributes",
            Self::Surplus => "surplus",
            Self::WrittenAtTarget => "written_at_target",
            Self::OtherSource => "other_source",
            Self::NewerAtTarget | Self::RolledBack => "newer_at_target",
            Self::Gap => "gap",
            Self::Unequal => "unequal",
            Self::Impossible(_) => "impossible",
            Self::Failed(_) => "failed",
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
            Self::RolledBack => return f.write_str(
"the target has a newer version from this bucket. After a restore here, import the target under another name; \
                     if this side is right, run `lode replicate resync` with --allow-removals"),
Self::Impossible(why) => return f.write_str(why),
            Self::Failed(error) => return error.fmt(f),
            Self::WrittenAtTarget => "a client wrote it directly to the target",
            Self::OtherSource => "the target has it from another source, or from another address of this one",
            Self::NewerAtTarget => "the target has a newer version",
            Self::Gap => "the target lacks it, but has later versions",
            Self::Unequal => "it has a different time, ETag or place in the history at the target",
        };
        write!(
            f,
            "{cause}. To overwrite it: back up the target's copy, stop any replication from the target bucket, \
             delete all versions of the object in that bucket, and copy again"
        )
    }
}
