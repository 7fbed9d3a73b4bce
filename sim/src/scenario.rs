//! Named plans with a story: what happens, how the seed (the Go system that Lode started from) behaved, and what Lode
//! must do.
//!
//! This floor may use those up to `run`.
//!
//! Every run checks the rules that hold in all runs. A scenario also checks the result of this particular run, so it is
//! both a test and a page of the handbook. [`ALL`] lists the scenarios; `lode-sim --scenarios` prints their stories.
//!
//! To write one, build the plan with [`Story`] and check the run with [`Seen`]:
//!
//! ```
//! use lode_sim::base::node::Node::{Api, Data};
//! use lode_sim::plan::FaultKind;
//! use lode_sim::scenario::{Scenario, Seen, Story, play};
//! use lode_sim::base::trace::Keep;
//!
//! const SILENT: Scenario = Scenario {
//!     name: "nobody-says-no-for-another",
//!     story: "One of two data servers is cut off. Nobody knows what it holds, so the answer is not 404.",
//!     plan: || {
//!         let cut_off = FaultKind::Isolated { node: Data(2) };
//!         Story::new(1, 2).at(8.0).get(Api(1), 0).fault(7.0, 60.0, cut_off).plan()
//!     },
//!     expect: |run| Seen::new(run).refused(8.0, 503, "unanswered"),
//! };
//!
//! assert!(play(&SILENT, Keep::Nothing).violations.is_empty());
//! ```

mod answers;
mod bus;
mod catalog;
mod copies;
mod disks;
mod erasure;
/// The sixteen observed failures of the seed (core/docs/seed.md §4), each replayed with Lode instead.
mod failures {
    pub(super) mod bus;
    pub(super) mod disks;
    pub(super) mod transfers;
}
mod hardware;
mod lasting;
mod membership;
mod mixed;
mod rebalancing;
mod recovery;
mod s3;
mod seen;
mod story;
#[cfg(test)]
mod tests;
mod transfers;
mod undo;
mod upkeep;
mod versions;

use self::failures::{bus as bus_failures, disks as disk_failures, transfers as transfer_failures};
pub use self::seen::{Seen, ensure, expect_outcome, expect_within, second, told};
pub use self::story::{SETTLED, Story};
use crate::base::node::Node;
use crate::base::trace::{Keep, MarkKind, Record, Trace};
use crate::history::Violation;
use crate::history::outcome::Run;
use crate::plan::Plan;
use crate::run;

/// Body lengths in bytes. `SMALL` is transferred instantly. `HELD` is short enough for the API server to buffer until
/// it is stored, and takes 5 ms to transfer. `LARGE` is too long to buffer, and takes 100 ms.
mod sizes {
    pub(super) const SMALL: u64 = 1_000;
    pub(super) const HELD: u64 = 500_000;
    pub(super) const LARGE: u64 = 10_000_000;
}

/// Checker name of the violation that reports a scenario's unmet expectation.
pub const CHECKER: &str = "story";

/// A named plan and the expected result of its run.
#[derive(Debug, Clone, Copy)]
pub struct Scenario {
    /// In lower case, with hyphens.
    pub name: &'static str,
    /// What happens and what is expected, for human readers.
    pub story: &'static str,
    pub plan: fn() -> Plan,
    /// Checks the run, which has its records. The error is a sentence that says what happened instead.
    pub expect: fn(&Run) -> Result<(), String>,
}

pub const ALL: &[Scenario] = &[
    bus_failures::BROKER_RESTART,
    bus_failures::NO_BROKER_AT_THE_START,
    transfer_failures::HOLDER_KILLED_DURING_GET,
    transfer_failures::TARGET_KILLED_DURING_PUT,
    transfer_failures::WRITES_TO_A_DEAD_SERVER,
    transfer_failures::CLIENT_STOPS_HALF_WAY,
    disk_failures::OVERWRITE_IN_PLACE,
    disk_failures::DISK_FULL,
    disk_failures::TWO_COPIES,
    bus_failures::MALFORMED_MESSAGES,
    bus_failures::TRAVERSAL,
    transfer_failures::CLIENTS_HANG_UP,
    bus_failures::QUEUES_LEFT_BEHIND,
    bus_failures::ALL_DATA_SERVERS_PAUSED,
    bus_failures::FIFTY_READERS_AT_ONCE,
    disk_failures::REFUSED_BY_THE_DISK,
    bus::DOWN_UNDER_LOAD,
    bus::BACK,
    bus::HANGS,
    bus::QUEUE_LOST,
    bus::LATE_BINDING,
    bus::LOST_MESSAGES,
    bus::DOUBLED_AND_REORDERED,
    bus::ONE_WAY,
    membership::EXACT,
    membership::EXACT_BY_ITS_OWN_CLOCK,
    membership::CLOCK_STANDS_STILL,
    membership::CLOCK_CHANGES_IN_A_PAUSE,
    membership::WALL_CLOCKS_STEP,
    membership::HELLO,
    membership::JOINS,
    membership::RESTARTED,
    membership::PAUSED,
    answers::ONE_ROUND_TRIP,
    answers::NO_404_WHILE_ONE_IS_SILENT,
    answers::NOBODY_THERE,
    answers::HEAD_FIRST,
    answers::BUSY,
    transfers::HELD_GOES_ELSEWHERE,
    transfers::STREAMED_IS_REFUSED,
    transfers::SILENT_SERVER_AVOIDED,
    transfers::ANSWER_LOST,
    transfers::TRUNCATED,
    transfers::STALLED_UPLOADS,
    transfers::API_KILLED,
    disks::POWER_LOST_AT_RENAME,
    disks::POWER_LOST_AGAIN,
    disks::SYNCED_OUT_OF_ORDER,
    disks::KILLED_BETWEEN_EFFECTS,
    disks::KILLED_WHILE_COMMITTING,
    disks::BIT_ROT,
    disks::FULL_GOES_ELSEWHERE,
    disks::READ_ONLY,
    disks::UNREADABLE,
    disks::BLANK,
    disks::SLOW,
    mixed::SEED_BOTH_WAYS,
    mixed::SEED_KILLED_DURING_GET,
    mixed::ONE_ADDRESS_FOR_TWO,
    mixed::EVERYBODY_RESTARTS,
    versions::OVERWRITES,
    versions::ONE_WINNER,
    versions::TOMBSTONE,
    versions::OLD_VERSIONS,
    versions::PAGES,
    versions::TWO_OF_SIX_KILLED,
    versions::COPY_LOST_ON_THE_WAY,
    versions::NO_QUORUM,
    versions::LATE_COPY,
    versions::WRONG_NOTES,
    versions::API_KILLED_BEFORE_COMMIT,
    versions::ANSWER_LOST,
    catalog::BROKEN_OFF,
    catalog::FAILOVER,
    catalog::FAILOVER_ON_THE_WAY,
    catalog::DELETE_UNKNOWN_TWICE,
    catalog::DOWN,
    catalog::CUT_OFF,
    catalog::SLOW,
    catalog::CLOCK_STEPS,
    upkeep::GONE,
    upkeep::BACK,
    upkeep::BLANK,
    upkeep::FLAPPING,
    upkeep::REPAIRED_BEFORE_GIVEN_UP,
    upkeep::REPAIRER_KILLED,
    upkeep::NEVER_COMMITTED,
    upkeep::TAKEN_FOR_OLD,
    upkeep::ASKED_TOO_LATE,
    upkeep::DRAINED,
    upkeep::ROT,
    upkeep::RETIRED_UNHEARD,
    upkeep::DISK_FAILED,
    hardware::ALL_ASLEEP,
    hardware::LAST_ASLEEP,
    hardware::ASLEEP_WITHOUT_CATALOG,
    hardware::MACHINES,
    rebalancing::NEW_DISK,
    rebalancing::PAUSED,
    rebalancing::INTERRUPTED,
    erasure::TWO_GONE,
    erasure::THREE_GONE,
    erasure::ONE_HANGS,
    erasure::THERE_AND_BACK,
    erasure::NOT_APART,
    erasure::NOT_COMPLETE,
    erasure::ONE_MACHINE,
    erasure::MACHINE_AWAY,
    erasure::DRAIN_WAITS,
    erasure::DRAIN_BESIDE_SICK,
    lasting::DISK_HANGS,
    lasting::NO_QUORUM,
    lasting::HALF_OPEN,
    lasting::HOLDERS_HANG,
    lasting::SLOW_START,
    lasting::MUTE,
    lasting::DEAD_WITHOUT_BROKER,
    lasting::NEEDED,
    lasting::REPAIRS_GO_ON,
    lasting::STALLED_SOURCE,
    lasting::ZONES_ARE_KEPT,
    lasting::SET_BACK,
    lasting::LAGGING_STANDBY,
    recovery::TWICE,
    recovery::INTERRUPTED,
    undo::RECOVERED,
    undo::JUMP,
    undo::GAP,
    undo::THEFT,
    copies::KILLED,
    copies::TROUBLED,
    copies::RIVAL,
    copies::FULL,
    copies::NO_DELETES,
    copies::RECOVERED,
    copies::QUIRKY_SOURCE,
    copies::QUIRKY_TARGET,
    s3::TWICE,
    s3::ABORTED,
    s3::REMOVED_MEANWHILE,
    s3::PARTS_COPIED,
    s3::SHARED,
    s3::TOMBSTONES_EXPIRE,
];

#[must_use]
pub fn named(name: &str) -> Option<&'static Scenario> {
    ALL.iter().find(|scenario| scenario.name == name)
}

/// Runs the scenario. If the expectation is not met, the run gets a violation of [`CHECKER`] that says why.
///
/// # Panics
/// If a state machine fails one of its own assertions.
#[must_use]
pub fn play(scenario: &Scenario, keep: Keep) -> Run {
    let mut run = run::run(&(scenario.plan)(), Keep::Records);
    scenario.judge(&mut run);
    if keep != Keep::Records {
        run.trace = kept(&run.trace, keep);
    }
    run
}

impl Scenario {
    /// Checks a run of this scenario's plan, which must have its records. Adds a violation if the expectation is not
    /// met.
    pub fn judge(&self, run: &mut Run) {
        let Err(text) = (self.expect)(run) else { return };
        // An unmet expectation shows at the end of the run and belongs to no particular node.
        let (at, node) = (run.history.end, Node::Broker);
        let told = format!("{CHECKER}: {text}");
        run.trace.note(|| Record::Mark { at, node, kind: MarkKind::Violation, text: told });
        run.violations.push(Violation { at, checker: CHECKER, node, text });
    }
}

/// Copies a full trace into one that keeps less.
fn kept(trace: &Trace, keep: Keep) -> Trace {
    let mut kept = Trace::new(keep);
    for record in trace.records() {
        kept.note(|| record.clone());
    }
    kept
}
