//! Waits for the missing disks of a store whose start cannot know that its catalog is current.
//!
//! The server holds only its ports meanwhile, and starts from the beginning when a disk has returned.

use std::collections::{BTreeMap, BTreeSet};
use std::path::Path;
use std::thread;
use std::time::Duration;

use async_io::Timer;
use lode_core::api_server::verdict::Cause;
use lode_core::base::address::DiskId;
use lode_core::data_server::disk_set::CatalogLoss;
use lode_smol::base::shutdown::Shutdown;
use lode_smol::node::start::Notice;
use rustix::fs::Access;
use serde_json::json;
use smol::channel::{Receiver, Sender};
use smol::future::or;

use super::disk_file::disk_in;
use super::folder::Dir;
use super::ports::Ports;
use super::settings::Settings;
use super::store::Store;
use super::systemd;

const POLL_PERIOD: Duration = Duration::from_millis(500);

/// Disks are mounted one after the other, and one that comes after the start is not used. So this must pass without another one.
const SETTLE_TIME: Duration = Duration::from_secs(10);

/// How often systemd is told that the start goes on.
const REMINDER_PERIOD: Duration = Duration::from_secs(60);

/// The disks without which a start cannot go on.
pub(super) struct Absence {
    /// The last directory of each.
    disks: BTreeMap<DiskId, String>,
    reason: Reason,
}

enum Reason {
    OutdatedCatalog,
    LostCatalog(CatalogLoss),
    /// These directories are empty or not filled yet, and too few other disks are left to fill them.
    EmptyDirectories(Vec<String>),
}

/// Who reads a message.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) enum Audience {
    /// The log, or a client on this machine.
    Local,
    /// Clients without an access key learn no paths.
    Anybody,
}

impl Absence {
    fn new(store: &Store, reason: Reason) -> Self {
        let working = store.working();
        let absent = store.set.disks.iter().filter(|(disk, _)| !working.contains(disk));
        Self { disks: absent.map(|(disk, place)| (*disk, place.folder.clone())).collect(), reason }
    }

    pub(super) fn with_outdated_catalog(store: &Store) -> Self {
        Self::new(store, Reason::OutdatedCatalog)
    }

    pub(super) fn with_lost_catalog(store: &Store, loss: &CatalogLoss) -> Self {
        Self::new(store, Reason::LostCatalog(loss.clone()))
    }

    pub(super) fn with_empty_directories(store: &Store) -> Self {
        let unfilled = store.disks.iter().filter(|disk| disk.is_unfilled).map(|disk| disk.dir.to_string());
        Self::new(store, Reason::EmptyDirectories(unfilled.collect()))
    }

    /// The message for S3 clients.
    pub(super) fn for_clients(&self) -> String {
        format!(
            "The server waits for the missing disks {}. `lode status` says what to do.",
            self.names(Audience::Anybody)
        )
    }

    /// What the HTTP API answers, including the part of `GET /cluster` that is known without a catalog.
    pub(super) fn notice(&self, audience: Audience) -> Notice {
        let finding = json!({
            "cause": Cause::DiskMissing.as_str(),
            "severity": "critical",
            "server": null,
            "summary": self.summary(audience),
            "remedy": self.remedy(),
        });
        let disks = self.disks.iter().map(|(disk, folder)| {
            json!({ "address": disk.to_string(), "folder": (audience == Audience::Local).then_some(folder) })
        });
        let cluster = json!({ "verdict": [finding], "awaited_disks": disks.collect::<Vec<_>>() });
        Notice { reason: format!("{} {}", self.summary(audience), self.remedy()), cluster: Some(cluster.to_string()) }
    }

    fn names(&self, audience: Audience) -> String {
        let names = self.disks.iter().map(|(disk, folder)| match audience {
            Audience::Local => format!("{disk} ({folder})"),
            Audience::Anybody => disk.to_string(),
        });
        names.collect::<Vec<_>>().join(", ")
    }

    fn summary(&self, audience: Audience) -> String {
        let reason = match &self.reason {
            _ if audience == Audience::Anybody => "Its log names their directories.".to_owned(),
            Reason::OutdatedCatalog => "They may hold changes that the other disks lack.".to_owned(),
            Reason::LostCatalog(loss) => {
                format!("The catalog is lost, because {loss}, and objects may exist only on those disks.")
            }
            Reason::EmptyDirectories(directories) => format!(
                "Objects may exist only on those disks, because these are empty or not filled yet: {}.",
                directories.join(", ")
            ),
        };
        format!("The server waits for the missing disks {}, and answers 503. {reason}", self.names(audience))
    }

    fn remedy(&self) -> String {
        let alternative = match self.reason {
            Reason::OutdatedCatalog => {
                " To rescue files from the old state, restart it with `--read-only-without-missing-disks`."
            }
            Reason::LostCatalog(_) => "",
            Reason::EmptyDirectories(_) => " To decide later, restart it without the empty directories.",
        };
        format!(
            "Mount them at directories that the server was given, and it continues by itself. If they are lost, restart it \
             with `--recover-without-missing-disks`.{alternative}"
        )
    }
}

/// Watches the server's directories from the first wait on, until it is dropped.
pub(super) struct Waiting<'a> {
    settings: &'a Settings,
    /// Gets each disk that appears. One that appears and still does not work is not reported again, so it causes only one attempt.
    arrivals: Option<Receiver<DiskId>>,
}

impl<'a> Waiting<'a> {
    pub(super) const fn new(settings: &'a Settings) -> Self {
        Self { settings, arrivals: None }
    }

    /// Answers clients with 503, until disks have returned or the server is to stop. This blocks.
    pub(super) fn wait(&mut self, absence: &Absence, ports: &Ports, shutdown: &Shutdown) {
        let settings = self.settings;
        let arrivals = self.arrivals.get_or_insert_with(|| watch_all(settings));
        let message = absence.notice(Audience::Local).reason;
        tracing::error!("{message}");
        let remind_systemd = async {
            loop {
                systemd::still_starting(&message);
                Timer::after(REMINDER_PERIOD).await;
            }
        };
        let answering = or(ports.serve_absence(settings, absence), remind_systemd);
        let returning = await_return(arrivals, absence.disks.keys().copied().collect());
        smol::block_on(or(or(shutdown.requested(), returning), answering));
    }
}

/// Waits until all of these disks are back, or some of them are and no more follow.
async fn await_return(arrivals: &Receiver<DiskId>, mut missing: BTreeSet<DiskId>) {
    let mut settled = Timer::never();
    loop {
        let has_settled = async {
            (&mut settled).await;
            None
        };
        let Some(disk) = or(async { arrivals.recv().await.ok() }, has_settled).await else { return };
        if missing.remove(&disk) {
            tracing::info!("{disk} is back");
            if missing.is_empty() {
                return;
            }
            settled = Timer::after(SETTLE_TIME);
        }
    }
}

/// Each directory gets a thread of its own, because a failing disk may block it forever.
fn watch_all(settings: &Settings) -> Receiver<DiskId> {
    let (sender, arrivals) = smol::channel::unbounded();
    for folder in &settings.folders {
        let folder = folder.clone();
        let sender = sender.clone();
        thread::spawn(move || watch(&folder, &sender));
    }
    arrivals
}

fn watch(folder: &Path, arrivals: &Sender<DiskId>) {
    let system = Dir::unresolved(folder).system();
    let mut last = None;
    while !arrivals.is_closed() {
        // A file system that has become read-only still shows its disk, but counts as failed until it is mounted again.
        let found = disk_in(folder).filter(|_| rustix::fs::access(&system, Access::WRITE_OK).is_ok());
        if let Some(disk) = found.filter(|_| found != last) {
            _ = arrivals.try_send(disk);
        }
        last = found;
        thread::sleep(POLL_PERIOD);
    }
}
