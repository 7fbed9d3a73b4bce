//! Tests of the mirror with real SQLite.
//!
//! | file            | content                                                                   |
//! |-----------------|---------------------------------------------------------------------------|
//! | `model.rs`      | disks in memory, which lose unsynced changes in a power cut               |
//! | `workload.rs`   | numbered transactions, and what the database must contain after them      |
//! | `power_cuts.rs` | random power cuts and disk failures                                       |
//! | `faults.rs`     | one fault at a time: flipped bits, and disks that are frozen, full or dead |
//! | `commands.rs`   | a second connection through the socket, with real directories             |

mod commands;
mod faults;
mod model;
mod power_cuts;
mod workload;

use std::path::Path;
use std::thread;
use std::time::{Duration, Instant};

use lode_core::base::address::DiskId;
use lode_core::catalog::mirror::{Site, SiteRole, StartDecision};

use super::{Mirror, MirrorSite, MirrorSurvey, Purpose, Series, create};

const SERIES: Series = Series(1);

/// Only a test that fails waits for this long.
const PATIENCE: Duration = Duration::from_secs(60);

fn shown_path() -> &'static Path {
    Path::new("catalog.db")
}

fn disk_id(disk: usize) -> DiskId {
    DiskId::new(disk as u64)
}

/// A data disk that is a device of its own.
fn site_on(disk: usize) -> Site {
    let device = format!("device-{disk}").parse().unwrap();
    Site { disk: Some(disk_id(disk)), device, role: SiteRole::Allowed, is_healthy: true }
}

/// Creates a mirror whose only copy is in the first site.
fn create_mirror(sites: &[MirrorSite]) {
    let path = create(SERIES, sites).unwrap();
    let directory = &sites[0].directory;
    let database = directory.create(path.file_name().unwrap().to_str().unwrap()).unwrap();
    database.write(workload::template(), 0).unwrap();
    database.sync().unwrap();
    directory.sync().unwrap();
}

fn survey(sites: &[MirrorSite]) -> MirrorSurvey {
    MirrorSurvey::read(SERIES, sites).unwrap()
}

/// Starts a mirror, and waits until it has this many copies.
fn start(sites: &[MirrorSite], copies: usize) -> Mirror {
    let survey = survey(sites);
    let decision = survey.decide();
    let StartDecision::Open(opening) = decision else { panic!("the start has decided {decision:?}") };
    let mirror = survey.open(opening, Purpose::Serve { copies }, shown_path()).unwrap();
    wait_until("all copies are filled", || mirror.status().copies.len() == copies);
    mirror
}

/// The numbers of the disks that hold the members.
fn member_disks(mirror: &Mirror) -> Vec<usize> {
    let number = |id: Option<DiskId>| (0..usize::MAX).find(|disk| Some(disk_id(*disk)) == id).unwrap();
    mirror.status().copies.iter().map(|copy| number(copy.disk)).collect()
}

fn wait_until(what: &str, mut is_true: impl FnMut() -> bool) {
    let deadline = Instant::now() + PATIENCE;
    while !is_true() {
        assert!(Instant::now() < deadline, "timed out waiting until {what}");
        thread::sleep(Duration::from_millis(2));
    }
}
