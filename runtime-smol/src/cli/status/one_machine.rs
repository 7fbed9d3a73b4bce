//! The status of a store on one machine. Its owner knows disks and folders, and has not met its parts.

use super::{DataServer, Gone, View, counted, duration};
use crate::cli::table::{Cell, Table, Tone};
use crate::startup::name::for_people;

impl View {
    /// Whether all data servers are folders of one `lode server`.
    pub(super) fn is_of_one_machine(&self) -> bool {
        let live = self.data_servers.iter().map(|server| &server.endpoint);
        let mut endpoints =
            live.chain(self.gone.iter().map(|gone| &gone.endpoint).filter(|endpoint| endpoint.is_some()));
        let has_ids = self.gone.iter().all(|gone| gone.folder.is_some());
        has_ids && endpoints.next().is_some_and(|first| first.is_some() && endpoints.all(|other| other == first))
    }

    /// Leaves out the parts of the server while they work.
    pub(super) fn render_one_machine(&self, colours: bool) -> String {
        let Self { bus, api, catalog, strangers, .. } = self;
        let (up, requests) = (duration(api.uptime_ms), counted(api.requests, "request", "requests"));
        let mut text = format!("server       {} ({}), up {up}; {requests} in progress\n", api.address, api.software);
        if bus.state != "up" {
            text += &bus.render(colours);
        }
        text.extend(
            strangers.iter().filter(|strangers| strangers.messages > 0).map(|strangers| strangers.render(colours)),
        );
        text += &api.render_unready_reason(colours);
        let ailing = catalog
            .iter()
            .filter(|catalog| catalog.trouble.is_some() || catalog.warning.is_some() || !catalog.notes.is_empty());
        text.extend(ailing.map(|catalog| catalog.render_state(colours)));
        text += &self.render_objects(colours);
        format!("{}\n{}{}", in_terms_of_disks(&text), self.disks().render(colours), self.render_troubles(colours))
    }

    fn disks(&self) -> Table {
        let folder = |folder: Option<&str>| Cell::left(folder.map_or_else(|| "?".to_owned(), for_people));
        let mut table = Table::new(&["FOLDER", "DISK", "STATE", "WRITES", "DEVICE", "FREE", "TOTAL"]);
        let mut live: Vec<&DataServer> = self.data_servers.iter().collect();
        live.sort_by_key(|disk| &disk.folder);
        for disk in live {
            let device = Cell::left(disk.disk.as_deref().unwrap_or("?"));
            let [free, total] = disk.space();
            table.row(vec![
                folder(disk.folder.as_deref()),
                Cell::left(&disk.address),
                disk.state(),
                disk.writes(),
                device,
                free,
                total,
            ]);
        }
        let gone = self.gone.iter().map(|Gone { address, folder, .. }| (address, folder.as_deref()));
        for (id, place) in gone.chain(self.absent.iter().map(|id| (id, None))) {
            let [missing, no] = ["missing", "no"].map(|word| Cell::left(word).tone(Tone::Bad));
            table.row(vec![
                folder(place),
                Cell::left(id),
                missing,
                no,
                Cell::left("-"),
                Cell::right("?"),
                Cell::right("?"),
            ]);
        }
        table
    }
}

/// Rewords messages about data servers, including advice that makes no sense for a disk.
fn in_terms_of_disks(text: &str) -> String {
    text.replace("start one on the same message bus, or wait until its first heartbeat arrives", "see the server's log")
        .replace("see `lode status`, wait for the heartbeats of more data servers, start more", "add or replace disks")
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
    fn several_machines_have_endpoints_and_a_bus() {
        let mut view = view();
        view.data_servers[0].endpoint = Some("10.0.0.2:9002".to_owned());
        let told = view.render(false);
        assert!(told.contains("message bus") && told.contains("lode      10.0.0.2:9002   /b\n"), "{told}");
    }
}
