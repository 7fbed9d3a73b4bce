//! The findings about a store that is open to those without a key.

use alloc::format;
use alloc::string::String;

use super::Severity::{Notice, Warning};
use super::{Cause, Judge};
use crate::cluster::wire::Openness;

const ADD_CLUSTER_KEY: &str =
    "Generate a cluster key with `lode cluster-key`, and give it to all servers with `--cluster-key`.";

impl Judge<'_> {
    pub(super) fn access(&mut self) {
        if self.server.exposure.is_open_to_clients {
            let summary =
                "The store is open: this API server lets unauthenticated clients read and delete all objects.";
            let remedy =
                "To close it, restart it with a root key and `--require-key`, in place of `--allow-unauthenticated`.";
            self.find(Cause::Open, Notice, summary, remedy);
        }
        self.open_data_servers();
        self.data_servers_without_catalogs();
    }

    fn open_data_servers(&mut self) {
        let api = self.server;
        // An operator who has set a cluster key wants the store closed, and has not finished that.
        let (severity, remedy) = match api.gate.guard() {
            Some(_) => {
                (Warning, "Once all servers have the cluster key, restart them without `--cluster-key-mode offer`.")
            }
            None => (Notice, ADD_CLUSTER_KEY),
        };
        let mut open = api.membership.members().filter(|(_, member)| member.warnings.openness == Openness::Open);
        if let Some((first, _)) = open.next() {
            let address = api.endpoint_of(first).unwrap_or(first);
            let others = match open.count() {
                0 => String::new(),
                count => format!(" and {count} more"),
            };
            let summary = format!(
                "The store is open: unauthenticated clients can read and delete the data on {address}{others}."
            );
            self.find(Cause::Open, severity, &summary, remedy);
        } else if api.exposure.is_open_to_data_servers {
            let summary =
                "The store is open: any user of the message broker can add a data server, and receive objects.";
            self.find(Cause::Open, severity, summary, remedy);
        }
    }

    fn data_servers_without_catalogs(&mut self) {
        let api = self.server;
        // A server that requires the cluster key has named them already, with all others that lack it.
        if api.strangers().is_some() {
            return;
        }
        let refused = api.gate.strangers().servers(self.now);
        for (server, _) in refused.filter(|(server, _)| api.membership.member(server).is_none()) {
            let summary = format!("{server} has no cluster key, so it takes no objects of this store.");
            self.find_on(Some(server), Cause::NoClusterKey, self.of_lost_disk(), &summary, ADD_CLUSTER_KEY);
        }
    }
}
