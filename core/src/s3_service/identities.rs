//! Reads and changes the records of users, groups, policies and service accounts in the catalog.

use alloc::boxed::Box;
use alloc::format;
use alloc::string::String;
use alloc::vec::Vec;

use base64::Engine as _;
use base64::engine::general_purpose::URL_SAFE_NO_PAD;

use super::{Service, answer};
use crate::auth::access_key::{KeyId, SecretKey};
use crate::auth::identity::{Identity, Name, NamedPolicy};
use crate::base::time::WallTime;
use crate::catalog::query;
use crate::s3::access::BUILT_IN;
use crate::s3::error::{ErrorCode, S3Error};

/// How often a change is tried while other requests change the same record. One of them succeeds in each round.
const ATTEMPTS: usize = 100;

/// The built-in policy with this name. A stored policy with the same name takes precedence.
pub(super) fn built_in(name: &Name) -> Option<Identity> {
    let Name::Policy(name) = name else { return None };
    let (_, text) = BUILT_IN.into_iter().find(|(own, _)| *own == name.as_str())?;
    Some(Identity::Policy(NamedPolicy { text: text.into(), created: WallTime::EPOCH, updated: WallTime::EPOCH }))
}

impl Service {
    /// Fails unless the catalog is known to be current. A stale catalog may contain permissions that were revoked since.
    pub(super) async fn rely_on_catalog(&self) -> Result<(), S3Error> {
        if self.host.relies_on_catalog() {
            return Ok(());
        }
        Box::pin(self.confirm_catalog()).await.map_err(|refusal| S3Error::from(&refusal))
    }

    /// The stored record with this name, as the catalog has it now.
    pub(super) async fn identity(&self, name: &Name) -> Result<Option<Identity>, S3Error> {
        let mut found = self.query(query::identities(Some(name))).await?;
        // A stale catalog may have a record that was revoked since, so it is read again once the catalog is confirmed.
        if !found.is_empty() && !self.host.relies_on_catalog() {
            self.rely_on_catalog().await?;
            found = self.query(query::identities(Some(name))).await?;
        }
        Ok(found.pop().map(|(_, identity)| identity))
    }

    /// All stored records, ordered by name.
    pub(super) async fn identities(&self) -> Result<Vec<(Name, Identity)>, S3Error> {
        self.rely_on_catalog().await?;
        let mut all = self.query(query::identities(None)).await?;
        all.sort_by(|(one, _), (other, _)| one.cmp(other));
        Ok(all)
    }

    /// Replaces a record by what `edit` makes of it, and waits for the change log. Returns the record from before and the new one.
    pub(super) async fn change_identity<E: From<S3Error>>(
        &self,
        name: &Name,
        edit: impl Fn(Option<&Identity>) -> Result<Option<Identity>, E>,
    ) -> Result<(Option<Identity>, Option<Identity>), E> {
        // The change log stores whole records, so changing a stale record would bring back all that was revoked in it since.
        self.rely_on_catalog().await?;
        for _ in 0..ATTEMPTS {
            let old = self.identity(name).await?;
            let new = edit(old.as_ref())?;
            if new == old {
                // An earlier attempt of this client may have made the change, and failed to log it.
                self.log_for_client().await.map_err(S3Error::from)?;
                return Ok((old, new));
            }
            let new = new.map(|new| new.updated_at(self.host.time_of_day()));
            let swapped = self.in_steps().query(query::swap_identity(name.clone(), old.clone(), new.clone())).await;
            // The cache is cleared even after a failure, because the record may have changed nevertheless.
            self.forget_members();
            if swapped? {
                self.log_for_client().await.map_err(S3Error::from)?;
                return Ok((old, new));
            }
        }
        Err(S3Error::new(ErrorCode::SlowDown)
            .with_message(format!("Too many requests change the {name} at the same time."))
            .into())
    }

    /// 40 random characters.
    pub(super) fn random_secret(&self) -> Result<SecretKey, S3Error> {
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
