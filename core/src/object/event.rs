//! Events: what has happened to an object, and who has done it.

use alloc::string::{String, ToString as _};
use alloc::sync::Arc;

use super::etag::s3::S3ETag;
use super::origin::Origin;
use super::{ObjectPath, Version};
use crate::base::time::WallTime;

/// One committed change of one key.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Event {
    pub path: ObjectPath,
    /// By the clock of the catalog. With an undo window, each transaction on a key has a later time than the one before.
    pub time: WallTime,
    /// Rises with each event of a key. At most 2^63 - 1.
    pub sequence: u64,
    pub kind: EventKind,
    pub version: Version,
    /// Whether S3 clients know the version by an id, and not as `null`.
    pub has_id: bool,
    pub origin: Option<Origin>,
    /// The length and the entity tag, if the version is an object.
    pub content: Option<(u64, S3ETag)>,
    pub cause: Arc<Cause>,
    /// The tags or the ACL before their change, as the property had them.
    pub old_value: Option<String>,
    /// Since when a version that has returned was gone.
    pub gone: Option<WallTime>,
}

macro_rules! named {
    ($(#[$about:meta])* $name:ident { $($(#[$meaning:meta])* $variant:ident = $text:literal,)* }) => {
        $(#[$about])*
        #[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
        pub enum $name { $($(#[$meaning])* $variant,)* }

        impl $name {
            /// The name that catalogs store.
            #[must_use]
            pub const fn as_str(self) -> &'static str {
                match self { $(Self::$variant => $text,)* }
            }

            /// The reverse of [`as_str`](Self::as_str).
            #[must_use]
            pub fn read(text: &str) -> Option<Self> {
                match text { $($text => Some(Self::$variant),)* _ => None }
            }
        }
    };
}

named! {
    /// What has happened.
    EventKind {
        Written = "written",
        /// The object was deleted where no versions are kept.
        Deleted = "deleted",
        /// A delete marker was written.
        Marked = "marked",
        /// A version or a delete marker was removed.
        Removed = "removed",
        /// An undo has brought a version or a delete marker back.
        Returned = "returned",
        Tagged = "tagged",
        Untagged = "untagged",
        Acl = "acl",
        Retention = "retention",
        LegalHold = "legal-hold",
    }
}

named! {
    /// What has made a change.
    #[derive(Default)]
    Source {
        /// Nobody has told the catalog.
        #[default]
        Unknown = "unknown",
        /// Any request but the next three.
        Request = "request",
        Form = "form",
        Copy = "copy",
        /// The completion of an upload in parts.
        Parts = "parts",
        /// A lifecycle rule, or the limit on old versions.
        Lifecycle = "lifecycle",
        Undo = "undo",
        /// A recovery has found the change, and cannot tell who has made it.
        Recovery = "recovery",
    }
}

/// Who has made a change. A text is empty if there is nothing to tell. None contains NUL.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct Cause {
    pub source: Source,
    /// The user for whom the key acts.
    pub user: String,
    /// The id of the access key.
    pub key: String,
    /// The IP address of the client.
    pub address: String,
    /// These two go to targets and listeners. The history does not keep them.
    pub user_agent: String,
    pub request_id: Option<u64>,
}

/// Marks a name that comes from a single sign-on provider. No access key ID begins with it.
pub(crate) const SSO_PREFIX: &str = "sso:";

impl Event {
    /// The id by which S3 clients know the version. `None` for `null`.
    #[must_use]
    pub fn version_id(&self) -> Option<String> {
        let foreign = self.origin.as_ref().and_then(Origin::foreign_id);
        self.has_id.then(|| foreign.map_or_else(|| self.version.to_string(), |id| id.as_str().into()))
    }
}

impl Cause {
    /// A cause without a client.
    #[must_use]
    pub fn from_source(source: Source) -> Arc<Self> {
        Arc::new(Self { source, ..Self::default() })
    }

    /// The [`user`](Self::user) for somebody who signs in through a provider: `sso:NAME (ID)`. People may be able to choose their
    /// name at the provider, so it must not pass for that of another user.
    pub(crate) fn sso_user(name: &str, id: &str) -> String {
        alloc::format!("{SSO_PREFIX}{name} ({id})")
    }

    /// Whether `who` names its user or its key. After single sign-on, `sso:NAME` and the user's ID both name the user. The word
    /// `lifecycle` also names those rules.
    #[must_use]
    pub fn is_by(&self, who: &str) -> bool {
        let sso_user = self.user.strip_suffix(')').and_then(|user| user.rsplit_once(" ("));
        let is_sso_user = sso_user.is_some_and(|(name, id)| name.starts_with(SSO_PREFIX) && (who == name || who == id));
        self.user == who
            || is_sso_user
            || self.key == who
            || (self.source == Source::Lifecycle && who == self.source.as_str())
    }
}
