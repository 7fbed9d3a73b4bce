//! Logs when data servers appear, disappear or become sick, when there is data of another catalog, when new versions get too few
//! copies, and when strangers without the cluster key announce themselves. What to do about it is in the [verdict](super::health).

use std::collections::BTreeMap;
use std::time::Duration;

use async_io::Timer;
use lode_core::api_server::{ApiServer as Machine, Shortfall, Strangers};
use lode_core::base::address::ServerAddress;
use lode_core::base::id::Incarnation;
use lode_core::base::time::Instant;
use lode_core::cluster::membership::{Member, Membership, Trust};
use lode_core::cluster::wire::FolderName;

use super::node::Node;
use crate::base::flood_log;
use crate::node::engine::Engine;

/// How often to check for changes.
const PERIOD: Duration = Duration::from_secs(1);

/// The data servers at the last check.
#[derive(Debug, Default)]
struct Seen(BTreeMap<ServerAddress, Server>);

#[derive(Debug)]
struct Server {
    /// Identifies the run of the data server's process. Data servers of the seed do not report it.
    run: Option<Incarnation>,
    is_sick: bool,
    has_broken_disk: bool,
}

#[derive(Debug, Clone, PartialEq, Eq)]
enum Change {
    Came,
    Restarted,
    Missed,
    /// It has restarted, and this server and it do not accept each other. Contains the reason.
    TurnedAway(String),
    /// The server was drained or forgotten, or belongs to another store.
    LeftAsItShould,
    /// Contains the reason.
    Sick(String),
    WellAgain,
    DiskBroken,
}

/// Limits the log lines about strangers to one per [`flood_log::PERIOD`].
#[derive(Debug, Default)]
struct StrangerLog {
    /// How many of their messages are in the log.
    logged_messages: u64,
    logged_at: Option<Instant>,
}

impl StrangerLog {
    /// Returns the number of messages to log now and the addresses that their senders claim, if it is time for that.
    fn look(&mut self, strangers: &Strangers, now: Instant) -> Option<(u64, String)> {
        let more = strangers.messages() - self.logged_messages;
        if more == 0 || self.logged_at.is_some_and(|at| now < at + flood_log::PERIOD) {
            return None;
        }
        (self.logged_messages, self.logged_at) = (strangers.messages(), Some(now));
        let servers: Vec<&str> = strangers.servers(now).map(|(server, _)| server.as_str()).collect();
        Some((more, servers.join(", ")))
    }
}

/// What the log has said about new versions with too few copies.
#[derive(Debug, Default)]
struct ShortfallLog {
    /// The shortfall at the last check.
    before: Option<Shortfall>,
    /// How many such versions are in the log, and when that was said.
    logged: Option<(u64, Instant)>,
}

impl ShortfallLog {
    /// Logs each change, and once per [`flood_log::PERIOD`] that more versions were written.
    fn look(&mut self, shortfall: Option<Shortfall>, versions_so_far: u64, now: Instant) {
        let has_changed = std::mem::replace(&mut self.before, shortfall) != shortfall;
        let has_more = self.logged.map_or(versions_so_far > 0, |(logged, at)| {
            versions_so_far > logged && (logged == 0 || now >= at + flood_log::PERIOD)
        });
        if !has_changed && !has_more {
            return;
        }
        self.logged = Some((versions_so_far, now));
        match shortfall {
            Some(shortfall) if shortfall.copies == 1 => tracing::error!(versions_so_far, "{shortfall}"),
            Some(shortfall) => tracing::warn!(versions_so_far, "{shortfall}"),
            None if has_changed => {
                tracing::info!(versions_so_far, "versions are no longer written with too few copies")
            }
            None => tracing::warn!(versions_so_far, "versions were written with fewer copies than usual"),
        }
    }
}

/// Checks for changes and logs them. Never returns.
pub(super) async fn watch(engine: &Engine<Node>) {
    let (mut seen, mut has_warned) = (Seen::default(), false);
    let (mut stranger_log, mut shortfall_log) = (StrangerLog::default(), ShortfallLog::default());
    loop {
        Timer::after(PERIOD).await;
        let look = |machine: &Machine, now| stranger_log.look(machine.strangers()?, now);
        if let Some((messages, servers)) = engine.driver.look(look) {
            tracing::warn!(
                messages,
                servers,
                "messages on the bus were ignored, because their senders do not know the cluster key"
            );
        }
        // Once for each run is enough: two clusters may share their data servers for good.
        if !has_warned && let Some(copies) = engine.driver.look(|machine, _| machine.foreign_copies()) {
            tracing::warn!("{copies}");
            has_warned = true;
        }
        for (server, change) in engine.driver.look(|machine, now| seen.look(machine.membership(), now)) {
            let (folder, endpoint) = engine
                .driver
                .look(|machine, _| (machine.folder_of(&server).cloned(), machine.endpoint_of(&server).cloned()));
            change.log(&server, folder.as_ref(), endpoint.as_ref());
        }
        let (shortfall, written, now) =
            engine.driver.look(|machine, now| (machine.shortfall(now), machine.short_writes(), now));
        shortfall_log.look(shortfall, written, now);
    }
}

/// Waits for `work` of a data server. Returns `None` if the server's heartbeats stop first: long time limits are meant
/// for disks that spin up, not for dead processes.
pub(super) async fn while_alive<T>(
    engine: &Engine<Node>,
    server: &ServerAddress,
    work: impl Future<Output = T>,
) -> Option<T> {
    smol::future::or(async { Some(work.await) }, async {
        Timer::after(engine.driver.look(|machine, _| machine.config().short_patience)).await;
        while engine.driver.look(|machine, _| machine.membership().member(server).is_some()) {
            Timer::after(PERIOD).await;
        }
        None
    })
    .await
}

impl Seen {
    fn look(&mut self, membership: &Membership, now: Instant) -> Vec<(ServerAddress, Change)> {
        let seen = |(server, member): (&ServerAddress, &Member)| {
            let is_sick = membership.trust_in(now, member) == Trust::Sick || member.health().distrust().is_some();
            let has_broken_disk = member.health().sick_by_own_word().is_some() && !member.health().has_stuck_disk();
            (
                server.clone(),
                Server { run: member.details().map(|details| details.incarnation), is_sick, has_broken_disk },
            )
        };
        let before = std::mem::replace(&mut self.0, membership.members().map(seen).collect());
        let mut changes = Vec::new();
        for (server, seen) in &self.0 {
            let (run, was_sick) = before.get(server).map_or((None, false), |known| (Some(known.run), known.is_sick));
            match run {
                None => changes.push((server.clone(), Change::Came)),
                Some(run) if run != seen.run => changes.push((server.clone(), Change::Restarted)),
                Some(_) => {}
            }
            if seen.has_broken_disk && !before.get(server).is_some_and(|known| known.has_broken_disk) {
                changes.push((server.clone(), Change::DiskBroken));
            }
            match (was_sick, seen.is_sick) {
                (false, true) if !seen.has_broken_disk => {
                    let ailment = membership.member(server).and_then(|member| member.health().ailment(now));
                    let why = ailment.map(|ailment| ailment.symptom.to_string()).unwrap_or_default();
                    changes.push((server.clone(), Change::Sick(why)));
                }
                (true, false) if !seen.has_broken_disk => changes.push((server.clone(), Change::WellAgain)),
                (_, _) => {}
            }
        }
        let is_missed = |server: &ServerAddress| membership.missed().any(|(missed, _)| missed == server);
        let gone = before.keys().filter(|server| !self.0.contains_key(*server));
        changes.extend(gone.map(|server| {
            let turned_away = membership.turned_away(now).find(|(known, _)| *known == server);
            let change = match turned_away {
                Some((_, known)) => Change::TurnedAway(known.failure.to_string()),
                None if is_missed(server) => Change::Missed,
                None => Change::LeftAsItShould,
            };
            (server.clone(), change)
        }));
        changes
    }
}

impl Change {
    fn log(self, server: &ServerAddress, folder: Option<&FolderName>, endpoint: Option<&ServerAddress>) {
        let (folder, endpoint) = (folder.map(FolderName::as_str), endpoint.map(ServerAddress::as_str));
        match self {
            Self::Came => tracing::info!(%server, folder, endpoint, "a data server has joined"),
            Self::Restarted => tracing::info!(%server, folder, endpoint, "a data server has restarted"),
            Self::Missed => {
                tracing::warn!(%server, folder, endpoint, "a data server is gone: its heartbeats have stopped")
            }
            Self::TurnedAway(why) => {
                tracing::warn!(%server, folder, endpoint, %why, "a data server sends heartbeats, but is no longer used");
            }
            Self::LeftAsItShould => tracing::info!(%server, folder, endpoint, "a data server has left the store"),
            Self::Sick(why) => {
                let told = "a data server is unhealthy: until it recovers, it is used only for probes";
                tracing::warn!(%server, folder, endpoint, %why, "{told}");
            }
            Self::DiskBroken => {
                let told = "a data server reports that its disk has failed; see its log";
                tracing::warn!(%server, folder, endpoint, "{told}");
            }
            Self::WellAgain => tracing::info!(%server, folder, endpoint, "a data server has recovered"),
        }
    }
}

#[cfg(test)]
mod tests {
    use lode_core::cluster::wire::{DiskFault, Heartbeat, HeartbeatDetails, SoftwareVersion};
    use lode_core::http::transfer::TransferFailure;
    use lode_core::redundancy::space::Space;

    use super::*;

    const EXPIRY: Duration = Duration::from_secs(10);

    fn heartbeat(address: &str, run: u64, draining: bool) -> Heartbeat {
        let details = HeartbeatDetails {
            incarnation: Incarnation::new(run),
            space: Space { free_bytes: 1, total_bytes: 2 },
            accepts_writes: true,
            zone: None,
            draining,
            damaged_blobs: 0,
            software: SoftwareVersion::of_this_crate(),
        };
        Heartbeat { address: address.parse().unwrap(), details: Some(details) }
    }

    #[test]
    fn each_change_is_told_once() {
        let (mut membership, mut seen) = (Membership::new(EXPIRY, 9), Seen::default());
        let mut told = |membership: &Membership| -> Vec<(String, Change)> {
            seen.look(membership, Instant::START)
                .into_iter()
                .map(|(server, change)| (server.to_string(), change))
                .collect()
        };
        membership.bus_up(Instant::START);
        membership.heard(Instant::START, heartbeat("a:1", 1, false));
        membership.heard(Instant::START, heartbeat("b:1", 1, true));
        assert_eq!(told(&membership), [("a:1".to_owned(), Change::Came), ("b:1".to_owned(), Change::Came)]);
        membership.heard(Instant::START, heartbeat("a:1", 2, false));
        assert_eq!(told(&membership), [("a:1".to_owned(), Change::Restarted)]);
        assert_eq!(told(&membership), []);
        let failure = TransferFailure::TimedOut;
        (0..3).for_each(|_| membership.note_failure(Instant::START, &"a:1".parse().unwrap(), &failure));
        let why = "it did not answer in time".to_owned();
        assert_eq!(told(&membership), [("a:1".to_owned(), Change::Sick(why))]);
        assert_eq!(told(&membership), []);
        membership.heard(Instant::START, heartbeat("a:1", 3, false));
        assert_eq!(told(&membership), [("a:1".to_owned(), Change::Restarted), ("a:1".to_owned(), Change::WellAgain)]);
        membership.disk_told(Instant::START, &"a:1".parse().unwrap(), Some(DiskFault::Broken));
        assert_eq!(told(&membership), [("a:1".to_owned(), Change::DiskBroken)]);
        assert_eq!(told(&membership), []);
        membership.expire(Instant::START + EXPIRY);
        assert_eq!(told(&membership), [("a:1".to_owned(), Change::Missed), ("b:1".to_owned(), Change::LeftAsItShould)]);
    }
}
