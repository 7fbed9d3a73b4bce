//! Puts together the text of `lode status`, and renders its first lines: the API server, the message bus and the catalog.

use super::upkeep::CopyTarget;
use super::{Api, Bus, Catalog, Copies, Redundancy, Shortfall, Unauthenticated, View, duration, versions};
use crate::cli::table::Tone;
use crate::startup::name::for_people;
use crate::startup::progress::{counted, size};

impl View {
    pub(super) fn render(&self, colours: bool) -> String {
        if self.is_one_machine() {
            return self.render_one_machine(colours);
        }
        let Self { bus, api, catalog, data_servers, gone, absent, unauthenticated, .. } = self;
        let mut text = format!(
            "API server   {} ({}), up {}; {} and {} in progress\n",
            api.address,
            api.software,
            duration(api.uptime_ms),
            counted(api.requests, "request", "requests"),
            counted(api.queries, "search", "searches"),
        );
        text += &bus.render(colours);
        if let Some(unauthenticated) = unauthenticated {
            text += &unauthenticated.render(colours);
        }
        text += &api.render_unready_reason(colours);
        match catalog {
            None => text += "catalog      none: objects have one copy and are found by asking all data servers\n",
            // The redundancy settings are shown further down, in place of the configured number of copies.
            Some(catalog) if self.used_redundancy().is_some() => text += &catalog.render_state(colours),
            Some(catalog) => text += &catalog.render(colours),
        }
        text += &self.render_objects(colours);
        text += "\n";
        if data_servers.is_empty() && gone.is_empty() && absent.is_empty() {
            let warning = "no data server is known: nothing can be stored or read";
            return text + &Tone::Bad.paint(warning, colours) + "\n";
        }
        text += &self.data_server_table().render(colours);
        text + &self.render_data_server_errors(colours)
    }

    /// Renders the space for objects, and the state of their copies.
    pub(super) fn render_objects(&self, colours: bool) -> String {
        let mut text = String::new();
        if let Some(Shortfall { versions_written, warning }) = &self.shortfall {
            let written = versions(*versions_written);
            let warning = format!("{warning}. This server has written {written} with too few copies");
            text += &format!("WARNING      {}\n", Tone::Bad.paint(&warning, colours));
        }
        if let Some(space) = &self.space {
            text += &space.render(colours);
        }
        text += &self.undo.render();
        let dead_bytes = self.data_servers.iter().map(|server| server.dead_bytes).fold(0, u64::saturating_add);
        if dead_bytes > 0 {
            text += &format!("reclaimable  {} of deleted copies, not yet compacted\n", size(dead_bytes));
        }
        if let Some(survival) = &self.survives {
            text += &survival.render(colours);
        }
        // The catalog may survive less than the objects, so its figure comes right after theirs.
        if let Some(catalog) = &self.catalog {
            text += &catalog.render_fault_tolerance();
        }
        let redundancy = self.used_redundancy();
        if let Some(redundancy) = redundancy {
            text += &redundancy.render_briefly(colours);
        }
        if let Some(upkeep) = &self.upkeep {
            let target = if redundancy.is_some() { CopyTarget::Varies } else { CopyTarget::Uniform };
            text += &upkeep.render(target, colours);
        }
        text
    }

    /// Returns `None` if all versions should have the number of copies that the server is configured with.
    fn used_redundancy(&self) -> Option<&Redundancy> {
        self.redundancy.as_ref().filter(|redundancy| redundancy.is_used())
    }
}

impl Bus {
    pub(super) fn is_up(&self) -> bool {
        self.state == "up"
    }

    pub(super) fn render(&self, colours: bool) -> String {
        let tone = if self.is_up() { Tone::Good } else { Tone::Bad };
        let broker = self.broker.as_ref().map(|broker| format!(", at {broker}")).unwrap_or_default();
        format!("message bus  {} for {}{broker}\n", tone.paint(&self.state, colours), duration(self.since_ms))
    }
}

impl Api {
    pub(super) fn render_unready_reason(&self, colours: bool) -> String {
        let Some(reason) = &self.unready_reason else { return String::new() };
        format!("writes       {}\n", Tone::Bad.paint(&format!("refused: {reason}"), colours))
    }
}

impl Unauthenticated {
    pub(super) fn render(&self, colours: bool) -> String {
        if self.messages == 0 {
            return "cluster key  required\n".to_owned();
        }
        let ignored = format!("{} from unauthenticated senders ignored", counted(self.messages, "message", "messages"));
        let mut text = format!("cluster key  required; {}\n", Tone::Doubtful.paint(&ignored, colours));
        for server in &self.servers {
            let address = &server.address;
            let ago = duration(server.last_heard_ms);
            text += &format!("rejected     {address}, {ago} ago: it does not have the cluster key and is not used\n");
        }
        text
    }
}

impl Catalog {
    /// Renders the catalog's state and the configured number of copies.
    fn render(&self, colours: bool) -> String {
        let Copies { number, fewer_with_fewer_servers } = self.copies;
        let copies = counted(number, "copy", "copies");
        let fewer = if fewer_with_fewer_servers { ", fewer with fewer data servers" } else { "" };
        format!("{}wanted       {copies} of each version{fewer}\n", self.render_state(colours))
    }

    fn render_fault_tolerance(&self) -> String {
        let mut text = String::new();
        for (index, line) in self.fault_tolerance.iter().enumerate() {
            let label = if index == 0 { "catalog" } else { "" };
            text += &format!("{label:13}{}\n", for_people(line));
        }
        text
    }

    /// Whether the status of a store on one machine shows the catalog's state, which it otherwise leaves out.
    pub(super) fn needs_attention(&self) -> bool {
        self.error.is_some() || self.warning.is_some() || !self.notes.is_empty()
    }

    pub(super) fn render_state(&self, colours: bool) -> String {
        let state = match &self.error {
            None => Tone::Good.paint("up", colours),
            Some(error) => Tone::Bad.paint(&format!("down: {error}"), colours),
        };
        let mut text = format!("catalog      {} is {state}\n", self.url);
        if let Some(warning) = &self.warning {
            text += &format!("warning      {}\n", Tone::Doubtful.paint(warning, colours));
        }
        for note in &self.notes {
            text += &format!("note         {note}\n");
        }
        text
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::cli::status::Gone;

    const VIEW: &str = r#"{
        "bus": {"state": "up", "since_ms": 125000},
        "api": {"address": "127.0.0.1:7401", "software": "lode/0.1.0", "incarnation": "x", "uptime_ms": 3100, "requests": 1, "queries": 0},
        "data_servers": [
            {"address": "127.0.0.1:7501", "state": "live", "last_heard_ms": 1250, "kind": "lode", "accepts_writes": true,
             "draining": true, "zone": "rack-7", "machine": "3f9a12c4", "disk": "sda",
             "free_bytes": 1073741824, "total_bytes": 2147483648, "software": "lode/0.1.0", "incarnation": "y"},
            {"address": "127.0.0.1:7502", "state": "suspected", "last_heard_ms": 7000, "kind": "seed", "accepts_writes": false,
             "free_bytes": null, "total_bytes": null, "software": null, "incarnation": null}
        ]
    }"#;

    const CATALOG: &str = r#"{"place": "postgres://lode@db/lode", "state": "up", "trouble": null,
                              "copies": {"number": 3, "fewer_with_fewer_servers": true}}"#;

    #[test]
    fn the_catalog_and_the_copies_are_shown() {
        let mut catalog: Catalog = serde_json::from_str(CATALOG).unwrap();
        let expected = "catalog      postgres://lode@db/lode is up\n\
                        wanted       3 copies of each version, fewer with fewer data servers\n";
        assert_eq!(catalog.render(false), expected);
        catalog.warning = Some("there is more".to_owned());
        assert!(
            catalog.render(false).contains(" is up\nwarning      there is more\nwanted "),
            "{}",
            catalog.render(false)
        );
        catalog.error = Some("it was restarted".to_owned());
        catalog.copies = Copies { number: 1, fewer_with_fewer_servers: false };
        let text = catalog.render(false);
        assert!(text.contains("is down: it was restarted\n") && text.contains("1 copy of each version\n"), "{text}");
    }

    #[test]
    fn the_cluster_is_drawn_as_a_table() {
        let view: View = serde_json::from_str(VIEW).unwrap();
        let expected = "API server   127.0.0.1:7401 (lode/0.1.0), up 3.1 s; 1 request and 0 searches in progress
\
                        message bus  up for 2m 5s
catalog      none: objects have one copy and are found by asking all \
                        data servers

DATA SERVER     STATE      LAST HEARD  WRITES    ZONE    MACHINE   DISK     FREE    TOTAL  \
                        SOFTWARE
127.0.0.1:7501  live        1.2 s ago  draining  rack-7  3f9a12c4  sda   1.0 GiB  2.0 GiB  lode/0.1.0
\
                        127.0.0.1:7502  suspected   7.0 s ago  no        -       ?         ?           ?        ?  seed
";
        assert_eq!(view.render(false), expected);
        assert!(view.render(true).contains("\u{1b}[33msuspected\u{1b}[0m"));
    }

    #[test]
    fn gone_servers_and_damaged_blobs_are_shown() {
        let mut view: View = serde_json::from_str(VIEW).unwrap();
        view.data_servers[0].damaged_blobs = 2;
        view.data_servers.truncate(1);
        view.gone = vec![Gone { address: "127.0.0.1:7503".to_owned(), last_heard_ms: 61_000, ..Gone::default() }];
        view.absent = vec!["127.0.0.1:7504".to_owned()];
        let expected = "
DATA SERVER     STATE            LAST HEARD  WRITES    ZONE    MACHINE   DISK     FREE    TOTAL  SOFTWARE
127.0.0.1:7501  live, 2 damaged   1.2 s ago  draining  rack-7  3f9a12c4  sda   1.0 GiB  2.0 GiB  lode/0.1.0
127.0.0.1:7503  missing           1m 1s ago  no        -       -         -           ?        ?  -
127.0.0.1:7504  missing                   ?  no        -       -         -           ?        ?  -
";
        let text = view.render(false);
        assert!(text.ends_with(expected), "{text}");
    }

    #[test]
    fn an_unhealthy_server_is_shown_with_the_reason() {
        let mut view: View = serde_json::from_str(VIEW).unwrap();
        let server = &mut view.data_servers[1];
        server.health = Some("sick".to_owned());
        server.error = Some("its work stands still".to_owned());
        server.error_ms = Some(61_000);
        let expected = "
127.0.0.1:7502  unhealthy   7.0 s ago  no        -       ?         ?           ?        ?  seed

127.0.0.1:7502 has been unhealthy for 1m 1s: its work stands still
";
        let text = view.render(false);
        assert!(text.ends_with(expected), "{text}");
    }

    #[test]
    fn what_keeps_writes_from_succeeding_is_shown() {
        let mut view: View = serde_json::from_str(VIEW).unwrap();
        view.api.unready_reason = Some("there are too few".to_owned());
        assert!(view.render(false).contains("\nwrites       refused: there are too few\n"), "{}", view.render(false));
    }

    #[test]
    fn unauthenticated_senders_are_shown() {
        let mut view: View = serde_json::from_str(VIEW).unwrap();
        assert!(!view.render(false).contains("key"));
        view.unauthenticated = Some(Unauthenticated { messages: 0, servers: Vec::new() });
        assert!(view.render(false).contains("\ncluster key  required\n"), "{}", view.render(false));
        let server = Gone { address: "127.0.0.1:7509".to_owned(), last_heard_ms: 1250, ..Gone::default() };
        view.unauthenticated = Some(Unauthenticated { messages: 3, servers: vec![server] });
        let expected = "
cluster key  required; 3 messages from unauthenticated senders ignored
rejected     127.0.0.1:7509, 1.2 s ago: it does not have the cluster key and is not used
";
        assert!(view.render(false).contains(expected), "{}", view.render(false));
    }

    #[test]
    fn a_cluster_without_data_servers_is_said_to_be_one() {
        let mut view: View = serde_json::from_str(VIEW).unwrap();
        view.data_servers.clear();
        assert!(view.render(false).contains("no data server is known"));
    }
}
