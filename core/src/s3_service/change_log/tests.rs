//! The log while the catalog fails over to a standby, and after its clock was set back.

use alloc::boxed::Box;
use alloc::format;
use alloc::string::String;
use alloc::sync::Arc;
use alloc::vec::Vec;
use core::future::{pending, ready};
use core::time::Duration;
use std::sync::Mutex;

use futures_util::FutureExt as _;

use super::UnknownOutcome;
use crate::api_server::messages::ApiResponse;
use crate::api_server::messages::versions::{NewVersion, VersionOperation, VersionResponse};
use crate::auth::access_key::AccessKey;
use crate::base::checksum::Checksum;
use crate::base::time::{Instant, WallTime};
use crate::catalog::changes::{self, Change};
use crate::catalog::interface::{Answer, BucketRequest, ChangeLogRequest, RecoveryRequest, Request};
use crate::catalog::lock::BucketLock;
use crate::catalog::model::Catalog;
use crate::catalog::{self, CatalogAnswer, CatalogFailure, CatalogRequest, HeldBlob, VersionRecord};
use crate::http::refusal::Refusal;
use crate::object::{BlobId, Bucket, Metadata, Retention, Version};
use crate::s3::checksum::{ChecksumAlgorithm, S3Checksum};
use crate::s3::encryption::Salt;
use crate::s3_service::{BoxFuture, Event, Host, Sealing, Service, Settings, Source, State, Stored};

#[derive(Default)]
struct Catalogs {
    primary: Catalog,
    /// It takes over when a setting is about to be stored.
    standby: Option<Catalog>,
    generation: u64,
}

/// A server whose data servers accept every batch of the log.
#[derive(Default)]
struct Server {
    catalogs: Mutex<Catalogs>,
    state: Mutex<State>,
}

impl Server {
    fn execute(&self, request: CatalogRequest) -> CatalogAnswer {
        let request = Request::from(request);
        let mut catalogs = self.catalogs.lock().unwrap();
        if matches!(request.without_cause(), Request::Bucket(BucketRequest::SetSetting { .. }))
            && let Some(standby) = catalogs.standby.take()
        {
            catalogs.primary = standby;
            catalogs.generation += 1;
        }
        catalogs.primary.execute(self.time_of_day(), &request).into()
    }
}

impl Host for Server {
    fn ask(&self, operation: VersionOperation) -> BoxFuture<'_, ApiResponse> {
        let VersionOperation::AskCatalog(request) = operation else { panic!("{operation:?}") };
        Box::pin(ready(ApiResponse::Version(VersionResponse::Catalog(self.execute(request)))))
    }

    fn ask_catalog(&self, request: CatalogRequest) -> BoxFuture<'_, Result<CatalogAnswer, CatalogFailure>> {
        Box::pin(ready(Ok(self.execute(request))))
    }

    fn catalog_generation(&self) -> u64 {
        self.catalogs.lock().unwrap().generation
    }

    fn store(
        &self,
        _: NewVersion,
        _: Vec<Source>,
        _: Vec<ChecksumAlgorithm>,
        _: Option<Sealing>,
    ) -> BoxFuture<'_, Stored> {
        let written =
            VersionResponse::Written { version: Version::FIRST, size_bytes: 0, checksum: self.blob_checksum(&[]) };
        Box::pin(ready(Stored { response: ApiResponse::Version(written), sums: None, refused: None }))
    }

    fn read(&self, _: Source) -> BoxFuture<'_, Result<Vec<u8>, Refusal>> {
        Box::pin(pending())
    }

    fn checksum(&self, _: Vec<Source>, _: ChecksumAlgorithm) -> BoxFuture<'_, Result<S3Checksum, Refusal>> {
        Box::pin(pending())
    }

    fn seal(&self, _: AccessKey) -> BoxFuture<'_, Option<String>> {
        Box::pin(ready(None))
    }

    fn blob_checksum(&self, _: &[u8]) -> Checksum {
        Checksum::new([1; 32])
    }

    fn now(&self) -> Instant {
        Instant::from_nanos(0)
    }

    fn time_of_day(&self) -> WallTime {
        WallTime::from_millis(1000)
    }

    fn random(&self) -> u64 {
        7
    }

    fn salt(&self) -> Option<Salt> {
        None
    }

    fn sleep(&self, _: Duration) -> BoxFuture<'_, ()> {
        Box::pin(pending())
    }

    fn yield_now(&self) -> BoxFuture<'_, ()> {
        Box::pin(ready(()))
    }

    fn with_state(&self, work: &mut dyn FnMut(&mut State)) {
        work(&mut self.state.lock().unwrap());
    }

    fn report(&self, _: Event<'_>) {}
}

#[test]
fn a_change_is_not_acknowledged_if_the_catalog_may_have_lost_its_first_step() {
    for fails_over in [false, true] {
        let server = Arc::new(Server::default());
        let bucket: Bucket = "photos".parse().unwrap();
        for bucket in [bucket.clone(), changes::path().bucket] {
            let create = BucketRequest::CreateOrUpdate { bucket, retention: Retention::Unlimited };
            server.execute(Request::Bucket(create).into());
        }
        if fails_over {
            let mut catalogs = server.catalogs.lock().unwrap();
            catalogs.standby = Some(catalogs.primary.clone());
        }
        // This enables the versioning, and then stores the setting.
        let service = Service::new(server, Settings::default());
        let outcome = service.configure_locks(&bucket, BucketLock::default()).now_or_never().unwrap();
        let expected = if fails_over { Err(UnknownOutcome::InPart.into()) } else { Ok(()) };
        assert_eq!(outcome, expected);
    }
}

#[test]
fn a_period_that_ends_in_the_future_is_forgotten_at_the_next_check() {
    let server = Arc::new(Server::default());
    let ahead = server.time_of_day() + Duration::from_secs(3600);
    let execute = |request: Request| server.catalogs.lock().unwrap().primary.execute(ahead, &request);
    let period = Change { subject: "limit photos 1 2 0 changed".parse().unwrap(), revision: ahead.as_millis() };
    execute(Request::ChangeLog(ChangeLogRequest::Adopt(alloc::vec![period.clone()])));
    // These sort before the period, and fill more than a page.
    let deleted_bucket = |number| Change { subject: format!("deletion bucket-{number}").parse().unwrap(), revision: 5 };
    execute(Request::ChangeLog(ChangeLogRequest::Adopt((0..=super::PAGE).map(deleted_bucket).collect())));
    execute(Request::Bucket(BucketRequest::Create { bucket: changes::path().bucket }));
    let state = catalog::State::Object(catalog::Stored::of_blob(1, Checksum::new([1; 32]), None, Metadata::default()));
    let record = VersionRecord { version: Version::FIRST, blob: BlobId::from_bytes([7; 16]), state, written: ahead };
    let batch = HeldBlob { path: changes::path(), record, holders: Vec::new(), retired: Vec::new() };
    execute(Request::Recovery(RecoveryRequest::RestoreVersions { versions: alloc::vec![batch] }));

    // The checkpoint then waits before it removes the earlier batches.
    let _waits = Service::new(server.clone(), Settings::default()).compact_changes().now_or_never();
    let list = ChangeLogRequest::List { only_marked: false, after: None, limit: 2 * super::PAGE };
    let Answer::ChangeLog(page) = execute(Request::ChangeLog(list)) else { panic!("it lists changes") };
    assert!(!page.changes.contains(&period));
}
