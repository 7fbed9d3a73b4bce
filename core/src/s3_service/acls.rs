//! Access control lists of buckets and objects: reads and changes them, and gives new objects theirs.

use alloc::string::ToString as _;

use super::auth::Client;
use super::policy::replaced;
use super::{Context, Reply, Service, answer};
use crate::auth::access_key::Right;
use crate::catalog::query::{self, Changed};
use crate::object::{Bucket, ObjectPath};
use crate::s3::access::BucketGuard;
use crate::s3::acl::{Acl, CannedAcl, Ownership, User, unknown_user};
use crate::s3::call::{BucketSetting, SettingAction, VersionId};
use crate::s3::error::{ErrorCode, S3Error};
use crate::s3::kept;

impl Service {
    /// The access control list for a new object. `sent` is the one that the client has named.
    pub(super) async fn acl_of_new(
        &self,
        client: Client<'_>,
        path: &ObjectPath,
        sent: Option<CannedAcl>,
    ) -> Result<Option<Acl>, S3Error> {
        let settings = self.settings(&path.bucket).await?;
        // An object that a client writes with its own permissions belongs to the bucket's owner. Otherwise the writer may own it.
        let has_write_permission = match client.grants().map_or(client.access(), |grants| grants.access.as_ref()) {
            Some(access) => access.may(Right::Write, &path.bucket, path.key.as_str()),
            // An ACL names keys, so what a user stores belongs to the owner of the bucket.
            None => client.grants().is_some(),
        };
        settings.guard().acl_of_new(sent, client.signer().as_ref(), has_write_permission)
    }

    /// Reads or changes the list of a bucket.
    pub(super) async fn bucket_acl(
        &self,
        cx: &mut Context<'_>,
        bucket: &Bucket,
        action: SettingAction,
    ) -> Result<Reply, S3Error> {
        let guard = BucketGuard::from_settings(&self.current_settings(bucket).await?);
        // This is the default, for which nothing is stored.
        let private = Acl::private(User::BucketOwner);
        if action == SettingAction::Get {
            return Ok(answer::xml(guard.acl().unwrap_or(&private).to_xml(&self.owner)));
        }
        if let Some(new) = self.new_acl(cx, &guard, User::BucketOwner, action).await? {
            let kept = (new != private).then(|| new.to_string());
            self.set_setting(bucket, BucketSetting::Acl, kept.as_deref()).await?;
        }
        Ok(answer::empty(200))
    }

    /// Reads or changes the list of an object.
    pub(super) async fn object_acl(
        &self,
        cx: &mut Context<'_>,
        path: &ObjectPath,
        version: Option<&VersionId>,
        action: SettingAction,
    ) -> Result<Reply, S3Error> {
        let guard = BucketGuard::from_settings(&self.current_settings(&path.bucket).await?);
        let (head, id) = self.look_at_version(path, version).await?;
        // The object may have been replaced since the request was authorized, and the new version may have another owner.
        cx.permit.check(head.version)?;
        let private = Acl::private(User::BucketOwner);
        // While a bucket uses no ACLs, its owner owns all objects.
        let current = guard.acl().map_or_else(|| private.clone(), |_| kept::acl(head.metadata.properties()));
        if action == SettingAction::Get {
            return Ok(answer::with_version(answer::xml(current.to_xml(&self.owner)), id.as_ref()));
        }
        let Some(new) = self.new_acl(cx, &guard, current.owner, action).await? else {
            return Ok(answer::with_version(answer::empty(200), id.as_ref()));
        };
        let value = (new != private).then(|| new.to_string());
        match self.query(query::change_property(path.clone(), head.version, kept::ACL, value)).await? {
            Changed::Done => Ok(answer::with_version(answer::empty(200), id.as_ref())),
            Changed::TooLong => {
                let message = "The ACL and the other metadata of the object exceed the size limit.";
                Err(S3Error::new(ErrorCode::MalformedACLError).with_message(message))
            }
            Changed::Gone => Err(replaced(ErrorCode::NoSuchVersion.into())),
        }
    }

    /// Reads and validates the ACL that a client sends in a header or in the body. Returns `None` if the bucket has ACLs disabled
    /// and the client's ACL would change nothing.
    async fn new_acl(
        &self,
        cx: &mut Context<'_>,
        guard: &BucketGuard,
        owner: User,
        action: SettingAction,
    ) -> Result<Option<Acl>, S3Error> {
        let new = match action {
            SettingAction::PutAcl(name) => Acl::canned(name, owner.clone()),
            SettingAction::Get | SettingAction::Put | SettingAction::Delete => {
                Acl::read(&cx.document().await?, owner.clone(), &self.owner)?
            }
        };
        if guard.acl().is_none() {
            let name = match action {
                SettingAction::PutAcl(name) => name,
                SettingAction::Get | SettingAction::Put | SettingAction::Delete
                    if new == Acl::private(owner.clone()) =>
                {
                    // After each copy, s3cmd sends the list of the source.
                    CannedAcl::Private
                }
                // Any other document is refused like a public canned ACL.
                SettingAction::Get | SettingAction::Put | SettingAction::Delete => CannedAcl::PublicRead,
            };
            return Ownership::check_without_acls(Some(name)).map(|()| None);
        }
        guard.check_acl(&new)?;
        for key in new.keys() {
            self.find_key(key.as_str()).await.map_err(|error| {
                let is_unknown = error.code() == ErrorCode::InvalidAccessKeyId;
                if is_unknown { unknown_user(key.as_str()) } else { error }
            })?;
        }
        Ok(Some(new))
    }
}
