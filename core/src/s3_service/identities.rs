//! Reads and changes the records of users, groups, policies and service accounts in the catalog.

use alloc::format;
use alloc::string::String;
use alloc::vec::Vec;

use base64::Engine as _;
use base64::engine::general_purpose::URL_SAFE_NO_PAD;

use super::admin_records::RecordChange;
use super::{Service, answer};
use crate::auth::access_key::{KeyId, SecretKey};
use crate::auth::identity::{Identity, Name, NamedPolicy};
use crate::base::time::WallTime;
use crate::catalog::admin_record::{AdminRecord, RecordName};
use crate::catalog::query;
use crate::s3::access::BUILT_IN;
use crate::s3::error::S3Error;

/// The built-in policy with this name. A stored policy with the same name takes precedence.
pub(super) fn built_in(name: &Name) -> Option<Identity> {
    let Name::Policy(name) = name else { return None };
    let (_, text) = BUILT_IN.into_iter().find(|(own, _)| *own == name.as_str())?;
    Some(Identity::Policy(NamedPolicy { text: text.into(), created: WallTime::EPOCH, updated: WallTime::EPOCH }))
}

impl Service {
    /// The stored identity with this name, as the catalog has it now.
    pub(super) async fn identity(&self, name: &Name) -> Result<Option<Identity>, S3Error> {
        self.read_current_record(name, |name| query::identities(Some(name))).await
    }

    /// All stored identities, ordered by name.
    pub(super) async fn identities(&self) -> Result<Vec<(Name, Identity)>, S3Error> {
        self.rely_on_catalog().await?;
        let mut all = self.query(query::identities(None)).await?;
        all.sort_by(|(one, _), (other, _)| one.cmp(other));
        Ok(all)
    }

    /// Replaces an identity by what `edit` makes of it, and waits for the change log.
    pub(super) async fn change_identity<E: From<S3Error>>(
        &self,
        name: &Name,
        edit: impl Fn(Option<&Identity>) -> Result<Option<Identity>, E>,
    ) -> Result<RecordChange<Identity>, E> {
        let name = RecordName::Identity(name.clone());
        let edit_record = move |old: Option<&AdminRecord>| {
            let new = edit(old.and_then(AdminRecord::as_identity))?;
            Ok::<_, E>(new.map(AdminRecord::Identity))
        };
        let RecordChange { old, new } = self.change_admin_record(&name, edit_record).await?;
        Ok(RecordChange {
            old: old.and_then(AdminRecord::into_identity),
            new: new.and_then(AdminRecord::into_identity),
        })
    }

    /// 40 random characters.
    pub(super) fn random_secret(&self) -> Result<SecretKey, S3Error> {
        // `salt` is the host's source of cryptographically secure random bytes.
        let (first_half, second_half) = self.host.salt().zip(self.host.salt()).ok_or_else(answer::unexpected)?;
        // Commands would take a secret that begins with a dash for an option.
        let text = URL_SAFE_NO_PAD.encode([first_half, second_half].concat()).replace('-', "x");
        Ok(SecretKey::new(text.chars().take(40).collect()))
    }

    /// `LODE` and 16 random letters and digits.
    pub(super) fn random_id(&self) -> Result<KeyId, S3Error> {
        const LETTERS: &[u8; 32] = b"ABCDEFGHIJKLMNOPQRSTUVWXYZ234567";
        let bytes = self.host.salt().ok_or_else(answer::unexpected)?;
        let letters: String = bytes.into_iter().map(|byte| char::from(LETTERS[usize::from(byte % 32)])).collect();
        format!("LODE{letters}").parse().map_err(|_| answer::unexpected())
    }
}
