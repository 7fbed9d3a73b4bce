//! Limits what a data server without a cluster key does for its clients.

use http_types::{Method, StatusCode};
use lode_core::catalog::stale::CatalogId;
use lode_core::cluster::wire::Openness;
use lode_core::object::BlobId;
use lode_core::routes::Resource;

use super::auth::Auth;
use super::batches::Batch;
use crate::http::server::Exchange;
use crate::node::reply::Reply;
use crate::node::request;

/// Whom a data server is meant for.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Audience {
    /// Any API server that can reach it, and that has the cluster key if one is required.
    Cluster,
    /// Only API servers without a catalog.
    WithoutCatalogs,
    /// Only programs on this machine.
    Local,
}

impl Audience {
    /// What the server's heartbeats say about clients without the cluster key.
    pub(super) fn openness(self, auth: Option<&Auth>) -> Openness {
        match self {
            Self::Cluster if auth.is_some_and(|auth| auth.guard().is_strict()) => Openness::Untold,
            Self::Cluster => Openness::Open,
            Self::WithoutCatalogs => Openness::WithoutCatalogs,
            Self::Local => Openness::Untold,
        }
    }

    /// The response to a request from outside this audience. `None` if the request may go on.
    pub(super) fn refusal(self, exchange: &Exchange) -> Option<Reply> {
        match self {
            Self::WithoutCatalogs if is_write_of_catalog(exchange) => {
                let message = "this data server has no cluster key, so it takes no blobs of a catalog: restart it with \
                               --cluster-key";
                Some(Reply::error(StatusCode::Forbidden, "no_cluster_key", message))
            }
            Self::Cluster | Self::WithoutCatalogs => None,
            Self::Local => request::refuse_other_host(exchange),
        }
    }
}

fn is_write_of_catalog(exchange: &Exchange) -> bool {
    if !matches!(exchange.method(), Method::Put | Method::Post) {
        return false;
    }
    let target = exchange.target();
    let is_blob =
        matches!(Resource::parse(target.as_bytes()), Ok(Resource::Object(name)) if BlobId::of_name(&name).is_some());
    is_blob || Batch::of_path(target.path()).is_some() || CatalogId::of_target(target.as_bytes()).is_some()
}
