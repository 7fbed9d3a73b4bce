//! Reads and changes [admin records](crate::catalog::admin_record), without trusting a stale catalog.

use alloc::boxed::Box;
use alloc::format;
use alloc::vec::Vec;

use super::Service;
use crate::catalog::admin_record::{AdminRecord, RecordName};
use crate::catalog::query::{self, Query};
use crate::s3::error::{ErrorCode, S3Error};

/// How often a change is tried while other requests change the same record. One of them succeeds in each round.
const ATTEMPTS: usize = 100;

/// A query that is answered by the names and values of the records that were found.
type RecordQuery<N, T> = Query<Vec<(N, T)>>;

/// A record before and after a change. `None` stands for no record.
pub(super) struct RecordChange<T> {
    pub(super) old: Option<T>,
    pub(super) new: Option<T>,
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
    pub(super) async fn admin_record(&self, name: &RecordName) -> Result<Option<AdminRecord>, S3Error> {
        self.read_current_record(name, query::admin_record).await
    }

    /// Reads one record with the query that `read` makes for its name.
    pub(super) async fn read_current_record<N, T>(
        &self,
        name: &N,
        read: fn(&N) -> RecordQuery<N, T>,
    ) -> Result<Option<T>, S3Error> {
        let mut found = self.query(read(name)).await?;
        // A stale catalog may have a record that was revoked since, so it is read again once the catalog is confirmed.
        if !found.is_empty() && !self.host.relies_on_catalog() {
            self.rely_on_catalog().await?;
            found = self.query(read(name)).await?;
        }
        Ok(found.pop().map(|(_, record)| record))
    }

    /// Replaces a record by what `edit` makes of it, and waits for the change log.
    pub(super) async fn change_admin_record<E: From<S3Error>>(
        &self,
        name: &RecordName,
        edit: impl Fn(Option<&AdminRecord>) -> Result<Option<AdminRecord>, E>,
    ) -> Result<RecordChange<AdminRecord>, E> {
        // The change log stores whole records, so changing a stale record would bring back all that was revoked in it since.
        self.rely_on_catalog().await?;
        for _ in 0..ATTEMPTS {
            let old = self.admin_record(name).await?;
            let new = edit(old.as_ref())?;
            if new == old {
                // An earlier attempt of this client may have made the change, and failed to log it.
                self.log_for_client().await.map_err(S3Error::from)?;
                return Ok(RecordChange { old, new });
            }
            if old.is_none() && matches!(new, Some(AdminRecord::Replication(_))) {
                // A store with a replication rule is no longer new.
                Box::pin(self.settle_auto_encryption()).await?;
            }
            let new = new.map(|new| new.updated_at(self.host.time_of_day()));
            // The swap takes effect only if the record is still `old`. `in_steps` leaves waiting for the change log to the code
            // below.
            let swapped = self.in_steps().query(query::swap_admin_record(name.clone(), old.clone(), new.clone())).await;
            // The cache is cleared even after a failure, because the record may have changed nevertheless.
            self.forget_members();
            if swapped? {
                self.log_for_client().await.map_err(S3Error::from)?;
                return Ok(RecordChange { old, new });
            }
        }
        Err(S3Error::new(ErrorCode::SlowDown)
            .with_message(format!("Too many requests change the {name} at the same time."))
            .into())
    }
}
