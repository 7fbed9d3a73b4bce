//! `lode status`: the cluster as an API server sees it.

mod one_machine;
mod redundancy;
mod survival;
mod tasks;
mod totals;
mod upkeep;
mod verdict;

use std::io;
use std::time::Duration;

use http_types::Method;
use lode_smol::http::client::Request;
use serde::Deserialize;
use serde_json::value::RawValue;

pub(super) use self::redundancy::Redundancy;
use self::survival::Survival;
use self::totals::Totals;
use self::upkeep::Upkeep;
use super::admin::windows::Windows;
use super::api_servers::ApiServers;
use super::cluster::refusal;
use super::table::{Cell, Table, Tone};
use crate::startup::args::StatusArgs;
use crate::startup::failure::Failure;
use crate::startup::name::for_people;
use crate::startup::output::{Output, colours, print};
use crate::startup::progress::{counted, size};

/// The maximum size of the answer in bytes. Enough for more than ten thousand data servers.
pub(super) const VIEW_BYTES: usize = 16 * 1024 * 1024;

/// Carries out the command.
pub(super) async fn run(args: &StatusArgs, output: Output) -> Result<(), Failure> {
    let response = ApiServers::new(&args.cluster).read(&Request::new(Method::Get, "/cluster")).await?;
    if response.status() != 200 {
        return Err(refusal(response).await);
    }
    let body = response.read_whole(VIEW_BYTES).await.map_err(Failure::Broken)?;
    let invalid_response = |error: serde_json::Error| Failure::InvalidResponse(error.to_string());

    if output.is_json() {
        // Print the answer unchanged: a newer server may send fields that this version does not know.
        let raw: Box<RawValue> = serde_json::from_slice(&body).map_err(invalid_response)?;
        return print(&format!("{raw}\n"));
    }
    let view: View = serde_json::from_slice(&body).map_err(invalid_response)?;
    let colours = colours(&io::stdout());
    let rest = if args.tasks { view.render_tasks(colours) } else { view.render(colours) };
    let has_targets = !args.tasks && !view.targets.is_empty();
    let rest = if has_targets { rest + "\n" + &super::admin::targets::table(&view.targets) } else { rest };
    let has_replicas = !args.tasks && !view.replicas.is_empty();
    let rest = if has_replicas { rest + "\n" + &super::admin::replicas::table(&view.replicas) } else { rest };
    print(&(view.verdict.as_ref().map(|verdict| verdict.render(colours)).unwrap_or_default() + &rest))
}

/// The answer to `GET /cluster`.
#[derive(Debug, Deserialize)]
struct View {
    /// `None` from older servers.
    verdict: Option<verdict::Verdict>,
    bus: Bus,
    api: Api,
    /// `None` from older servers.
    space: Option<Totals>,
    #[serde(default)]
    undo: Windows,
    redundancy: Option<Redundancy>,
    /// `None` without a catalog, and from older servers that do not count copies.
    upkeep: Option<Upkeep>,
    /// `None` if the cluster has no catalog.
    catalog: Option<Catalog>,
    data_servers: Vec<DataServer>,
    /// Empty from older servers that do not remember such data servers.
    #[serde(default)]
    gone: Vec<Gone>,
    /// Data servers with copies that the API server has never heard.
    #[serde(default)]
    absent: Vec<String>,
    survives: Option<Survival>,
    shortfall: Option<Shortfall>,
    /// `None` if the cluster requires no key, and from older servers that know none.
    strangers: Option<Strangers>,
    /// `None` from older servers.
    tasks: Option<Vec<tasks::Task>>,
    #[serde(default)]
    targets: Vec<serde_json::Value>,
    #[serde(default)]
    replicas: Vec<serde_json::Value>,
}

/// New versions get fewer copies than usual.
#[derive(Debug, Deserialize)]
struct Shortfall {
    versions_written: u64,
    warning: String,
}

/// Senders that are ignored because they do not know the cluster key.
#[derive(Debug, Deserialize)]
struct Strangers {
    messages: u64,
    servers: Vec<Gone>,
}

/// A data server that was removed from the cluster because it sent no heartbeats.
#[derive(Debug, Default, Deserialize)]
struct Gone {
    address: String,
    last_heard_ms: u64,
    /// Whether it was expected at the start, and has not come.
    #[serde(default)]
    never_heard: bool,
    endpoint: Option<String>,
    folder: Option<String>,
}

#[derive(Debug, Deserialize)]
struct Catalog {
    place: String,
    trouble: Option<String>,
    /// Also `None` from older servers that do not look for data of another catalog.
    warning: Option<String>,
    /// Empty from older servers.
    #[serde(default)]
    notes: Vec<String>,
    copies: Copies,
}

#[derive(Debug, Deserialize)]
struct Copies {
    number: u64,
    fewer_with_fewer_servers: bool,
}

#[derive(Debug, Deserialize)]
struct Bus {
    state: String,
    since_ms: u64,
}

#[derive(Debug, Deserialize)]
struct Api {
    address: String,
    software: String,
    uptime_ms: u64,
    requests: u64,
    queries: u64,
    /// Why a PUT cannot succeed now. `None` if it can, and from older servers that do not report this.
    obstacle: Option<String>,
}

#[derive(Debug, Deserialize)]
struct DataServer {
    /// Its address, or the id of its disk.
    address: String,
    /// Where a disk with an id is reached, and where it is mounted.
    endpoint: Option<String>,
    folder: Option<String>,
    state: String,
    /// `None` from older servers that do not check the health of data servers.
    health: Option<String>,
    trouble: Option<String>,
    trouble_ms: Option<u64>,
    last_heard_ms: u64,
    kind: String,
    accepts_writes: bool,
    /// False from older servers that cannot be drained.
    #[serde(default)]
    draining: bool,
    #[serde(default)]
    drained: bool,
    #[serde(default)]
    damaged_blobs: u64,
    #[serde(default)]
    dead_bytes: u64,
    zone: Option<String>,
    machine: Option<String>,
    disk: Option<String>,
    free_bytes: Option<u64>,
    total_bytes: Option<u64>,
    software: Option<String>,
}

impl View {
    fn render(&self, colours: bool) -> String {
        if self.is_of_one_machine() {
            return self.render_one_machine(colours);
        }
        let Self { bus, api, catalog, data_servers, gone, absent, strangers, .. } = self;
        let mut text = format!(
            "API server   {} ({}), up {}; {} and {} in progress\n",
            api.address,
            api.software,
            duration(api.uptime_ms),
            counted(api.requests, "request", "requests"),
            counted(api.queries, "search", "searches"),
        );
        text += &bus.render(colours);
        text += &strangers.as_ref().map(|strangers| strangers.render(colours)).unwrap_or_default();
        text += &api.render_unready_reason(colours);
        match catalog {
            None => text += "catalog      none: objects have one copy and are found by asking all data servers\n",
            Some(catalog) if self.used_redundancy().is_some() => text += &catalog.render_state(colours),
            Some(catalog) => text += &catalog.render(colours),
        }
        text += &self.render_objects(colours);
        text += "\n";
        if data_servers.is_empty() && gone.is_empty() && absent.is_empty() {
            let none = "no data server is known: nothing can be stored or read";
            return text + &Tone::Bad.paint(none, colours) + "\n";
        }
        text + &self.table().render(colours) + &self.render_troubles(colours)
    }

    /// The space for objects, and the state of their copies.
    fn render_objects(&self, colours: bool) -> String {
        let Self { space, upkeep, data_servers, gone, survives, shortfall, .. } = self;
        let mut text = String::new();
        if let Some(Shortfall { versions_written, warning }) = shortfall {
            let written = counted(*versions_written, "version", "versions");
            let warning = format!("{warning}. This server has written {written} with too few copies");
            text += &format!("WARNING      {}\n", Tone::Bad.paint(&warning, colours));
        }
        text += &space.as_ref().map(|space| space.render(colours)).unwrap_or_default();
        text += &self.undo.render();
        let dead_bytes = data_servers.iter().map(|server| server.dead_bytes).fold(0, u64::saturating_add);
        if dead_bytes > 0 {
            text += &format!("reclaimable  {} of deleted copies, not yet compacted\n", size(dead_bytes));
        }
        text += &survives.as_ref().map(|survives| survives.render(colours)).unwrap_or_default();
        text.extend(self.used_redundancy().map(|redundancy| redundancy.render_briefly(colours)));
        let sick = data_servers.iter().filter(|server| server.health.as_deref() == Some("sick"));
        let losses = upkeep::Losses {
            gone_ms: gone.iter().map(|gone| gone.last_heard_ms).min(),
            sick_ms: sick.filter_map(|server| server.trouble_ms).min(),
        };
        let is_uniform = self.used_redundancy().is_none();
        text + &upkeep.as_ref().map(|upkeep| upkeep.render(losses, is_uniform, colours)).unwrap_or_default()
    }

    /// `None` if all versions are to have the copies of the configuration.
    fn used_redundancy(&self) -> Option<&Redundancy> {
        self.redundancy.as_ref().filter(|redundancy| redundancy.is_used())
    }

    fn table(&self) -> Table {
        let Self { data_servers, gone, absent, .. } = self;
        let has_ids =
            data_servers.iter().any(|server| server.folder.is_some()) || gone.iter().any(|gone| gone.folder.is_some());
        let whereabouts = |mut row: Vec<Cell>, places: [&Option<String>; 2]| {
            let cells = places.map(|place| Cell::left(for_people(place.as_deref().unwrap_or("-"))));
            row.extend(cells.into_iter().filter(|_| has_ids));
            row
        };
        let mut heads = vec![
            "DATA SERVER",
            "STATE",
            "LAST HEARD",
            "WRITES",
            "ZONE",
            "MACHINE",
            "DISK",
            "FREE",
            "TOTAL",
            "SOFTWARE",
        ];
        heads.extend(["ENDPOINT", "FOLDER"].into_iter().filter(|_| has_ids));
        let mut table = Table::new(&heads);
        data_servers.iter().for_each(|server| table.row(whereabouts(server.row(), [&server.endpoint, &server.folder])));
        for Gone { address, last_heard_ms, never_heard, endpoint, folder } in gone {
            table.row(whereabouts(row_of_gone(address, (!never_heard).then_some(*last_heard_ms)), [endpoint, folder]));
        }
        absent.iter().for_each(|address| table.row(whereabouts(row_of_gone(address, None), [&None, &None])));
        table
    }

    fn render_troubles(&self, colours: bool) -> String {
        let errors: String = self.data_servers.iter().filter_map(|server| server.told_trouble(colours)).collect();
        if errors.is_empty() { errors } else { format!("\n{errors}") }
    }
}

impl Bus {
    fn render(&self, colours: bool) -> String {
        let tone = if self.state == "up" { Tone::Good } else { Tone::Bad };
        format!("message bus  {} for {}\n", tone.paint(&self.state, colours), duration(self.since_ms))
    }
}

impl Api {
    fn render_unready_reason(&self, colours: bool) -> String {
        let line = |reason| format!("writes       {}\n", Tone::Bad.paint(&format!("refused: {reason}"), colours));
        self.obstacle.as_ref().map(line).unwrap_or_default()
    }
}

impl Strangers {
    fn render(&self, colours: bool) -> String {
        if self.messages == 0 {
            return "cluster key  required\n".to_owned();
        }
        let ignored = format!("{} from unauthenticated senders ignored", counted(self.messages, "message", "messages"));
        let mut text = format!("cluster key  required; {}\n", Tone::Doubtful.paint(&ignored, colours));
        for Gone { address, last_heard_ms, .. } in &self.servers {
            let ago = duration(*last_heard_ms);
            text += &format!("rejected     {address}, {ago} ago: it does not have the cluster key and is not used\n");
        }
        text
    }
}

impl Catalog {
    fn render(&self, colours: bool) -> String {
        let Copies { number, fewer_with_fewer_servers } = self.copies;
        let copies = counted(number, "copy", "copies");
        let fewer = if fewer_with_fewer_servers { ", fewer with fewer data servers" } else { "" };
        format!("{}wanted       {copies} of each version{fewer}\n", self.render_state(colours))
    }

    fn render_state(&self, colours: bool) -> String {
        let state = match &self.trouble {
            None => Tone::Good.paint("up", colours),
            Some(error) => Tone::Bad.paint(&format!("down: {error}"), colours),
        };
        let warning = self.warning.as_ref().map(|warning| Tone::Doubtful.paint(warning, colours));
        let warning = warning.map(|warning| format!("warning      {warning}\n")).unwrap_or_default();
        let notes: String = self.notes.iter().map(|note| format!("note         {note}\n")).collect();
        format!("catalog      {} is {state}\n{warning}{notes}", self.place)
    }
}

fn row_of_gone(address: &str, last_heard_ms: Option<u64>) -> Vec<Cell> {
    let [unknown, nothing] = [|| Cell::right("?"), || Cell::left("-")];
    vec![
        Cell::left(address),
        Cell::left("missing").tone(Tone::Bad),
        last_heard_ms.map_or_else(unknown, |ms| Cell::right(format!("{} ago", duration(ms)))),
        Cell::left("no").tone(Tone::Bad),
        nothing(),
        nothing(),
        nothing(),
        unknown(),
        unknown(),
        nothing(),
    ]
}

impl DataServer {
    /// Describes why and since when the cluster does not rely on this data server. `None` if it does.
    fn told_trouble(&self, colours: bool) -> Option<String> {
        let (health, error) = (self.health.as_ref()?, self.trouble.as_ref()?);
        let (health, tone) = if health == "sick" { ("unhealthy", Tone::Bad) } else { ("suspected", Tone::Doubtful) };
        let since = duration(self.trouble_ms.unwrap_or(0));
        let folder = self.folder.as_deref().map(|folder| format!(" in {}", for_people(folder))).unwrap_or_default();
        Some(format!("{}{folder} has been {} for {since}: {error}\n", self.address, tone.paint(health, colours)))
    }

    fn state(&self) -> Cell {
        let is_sick = self.health.as_deref() == Some("sick");
        let state = if is_sick { "unhealthy" } else { &self.state };
        let (state, state_tone) = match self.damaged_blobs {
            0 if state == "live" => (state.to_owned(), Tone::Good),
            0 => (state.to_owned(), if is_sick { Tone::Bad } else { Tone::Doubtful }),
            damaged => (format!("{state}, {damaged} damaged"), Tone::Doubtful),
        };
        Cell::left(state).tone(state_tone)
    }

    fn writes(&self) -> Cell {
        let (writes, writes_tone) = match (self.accepts_writes, self.draining) {
            (_, true) if self.drained => ("drained", Tone::Plain),
            (_, true) => ("draining", Tone::Doubtful),
            (true, false) => ("yes", Tone::Plain),
            (false, false) => ("no", Tone::Doubtful),
        };
        Cell::left(writes).tone(writes_tone)
    }

    /// The free bytes, and all bytes.
    fn space(&self) -> [Cell; 2] {
        [self.free_bytes, self.total_bytes].map(|bytes| Cell::right(bytes.map_or_else(|| "?".to_owned(), size)))
    }

    fn row(&self) -> Vec<Cell> {
        let [free, total] = self.space();
        let software = self.software.as_deref().unwrap_or(&self.kind);
        vec![
            Cell::left(&self.address),
            self.state(),
            Cell::right(format!("{} ago", duration(self.last_heard_ms))),
            self.writes(),
            Cell::left(self.zone.as_deref().unwrap_or("-")),
            Cell::left(self.machine.as_deref().unwrap_or("?")),
            Cell::left(self.disk.as_deref().unwrap_or("?")),
            free,
            total,
            Cell::left(software),
        ]
    }
}

/// Formats a duration: tenths of a second below a minute, otherwise the two largest units.
fn duration(ms: u64) -> String {
    if ms < 60_000 {
        return format!("{}.{} s", ms / 1000, ms % 1000 / 100);
    }
    let whole = humantime::format_duration(Duration::from_secs(ms / 1000)).to_string();
    whole.split(' ').take(2).collect::<Vec<_>>().join(" ")
}

#[cfg(test)]
mod tests {
    use super::*;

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
    fn the_catalog_and_the_copies_are_told() {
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
        catalog.trouble = Some("it was restarted".to_owned());
        catalog.copies = Copies { number: 1, fewer_with_fewer_servers: false };
        let told = catalog.render(false);
        assert!(told.contains("is down: it was restarted\n") && told.contains("1 copy of each version\n"), "{told}");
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
    fn who_is_gone_and_what_is_damaged_is_told() {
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
        let told = view.render(false);
        assert!(told.ends_with(expected), "{told}");
    }

    #[test]
    fn who_is_sick_is_told_with_the_reason() {
        let mut view: View = serde_json::from_str(VIEW).unwrap();
        let server = &mut view.data_servers[1];
        (server.health, server.trouble) = (Some("sick".to_owned()), Some("its work stands still".to_owned()));
        server.trouble_ms = Some(61_000);
        let expected = "
127.0.0.1:7502  unhealthy   7.0 s ago  no        -       ?         ?           ?        ?  seed

127.0.0.1:7502 has been unhealthy for 1m 1s: its work stands still
";
        let told = view.render(false);
        assert!(told.ends_with(expected), "{told}");
    }

    #[test]
    fn what_keeps_writes_from_succeeding_is_told() {
        let mut view: View = serde_json::from_str(VIEW).unwrap();
        view.api.obstacle = Some("there are too few".to_owned());
        assert!(view.render(false).contains("\nwrites       refused: there are too few\n"), "{}", view.render(false));
    }

    #[test]
    fn strangers_are_told() {
        let mut view: View = serde_json::from_str(VIEW).unwrap();
        assert!(!view.render(false).contains("key"));
        view.strangers = Some(Strangers { messages: 0, servers: Vec::new() });
        assert!(view.render(false).contains("\ncluster key  required\n"), "{}", view.render(false));
        let server = Gone { address: "127.0.0.1:7509".to_owned(), last_heard_ms: 1250, ..Gone::default() };
        view.strangers = Some(Strangers { messages: 3, servers: vec![server] });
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

    #[test]
    fn durations_are_told_as_people_do() {
        for (ms, told) in
            [(0, "0.0 s"), (59_999, "59.9 s"), (60_000, "1m"), (3_725_000, "1h 2m"), (90_061_000, "1day 1h")]
        {
            assert_eq!(duration(ms), told);
        }
    }
}
