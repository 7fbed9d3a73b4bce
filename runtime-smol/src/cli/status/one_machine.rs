//! The shorter form of `lode status` for a store on one machine.
//!
//! The owner of such a store thinks in disks and directories, and need not know about data servers or the message bus.

use super::data_servers::size_cell;
use super::{DataServer, View, duration};
use crate::cli::table::{Cell, Table, Tone};
use crate::startup::name::for_people;
use crate::startup::progress::counted;

impl View {
    /// Whether all data servers are directories of one `lode server`. They then have the same endpoint.
    pub(super) fn is_one_machine(&self) -> bool {
        if self.gone.iter().any(|gone| gone.folder.is_none()) {
            return false;
        }
        let live_endpoints = self.data_servers.iter().map(|server| &server.endpoint);
        // A gone disk whose endpoint is unknown is no sign of a second machine.
        let gone_endpoints = self.gone.iter().map(|gone| &gone.endpoint).filter(|endpoint| endpoint.is_some());
        let mut endpoints = live_endpoints.chain(gone_endpoints);
        let Some(first) = endpoints.next() else { return false };
        first.is_some() && endpoints.all(|other| other == first)
    }

    /// Mentions the message bus, the cluster key and the catalog's state only if they need attention.
    pub(super) fn render_one_machine(&self, colours: bool) -> String {
        let Self { bus, api, catalog, unauthenticated, .. } = self;
        let uptime = duration(api.uptime_ms);
        let requests = counted(api.requests, "request", "requests");
        let mut text =
            format!("server       {} ({}), up {uptime}; {requests} in progress\n", api.address, api.software);
        if !bus.is_up() {
            text += &bus.render(colours);
        }
        if let Some(unauthenticated) = unauthenticated
            && unauthenticated.messages > 0
        {
            text += &unauthenticated.render(colours);
        }
        text += &api.render_unready_reason(colours);
        if let Some(catalog) = catalog
            && catalog.needs_attention()
        {
            text += &catalog.render_state(colours);
        }
        text += &self.render_objects(colours);
        let table = self.disk_table().render(colours);
        format!("{}\n{table}{}", in_terms_of_disks(&text), self.render_data_server_errors(colours))
    }

    fn disk_table(&self) -> Table {
        let mut table = Table::new(&["FOLDER", "DISK", "STATE", "WRITES", "DEVICE", "FREE", "TOTAL"]);
        let mut live: Vec<&DataServer> = self.data_servers.iter().collect();
        live.sort_by_key(|disk| &disk.folder);
        for disk in live {
            table.row(vec![
                folder_cell(disk.folder.as_deref()),
                Cell::left(&disk.address),
                disk.state_cell(),
                disk.writes_cell(),
                Cell::left(disk.disk.as_deref().unwrap_or("?")),
                size_cell(disk.free_bytes),
                size_cell(disk.total_bytes),
            ]);
        }
        for disk in &self.gone {
            table.row(missing_disk_row(&disk.address, disk.folder.as_deref()));
        }
        for id in &self.absent {
            table.row(missing_disk_row(id, None));
        }
        table
    }
}

fn missing_disk_row(id: &str, folder: Option<&str>) -> Vec<Cell> {
    vec![
        folder_cell(folder),
        Cell::left(id),
        Cell::left("missing").tone(Tone::Bad),
        Cell::left("no").tone(Tone::Bad),
        Cell::left("-"),
        size_cell(None),
        size_cell(None),
    ]
}

fn folder_cell(folder: Option<&str>) -> Cell {
    Cell::left(folder.map_or_else(|| "?".to_owned(), for_people))
}

/// Rewords messages about data servers, including advice that makes no sense for a disk.
fn in_terms_of_disks(text: &str) -> String {
    text.replace("start one on the same message bus, or wait until its first heartbeat arrives", "see the server's log")
        .replace(
            "see `lode status`, start more data servers, run `lode forget` for those that are lost",
            "add or replace disks",
        )
        .replace("data server", "disk")
}

#[cfg(test)]
mod tests {
    use lode_core::http::refusal::Refusal;

    use super::*;

    #[test]
    fn the_advice_applies_to_disks() {
        assert_eq!(in_terms_of_disks(&Refusal::NoDataServer.to_string()), "no disk is known: see the server's log");
        assert_eq!(
            in_terms_of_disks(&Refusal::TooFewDataServers { known: 1, needed: 2 }.to_string()),
            "a new version needs 2 disks, but this server knows only 1 that it can use: add or replace disks, or lower \
             the number of copies (--copies)"
        );
    }

    fn view() -> View {
        let disk = |id: &str, folder: &str| {
            serde_json::json!({
                "address": id, "folder": folder, "endpoint": "127.0.0.1:4000", "state": "live", "last_heard_ms": 1, "kind": "lode",
                "accepts_writes": true, "machine": "3f9a12c4", "disk": "sda", "free_bytes": 1024, "total_bytes": 2048
            })
        };
        let view = serde_json::json!({
            "bus": {"state": "up", "since_ms": 1},
            "api": {"address": "0.0.0.0:9001", "software": "lode/0.1.0", "uptime_ms": 3100, "requests": 1, "queries": 0},
            "space": {"used_bytes": 0, "usable_bytes": 1024, "free_bytes": 512, "copies": 2},
            "catalog": {"place": "sqlite:/a", "copies": {"number": 3, "fewer_with_fewer_servers": true}},
            "shortfall": {"versions_written": 0, "warning": "data servers are gone"},
            "strangers": {"messages": 0, "servers": []},
            "data_servers": [disk("disk-1", "/b"), disk("disk-2", "/a")],
            "gone": [{"address": "disk-3", "folder": "/c", "last_heard_ms": 5}]
        });
        serde_json::from_value(view).unwrap()
    }

    #[test]
    fn one_machine_has_folders_and_disks() {
        let expected = "\
server       0.0.0.0:9001 (lode/0.1.0), up 3.1 s; 1 request in progress
WARNING      disks are gone. This server has written 0 versions with too few copies
space        0 B used, 512 B free of 1.0 KiB usable, with 2 copies of each object

FOLDER  DISK    STATE    WRITES  DEVICE     FREE    TOTAL
/a      disk-2  live     yes     sda     1.0 KiB  2.0 KiB
/b      disk-1  live     yes     sda     1.0 KiB  2.0 KiB
/c      disk-3  missing  no      -             ?        ?
";
        assert_eq!(view().render(false), expected);
    }

    #[test]
    fn the_fault_tolerance_of_the_catalog_follows_that_of_the_objects() {
        let mut view = view();
        let survives = serde_json::json!({"disks": 2, "machines": 0, "servers_without_machine": 0});
        view.survives = serde_json::from_value(survives).unwrap();
        view.catalog.as_mut().unwrap().fault_tolerance = vec!["1 copy, in /a".to_owned(), "a remedy".to_owned()];
        let expected = "
survives     any 2 disks, but not the loss of a machine
catalog      1 copy, in /a
             a remedy
";
        let text = view.render(false);
        assert!(text.contains(expected) && !text.contains(" is up"), "{text}");
    }

    #[test]
    fn several_machines_have_endpoints_and_a_bus() {
        let mut view = view();
        view.data_servers[0].endpoint = Some("10.0.0.2:9002".to_owned());
        let text = view.render(false);
        assert!(text.contains("message bus") && text.contains("lode      10.0.0.2:9002   /b\n"), "{text}");
    }
}
