//! The released functions that return [procedures on records](crate::catalog::records). Each calls its current counterpart.

use alloc::borrow::Cow;
use alloc::collections::BTreeSet;
use core::time::Duration;

use super::{CatalogAnswer, CatalogRequest, LeaseRequest};
use crate::base::address::ServerAddress;
use crate::base::id::Incarnation;
use crate::catalog::KeyRequest;
use crate::catalog::interface::{Answer, Request, ServerRequest};
use crate::catalog::records::{self, Procedure};
use crate::catalog::stale::CatalogId;

/// Carries out [`CatalogRequest::AccessKeys`].
#[must_use]
pub fn access_keys(request: &KeyRequest) -> Procedure<'_, CatalogAnswer> {
    records::manage_access_keys(request).map(Into::into)
}

/// Carries out [`CatalogRequest::ReportSick`].
#[must_use]
pub fn report_sick(by: Incarnation, servers: &BTreeSet<ServerAddress>, ttl: Duration) -> Procedure<'_, CatalogAnswer> {
    records::exchange_sick_reports(by, servers, ttl).map(Into::into)
}

/// Carries out [`CatalogRequest::NoteReading`].
#[must_use]
pub fn note_reading(servers: &[ServerAddress]) -> Procedure<'_, CatalogAnswer> {
    records::store_reading(servers).map(Into::into)
}

/// Carries out [`CatalogRequest::Reading`].
#[must_use]
pub fn reading() -> Procedure<'static, CatalogAnswer> {
    records::read_reading().map(Into::into)
}

/// Carries out [`CatalogRequest::FormerIds`].
#[must_use]
pub fn former_ids() -> Procedure<'static, CatalogAnswer> {
    records::read_former_ids().map(Into::into)
}

/// Remembers the ID that a recovered catalog had before [`CatalogRequest::Renew`].
#[must_use]
pub fn note_former_id(id: CatalogId) -> Procedure<'static, CatalogAnswer> {
    records::add_former_id(id).map(Into::into)
}

/// Carries out any [`LeaseRequest`], including those that are not documented.
#[must_use]
pub fn leases(request: &LeaseRequest) -> Procedure<'_, CatalogAnswer> {
    let key = match request {
        LeaseRequest::Take { task, .. } | LeaseRequest::Release { task, .. } => task,
        LeaseRequest::Rebalance { .. } | LeaseRequest::PauseRebalancing(_) => records::REBALANCING,
        LeaseRequest::Internal(request) => return internal(request).map(Into::into),
    };
    let Request::Task(request) = CatalogRequest::from(request.clone()).into() else {
        unreachable!("the documented leases are those of tasks")
    };
    records::task_leases_of(key, Cow::Owned(request)).map(Into::into)
}

/// The catalog of another program supports those internal requests that need only records. The callers of all others understand
/// the answer `Done` as "not supported".
#[expect(clippy::wildcard_enum_match_arm, reason = "such a catalog supports no future request by default")]
fn internal(request: &Request) -> Procedure<'_, Answer> {
    match request {
        Request::Server(ServerRequest::AddOwners(more)) => records::add_owners(more),
        Request::Server(ServerRequest::CheckIn(request)) => records::check_in(request),
        Request::Server(ServerRequest::Board(request)) => records::use_board(request),
        Request::Server(ServerRequest::Logout(request)) => records::logouts(request),
        Request::AdminRecord(request) => records::admin_records(request),
        Request::Courier(request) => records::couriers(request),
        Request::Run(request) => records::run_leases(request),
        _ => Procedure::answering(Answer::Done),
    }
}
