//! Moves a catalog from SQLite to PostgreSQL.
//!
//! | if the move is interrupted | SQLite      | PostgreSQL | the next attempt           |
//! |----------------------------|-------------|------------|----------------------------|
//! | while it copies            | works       | is unused  | begins again               |
//! | while it compares          | works       | has a copy | compares, and ends the move |
//! | after its end              | is refused  | works      | says where the catalog is  |
//!
//! The copy has the same id, so the data servers take it for the same catalog.

use std::path::Path;

use lode_core::base::time::WallTime;
use lode_core::catalog::history::{EventQuery, History, Keys};
use lode_core::catalog::interface::{
    Answer, BlobAnswer, BlobRequest, BucketAnswer, BucketRequest, GarbageAnswer, GarbageRequest, ListAnswer,
    ListRequest, RecoveryRequest, Request, ServerRequest, UploadAnswer,
};
use lode_core::catalog::listing::{ListQuery, MAX_PAGE};
use lode_core::catalog::{CatalogFailure, KeyRequest, UploadQuery, UploadRequest};
use lode_core::object::Bucket;

use super::postgres::Import;
use super::sqlite::{Export, OpenError};
use super::{Catalog, PostgresCatalog};
use lode_core::catalog::query;

/// How far a move is.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
#[non_exhaustive]
pub enum MoveProgress {
    /// So many rows are copied.
    Copied(u64),
    /// So many versions are compared.
    Compared(u64),
}

/// Why a catalog was not moved. The one in SQLite stays as it was.
#[derive(Debug, thiserror::Error)]
#[non_exhaustive]
pub enum MoveError {
    #[error(transparent)]
    Open(#[from] OpenError),
    /// One of the databases has failed.
    #[error("the move has stopped ({}): run the command again", .0.clone().into_reason())]
    Failed(#[from] CatalogFailure),
    /// PostgreSQL has another catalog.
    #[error("{to} is already in use as a catalog: give a new, empty database")]
    InUse { to: String },
    /// The copy answers a request in another way.
    #[error(
        "the {what} in {to} differ from those in SQLite. If no server has used that database, run DROP SCHEMA lode CASCADE \
         there, and then this command again"
    )]
    Differs { to: String, what: &'static str },
}

/// Copies the SQLite catalog at `from` into an unused one, compares the two, and then closes the first for good. Returns the
/// number of versions. Blocks while it reads the file. Its memory does not grow with the catalog.
///
/// # Errors
/// If a server has the file open, if `to` was used, or if a database fails.
pub async fn move_to_postgres(
    from: &Path,
    to: &PostgresCatalog,
    mut progress: impl FnMut(MoveProgress),
) -> Result<u64, MoveError> {
    let both = Both { from: Export::open(from)?, to };
    let status = Request::Recovery(RecoveryRequest::Compare { catalog: None, commits: Vec::new() });
    if let Some(mut import) = Import::begin(to).await? {
        let mut copied = 0;
        let add = async |table, rows, count| {
            copied += count;
            progress(MoveProgress::Copied(copied));
            import.add(table, rows).await
        };
        both.from.rows(add).await?;
        import.commit().await?;
    } else if both.from.ask(&status)? != to.execute(status.clone()).await? {
        return Err(MoveError::InUse { to: to.place() });
    }
    both.agree("states of the catalog", status).await?;
    both.compare_the_rest().await?;
    let versions = both.compare_versions(|versions| progress(MoveProgress::Compared(versions))).await?;
    both.from.finish(&to.place())?;
    Ok(versions)
}

/// The two catalogs are compared by their answers, so that a mistake in the copying cannot repeat itself here.
struct Both<'a> {
    from: Export,
    to: &'a PostgresCatalog,
}

impl Both<'_> {
    /// The answer that both give.
    async fn agree(&self, what: &'static str, request: Request) -> Result<Answer, MoveError> {
        let answer = self.from.ask(&request)?;
        if self.to.execute(request).await? == answer {
            Ok(answer)
        } else {
            Err(MoveError::Differs { to: self.to.place(), what })
        }
    }

    async fn compare_versions(&self, mut progress: impl FnMut(u64)) -> Result<u64, MoveError> {
        let (mut after, mut versions) = (None, 0);
        while let Answer::Blob(BlobAnswer::Listed(page)) =
            self.agree("versions", Request::Blob(BlobRequest::List { on: None, after, limit: MAX_PAGE })).await?
            && let Some(last) = page.last()
        {
            after = Some(last.record.blob);
            versions += page.len() as u64;
            progress(versions);
        }
        Ok(versions)
    }

    async fn compare_the_rest(&self) -> Result<(), MoveError> {
        self.agree("access keys", Request::AccessKey(KeyRequest::Read { only: None })).await?;
        self.agree("users and policies", query::identities(None).into_parts().0).await?;
        self.agree("targets", query::outbox::targets().into_parts().0).await?;
        self.agree("records of imports", query::import_records().into_parts().0).await?;
        self.compare_histories().await?;
        self.agree("registered API servers", Request::Server(ServerRequest::Uploaders)).await?;
        self.agree("former ids", Request::Recovery(RecoveryRequest::FormerIds)).await?;
        if let Answer::Bucket(BucketAnswer::Listed(buckets)) =
            self.agree("buckets", Request::Bucket(BucketRequest::List)).await?
        {
            for (bucket, _) in buckets {
                self.compare_bucket(bucket).await?;
            }
        }
        let mut after = None;
        while let Answer::Garbage(GarbageAnswer::Listed(page)) =
            self.agree("deleted blobs", Request::Garbage(GarbageRequest::List { after, limit: MAX_PAGE })).await?
            && let Some(last) = page.last()
        {
            after = Some(last.blob);
        }
        Ok(())
    }

    async fn compare_histories(&self) -> Result<(), MoveError> {
        // These answers also have the time of each catalog.
        let (request, reader) = query::history::describe().into_parts();
        let all = reader.read(self.from.ask(&request)?)?.map(|(_, all)| all);
        if <dyn Catalog>::query(self.to, query::history::describe()).await?.map(|(_, all)| all) != all {
            return Err(MoveError::Differs { to: self.to.place(), what: "undo windows" });
        }
        for History { id, .. } in all.unwrap_or_default() {
            let mut before = None;
            loop {
                let query =
                    EventQuery { keys: Keys::Prefix(String::new()), after: WallTime::EPOCH, before, limit: MAX_PAGE };
                let (request, reader) = query::history::events(id.clone(), query).into_parts();
                let Some(last) = reader.read(self.agree("histories", request).await?)?.unwrap_or_default().pop() else {
                    break;
                };
                before = Some((last.time, last.sequence));
            }
        }
        Ok(())
    }

    async fn compare_bucket(&self, bucket: Bucket) -> Result<(), MoveError> {
        self.agree("settings of buckets", Request::Bucket(BucketRequest::Settings { bucket: bucket.clone() })).await?;
        let mut uploads = Some(UploadQuery::new(bucket.clone(), "", MAX_PAGE));
        while let Some(query) = uploads.take()
            && let Answer::Upload(UploadAnswer::Listed(page)) =
                self.agree("uploads", UploadRequest::List(query.clone()).into()).await?
        {
            uploads = query.next(&page);
        }
        let mut query = ListQuery { bucket, prefix: String::new(), delimiter: None, after: None, limit: MAX_PAGE };
        while let Answer::List(ListAnswer::TaggedObjects(Some(listed))) =
            self.agree("listings", Request::List(ListRequest::TaggedObjects(query.clone()))).await?
            && listed.page.next.is_some()
        {
            query.after = listed.page.next;
        }
        Ok(())
    }
}
