//! What the clients of the S3 interface may do.
//!
//! Each [`AccessKey`] has an [`Access`]: it may read, write or both, in all buckets or in some, and in these everywhere
//! or only below certain prefixes. To *manage* a bucket, it also needs a [level](Access::level) above that of objects.
//! [`Access::allows`] decides about a call before its body is read:
//!
//! | call | what the key needs |
//! |---|---|
//! | list buckets | nothing; the response shows the buckets that it [sees](Access::sees) |
//! | create a bucket | to write in all buckets, without prefixes; or to write in some buckets, and this is one of them |
//! | create it with settings | [more](Access::sets_up) |
//! | delete a bucket | to write in all buckets, without prefixes, and to manage them |
//! | HEAD, location, read a setting of a bucket | to see the bucket |
//! | change a setting of a bucket | to read and write the whole bucket, and to manage it; in one with locks, some changes take more |
//! | list objects or versions | to read below the prefix of the listing |
//! | list uploads | to write below the prefix of the listing |
//! | GET, HEAD, attributes, read tags and other settings of an object | to read the key |
//! | PUT, DELETE, uploads in parts, change a setting of an object | to write the key |
//! | change the ACL of an object, if the bucket uses [ACLs](super::acl) | to read and write the key |
//! | copy | to write the key and to read the source |
//! | delete several objects | to write somewhere in the bucket; then [to write](Access::may) each of the keys |
//! | get round a retention in governance mode | the same as to delete a bucket |
//! | upload from a form | to write the key in the form, with the key that signed the form |
//!
//! The [`BucketPolicy`] of a bucket may allow more, or deny something: a [`BucketGuard`] decides with both. Users and their
//! keys have policies in place of an [`Access`] (`grants.rs`), and the same guard decides about them.

mod governance;
mod grants;
mod guard;

mod known;
mod policy;
#[cfg(test)]
mod tests;

pub(crate) use self::grants::{Attached, Extent, Grants, Standing};
pub use self::guard::{BucketGuard, HiddenDetails, refusal};
pub(crate) use self::guard::{FULL, denied};
pub use self::known::KnownKeys;
#[doc(hidden)]
pub use self::policy::IdentityPolicy;
pub use self::policy::PolicyTypo;
pub(crate) use self::policy::{
    ADMIN_ACTIONS, ASSUME_ROLE, ASSUME_WEB_IDENTITY, BUILT_IN, EVERYTHING, HeldCall, LISTENING, ON_BUCKETS, Purpose,
    READ_HISTORY, Scope, Subject, action_named, call_needing, copies_tags, line_of, name_given_twice,
};
pub use self::policy::{
    BucketPolicy, Decision, MAX_POLICY_BYTES, Need, RequestContext, SignaturePlace, Signer, is_public,
    settings_for_public,
};
use super::call::{BucketOperation, Call, ObjectOperation, SettingAction};
pub use crate::auth::access_key::{Access, Right};
use crate::object::Bucket;

#[doc(hidden)]
pub use crate::compat::old_paths::s3_access::*;

impl Access {
    /// Whether the key may make this call, in a bucket without ACLs. The table of the [module](self) says what each call needs.
    #[doc(hidden)]
    #[must_use]
    pub fn allows_call(&self, call: &Call) -> bool {
        let (path, call) = match call {
            Call::ListBuckets(_) => return true,
            Call::Bucket { bucket, call } => return self.allows_in_bucket(bucket, call),
            Call::Object { path, call, .. } => (path, call),
        };
        let may = |right| self.may(right, &path.bucket, path.key.as_str());
        match call {
            ObjectOperation::Get { .. }
            | ObjectOperation::Attributes { .. }
            | ObjectOperation::Setting { action: SettingAction::Get, .. } => may(Right::Read),
            ObjectOperation::Put
            | ObjectOperation::Delete
            | ObjectOperation::CreateUpload
            | ObjectOperation::PutPart { .. }
            | ObjectOperation::ListParts { .. }
            | ObjectOperation::CompleteUpload { .. }
            | ObjectOperation::AbortUpload { .. }
            | ObjectOperation::Setting {
                action: SettingAction::Put | SettingAction::PutAcl(_) | SettingAction::Delete,
                ..
            } => may(Right::Write),
            ObjectOperation::Copy(source) | ObjectOperation::CopyPart { source, .. } => {
                may(Right::Write) && self.may(Right::Read, &source.path.bucket, source.path.key.as_str())
            }
        }
    }

    fn allows_in_bucket(&self, bucket: &Bucket, call: &BucketOperation) -> bool {
        let may = |right, prefix: &str| self.may(right, bucket, prefix);
        match call {
            // rclone creates the bucket before it copies a file, also if it exists.
            BucketOperation::Create { .. } => {
                self.creates_buckets() || (self.rights.include(Right::Write) && self.buckets.contains(bucket))
            }
            BucketOperation::Delete => self.manages_all_buckets(),
            BucketOperation::Head
            | BucketOperation::Location
            | BucketOperation::Setting { action: SettingAction::Get, .. } => self.sees(bucket),
            BucketOperation::Setting {
                action: SettingAction::Put | SettingAction::PutAcl(_) | SettingAction::Delete,
                ..
            } => self.configures(bucket),
            BucketOperation::List(list) => may(Right::Read, &list.prefix),
            BucketOperation::ListVersions(list) => may(Right::Read, &list.prefix),
            BucketOperation::ListUploads(list) => may(Right::Write, &list.prefix),
            BucketOperation::DeleteObjects => self.rights.include(Right::Write) && self.sees(bucket),
            // The request has no other signature than that of its form, so it comes from nobody's key.
            BucketOperation::PostObject => false,
        }
    }
}
