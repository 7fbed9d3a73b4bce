//! Keeps the access keys and users in the change log readable with the secret of this server.
//!
//! While the root secret is being changed, servers with the old and the new secret both write to the log, and none of them can
//! tell which secret will stay. So each stores its own encryption of all entries with secrets: when it starts, and whenever a
//! server with another secret has written such entries. A recovery uses whichever version it can decrypt.

use alloc::string::{String, ToString as _};

use super::{PAGE, all_subjects};
use crate::catalog::changes::{self, Entry, Subject};
use crate::catalog::stale::CatalogId;
use crate::catalog::{self, VersionRecord, query};
use crate::object::{Metadata, Version};
use crate::s3::error::S3Error;
use crate::s3_service::{Service, State};

/// The metadata entry of a batch with secrets that holds its writer's [proof](crate::s3_service::Host::secret_proof).
const SECRET_PROOF: &str = "secret-proof";

/// What a server knows about the encryption of the log.
#[derive(Default)]
pub(in crate::s3_service) struct Reencryption {
    /// Up to here, this server can decrypt all that a recovery needs.
    readable_until: Option<Position>,
    /// Whether a later batch is known to need another secret.
    needs_other_secret: bool,
}

/// The end of the log at some moment.
#[derive(Clone, Copy, PartialEq, Eq)]
struct Position {
    /// A recovery changes this id, and may number the batches anew.
    catalog: Option<CatalogId>,
    last_batch: Option<Version>,
}

impl State {
    /// Whether the change log has entries that are encrypted only with the secret of another server.
    #[must_use]
    pub const fn log_needs_other_secret(&self) -> bool {
        self.reencryption.needs_other_secret
    }
}

impl Service {
    /// Makes sure that the secret of this server decrypts all access keys and users in the change log. A driver whose secret can
    /// change calls this every few seconds, from one task. `catalog` is the catalog's id, if that is known.
    ///
    /// # Errors
    /// If the catalog fails, or if no object can be stored.
    pub async fn reencrypt_changes(&self, catalog: Option<CatalogId>) -> Result<(), S3Error> {
        // This is read first, so that the next call looks at the batches that are written during this one.
        let latest = self.query_directly(query::versions(changes::path(), None, 1)).await?;
        let end = Position { catalog, last_batch: latest.first().map(|batch| batch.version) };
        match self.host.state(|state| state.reencryption.readable_until) {
            Some(known) if known == end => {}
            Some(known) if known.catalog == catalog && known.last_batch < end.last_batch => {
                if self.has_foreign_batch_after(known.last_batch).await? {
                    self.host.state(|state| state.reencryption.needs_other_secret = true);
                    self.store_all_secrets().await?;
                }
            }
            // The batches of earlier releases have no proof, so looking at the existing ones would not be enough.
            Some(_) | None => self.store_all_secrets().await?,
        }
        self.host.state(|state| {
            state.reencryption = Reencryption { readable_until: Some(end), needs_other_secret: false };
        });
        Ok(())
    }

    /// The metadata of the batches that hold these entries.
    pub(super) async fn metadata_for(&self, entries: &[Entry]) -> Metadata {
        let mut metadata = Metadata::default();
        if entries.iter().any(|entry| entry.fact.has_secret())
            && let Some(proof) = self.host.secret_proof().await
        {
            let inserted = metadata.insert(SECRET_PROOF, &proof);
            assert!(inserted.is_ok(), "a proof is valid metadata");
        }
        metadata
    }

    /// Whether a batch after the version `known` was written by a server with another secret.
    async fn has_foreign_batch_after(&self, known: Option<Version>) -> Result<bool, S3Error> {
        let mut before = None;
        loop {
            let mut batches = self.batches_before(before).await?;
            batches.retain(|batch| Some(batch.version) > known);
            for batch in &batches {
                if let Some(proof) = secret_proof_of(batch)
                    && !self.host.shares_secret(proof).await
                {
                    return Ok(true);
                }
            }
            let Some(oldest) = batches.get(PAGE - 1) else { return Ok(false) };
            before = Some(oldest.version);
        }
    }

    async fn store_all_secrets(&self) -> Result<(), S3Error> {
        let mut after = None;
        loop {
            let mut page = self.query_directly(all_subjects(after)).await?;
            after = page.changes.get(PAGE - 1).map(|last| last.subject.clone());
            page.changes.retain(|change| matches!(change.subject, Subject::Key(_) | Subject::Identity(_)));
            let mut entries = self.read_entries(&page).await?;
            entries.retain(|entry| entry.fact.has_secret());
            // These batches only repeat others, so they get no proof. Otherwise two servers would answer each other forever.
            self.store_batches(entries, Metadata::default()).await?;
            if after.as_ref().is_none_or(comes_after_all_secrets) {
                return Ok(());
            }
        }
    }
}

/// Subjects are listed in the order of their texts. Those of access keys may be followed by millions about objects.
fn comes_after_all_secrets(subject: &Subject) -> bool {
    !matches!(subject, Subject::Key(_)) && subject.to_string().as_str() > "key "
}

fn secret_proof_of(batch: &VersionRecord) -> Option<String> {
    let catalog::State::Object(stored) = &batch.state else { return None };
    let (_, proof) = stored.metadata.iter().find(|(name, _)| *name == SECRET_PROOF)?;
    Some(proof.to_string())
}
