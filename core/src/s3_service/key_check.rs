//! Finds out whether this server has the encryption keys that the store needs, for the health status.
//!
//! Each object records a check value of its key, and nothing else records which keys are in use. So a server reads all versions
//! and uploads once. It stays at the first page that needs a missing key, and reads that again until the objects are gone.
//!
//! It begins again after a recovery of the catalog, and when a request has failed for want of a key, because another server may
//! have used a different one in the meantime.

use alloc::vec::Vec;
use core::time::Duration;

use super::{Event, Service, State};
use crate::catalog::{HeldBlob, UploadQuery, query};
use crate::object::BlobId;
use crate::s3::encryption::kept::encryption_of_upload;
use crate::s3::encryption::{Encryption, KeyCheck, MissingKey, lacks_key};
use crate::s3::error::S3Error;

const PAGE: usize = 1000;

/// This leaves most of the catalog's time to clients.
const PAGE_PAUSE: Duration = Duration::from_millis(20);

/// The pause before a page is read again, and between two looks at whether a new check is due.
const RETRY_PAUSE: Duration = Duration::from_secs(1);

#[derive(Default)]
pub(super) struct KeyWatch {
    check: KeyCheck,
    /// Whether a request has failed for want of a key since the latest check began.
    is_due: bool,
}

/// The page that a check reads next.
enum Place {
    Versions {
        after: Option<BlobId>,
    },
    /// The last of these, which has one query for each bucket that is left.
    Uploads(Vec<UploadQuery>),
    Setting,
}

enum Step {
    Missing(MissingKey),
    /// `is_long` says that the page was full.
    Next {
        place: Place,
        is_long: bool,
    },
    Done,
}

impl State {
    /// Whether the server has the encryption keys that the store needs.
    #[must_use]
    pub const fn key_check(&self) -> &KeyCheck {
        &self.key_watch.check
    }
}

impl Service {
    /// Keeps [`State::key_check`] up to date. Never returns.
    pub async fn watch_encryption_keys(&self) {
        loop {
            self.host.state(|state| state.key_watch.is_due = false);
            self.check_keys().await;
            let mut was_in_doubt = false;
            while !self.host.state(|state| state.key_watch.is_due) {
                let is_reliable = self.host.relies_on_catalog();
                if was_in_doubt && is_reliable {
                    break;
                }
                was_in_doubt = !is_reliable;
                self.host.sleep(RETRY_PAUSE).await;
            }
        }
    }

    /// A request has failed with this error, for want of an encryption key.
    pub(super) fn report_missing_key(&self, error: &S3Error) {
        self.host.state(|state| state.key_watch.is_due = true);
        self.host.report(Event::MissingKey(error));
    }

    async fn check_keys(&self) {
        let mut place = Place::Versions { after: None };
        loop {
            match self.check_page(&place).await {
                Ok(Step::Done) => return self.note_key_check(KeyCheck::Passed),
                Ok(Step::Next { place: next, is_long }) => {
                    place = next;
                    if is_long {
                        self.note_long_key_check();
                        self.host.sleep(PAGE_PAUSE).await;
                    }
                }
                Ok(Step::Missing(missing)) => {
                    self.note_key_check(KeyCheck::Failed(missing));
                    self.host.sleep(RETRY_PAUSE).await;
                }
                // The status has its own finding for a catalog that does not answer.
                Err(_) => self.host.sleep(RETRY_PAUSE).await,
            }
        }
    }

    fn note_key_check(&self, check: KeyCheck) {
        self.host.state(|state| state.key_watch.check = check);
    }

    /// A failure stays until the check has ended, because more objects probably need the same key.
    fn note_long_key_check(&self) {
        self.host.state(|state| {
            if state.key_watch.check == KeyCheck::Passed {
                state.key_watch.check = KeyCheck::Running;
            }
        });
    }

    async fn check_page(&self, place: &Place) -> Result<Step, S3Error> {
        match place {
            Place::Versions { after } => self.check_versions(*after).await,
            Place::Uploads(queries) => self.check_uploads(queries.clone()).await,
            Place::Setting if self.config.operator_keys.is_none() && self.encrypts_all().await? => {
                Ok(Step::Missing(MissingKey::ForNewObjects))
            }
            Place::Setting => Ok(Step::Done),
        }
    }

    async fn check_versions(&self, after: Option<BlobId>) -> Result<Step, S3Error> {
        let page = self.query_directly(query::blobs(None, after, PAGE)).await?;
        if let Some(held) = page.iter().find(|held| self.lacks_key_of(held)) {
            return Ok(Step::Missing(MissingKey::ForObject(held.path.bucket.clone())));
        }
        if let Some(last) = page.last() {
            let place = Place::Versions { after: Some(last.record.blob) };
            return Ok(Step::Next { place, is_long: page.len() >= PAGE });
        }
        let buckets = self.query_directly(query::buckets()).await?;
        let of_clients = buckets.into_iter().map(|(bucket, _)| bucket).filter(|bucket| !bucket.is_hidden());
        let queries = of_clients.map(|bucket| UploadQuery::new(bucket, "", PAGE)).collect();
        Ok(Step::Next { place: Place::Uploads(queries), is_long: false })
    }

    fn lacks_key_of(&self, held: &HeldBlob) -> bool {
        // A GET of an empty object needs no encryption key.
        let stored = held.record.stored().filter(|stored| stored.size_bytes > 0);
        stored.is_some_and(|stored| {
            lacks_key(self.config.operator_keys.as_deref(), &Encryption::from_properties(stored.metadata.properties()))
        })
    }

    async fn check_uploads(&self, mut queries: Vec<UploadQuery>) -> Result<Step, S3Error> {
        let Some(next) = queries.pop() else { return Ok(Step::Next { place: Place::Setting, is_long: false }) };
        let page = self.query_directly(query::uploads(next.clone())).await?;
        let keys = self.config.operator_keys.as_deref();
        let lacking = page.iter().find(|upload| lacks_key(keys, &encryption_of_upload(upload.metadata.properties())));
        if let Some(upload) = lacking {
            return Ok(Step::Missing(MissingKey::ForUpload(upload.path.bucket.clone())));
        }
        queries.extend(next.next(&page));
        Ok(Step::Next { place: Place::Uploads(queries), is_long: page.len() >= PAGE })
    }
}
