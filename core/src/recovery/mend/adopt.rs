//! Hands the subjects of the change log to the recovered catalog.
//!
//! A checkpoint replaces the log with entries for the subjects that the catalog knows. So the catalog must *adopt* each subject
//! that still matters, with its revision. Otherwise the next recovery would not learn of it.
//!
//! A *subject* is what an entry of the log is about, such as a bucket or a version. Its *revision* is the time of its last
//! change, in milliseconds. Of several entries about one subject, the one with the highest revision counts.

use alloc::vec::Vec;

use crate::catalog::changes::{Change, MIGRATED, Subject};
use crate::catalog::interface::{ChangeLogRequest, Request};
use crate::recovery::{Io, PAGE, RecoveryError};

/// The revision that an adopted subject gets.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) enum Revision {
    AsLogged,
    /// One higher, so that the catalog's own state replaces the entry in the log.
    AboveLog,
}

impl Io<'_> {
    pub(super) async fn adopt(self, mut changes: Vec<Change>, revision: Revision) -> Result<(), RecoveryError> {
        if revision == Revision::AboveLog {
            for change in &mut changes {
                change.revision += 1;
            }
        }
        for page in changes.chunks(PAGE) {
            self.execute(Request::ChangeLog(ChangeLogRequest::Adopt(page.to_vec()))).await?;
        }
        Ok(())
    }

    /// Adopts all subjects in one section of the [sort file](crate::recovery::sort_file).
    pub(super) async fn adopt_section(self, section: &str, revision: Revision) -> Result<(), RecoveryError> {
        let mut subjects = self.groups(section);
        while let entries @ [_, ..] = &*subjects.next_latest_entries()? {
            self.adopt(entries.iter().map(|entry| entry.change.clone()).collect(), revision).await?;
        }
        Ok(())
    }

    /// Most adopted subjects are not marked for the next batch of the log, so a checkpoint must store them.
    pub(super) async fn ask_for_checkpoint(self) -> Result<(), RecoveryError> {
        // `Subject::All` stands for the request for a checkpoint.
        self.adopt(alloc::vec![Change { subject: Subject::All, revision: MIGRATED }], Revision::AsLogged).await
    }
}
