//! Answers `GET /objects/`.

use lode_core::api_server::messages::ApiOperation;
use lode_core::api_server::messages::versions::VersionOperation;
use lode_core::catalog::interface::{Answer, ListAnswer, ListRequest, Request, VersionAnswer, VersionRequest};
use lode_core::catalog::listing::ListQuery;
use lode_core::routes::listing::keys_to_read;

use super::node::Node;
use super::replies::{page_of_objects, reply_of, reply_of_catalog};
use super::versions::ask;
use crate::node::engine::Engine;
use crate::node::reply::Reply;

/// What to list, if this operation is a listing of objects.
pub(super) fn query_of(operation: &ApiOperation) -> Option<ListQuery> {
    let ApiOperation::Version(VersionOperation::AskCatalog(request)) = operation else { return None };
    let Request::List(ListRequest::TaggedObjects(query)) = Request::from(request.clone()) else { return None };
    Some(query)
}

pub(super) async fn answer(engine: &Engine<Node>, query: ListQuery) -> Reply {
    let bucket = query.bucket.clone();
    let list = VersionOperation::ask_catalog(Request::List(ListRequest::TaggedObjects(query)));
    let page = match ask(engine, list).await.into_catalog_answer() {
        Ok(Answer::List(ListAnswer::TaggedObjects(Some(page)))) => page,
        Ok(other) => return reply_of_catalog(other),
        Err(response) => return reply_of(*response),
    };
    let keys = keys_to_read(&page);
    if keys.is_empty() {
        return page_of_objects(page, Vec::new());
    }
    let read = VersionOperation::ask_catalog(Request::Version(VersionRequest::ReadMany { bucket, keys }));
    match ask(engine, read).await.into_catalog_answer() {
        Ok(Answer::Version(VersionAnswer::FoundMany(current))) => page_of_objects(page, current),
        Ok(other) => reply_of_catalog(other),
        Err(response) => reply_of(*response),
    }
}
