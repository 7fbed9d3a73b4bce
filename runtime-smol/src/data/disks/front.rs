//! Passes each request to the disk that its `Host` names.

use std::collections::BTreeMap;
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};

use http_types::StatusCode;
use lode_core::base::address::DiskId;
use lode_core::routes::Resource;

use crate::data::auth::Auth;
use crate::data::serve::Service;
use crate::http::server::{Answered, Exchange, Handler};
use crate::node::reply::{Misunderstood, Reply};
use crate::node::request;
use crate::node::served::Served;

/// The path at which the endpoint of [`Disks`](super::Disks) lists their ids, as an array in JSON. It needs the cluster key.
pub const DISKS_TARGET: &str = "/disks";

/// Serves the requests to one listener.
pub(super) struct Front {
    pub(super) disks: Mutex<BTreeMap<DiskId, Arc<Service>>>,
    /// For requests that name no disk.
    pub(super) auth: Auth,
    pub(super) served: Served,
}

impl Handler for Front {
    async fn handle(&self, mut exchange: Exchange) {
        let reply = match exchange.header("host").and_then(|host| host.parse::<DiskId>().ok()) {
            Some(disk) => match self.service(disk) {
                Some(service) => return service.handle(exchange).await,
                None => not_here(disk),
            },
            None => self.auth.answer(&mut exchange).unwrap_or_else(|| self.page(&exchange)),
        };
        request::respond(exchange, reply).await;
    }

    fn answered(&self, answered: &Answered<'_>) {
        self.served.note(answered);
    }
}

impl Front {
    pub(super) fn disks(&self) -> MutexGuard<'_, BTreeMap<DiskId, Arc<Service>>> {
        self.disks.lock().unwrap_or_else(PoisonError::into_inner)
    }

    pub(super) fn service(&self, disk: DiskId) -> Option<Arc<Service>> {
        self.disks().get(&disk).cloned()
    }

    fn page(&self, exchange: &Exchange) -> Reply {
        let reply = if exchange.target().path() == DISKS_TARGET.as_bytes() {
            Reply::json(StatusCode::Ok, &self.disks().keys().map(ToString::to_string).collect::<Vec<_>>())
        } else if !matches!(Resource::parse(exchange.target().as_bytes()), Ok(Resource::Healthz)) {
            // Not 404: a client that takes this address for a data server would conclude that an object does not exist.
            let message = "this address serves several disks: specify one by its ID, which `lode status` shows";
            return Reply::error(StatusCode::MisdirectedRequest, "no_disk_named", message);
        } else if self.disks().values().any(|service| service.engine.driver.has_failed()) {
            request::failed_machine()
        } else {
            request::healthz()
        };
        request::only_get(exchange).map_or_else(|error: Misunderstood| Reply::misunderstood(&error), |()| reply)
    }
}

/// The disk may be on another machine by now, with all of its objects.
fn not_here(disk: DiskId) -> Reply {
    let mut reply = Reply::error(StatusCode::ServiceUnavailable, "no_such_disk", &format!("{disk} is not served here"));
    reply.head = reply.head.close();
    reply
}
