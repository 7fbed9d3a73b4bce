//! Records: the few small facts that are not about objects, and the procedures that read and change them.
//!
//! A catalog has one table of records, indexed by kind and key. It only has to read records and to replace one by another. All
//! other logic is in a [`Procedure`], which is written once for all catalogs. Each kind has a submodule with its procedures.
//!
//! A *run* is one process of an API server, from its start until it exits. A *courier* delivers events to one target.
//! A *sick report* lists the data servers that one run finds unhealthy. The kind `upkeep` is for background maintenance, and the
//! kind `lease` only for the task that carries out lifecycle rules.
//!
//! | kind          | key                      | members of the value, which is a JSON object            |
//! |---------------|--------------------------|---------------------------------------------------------|
//! | `access key`  | its id                   | `secret`, `name`, `access`, `is_enabled`, `created`     |
//! | `identity`    | its kind and name        | those of a user, group, policy or service account       |
//! | `target`      | its kind and id          | those of an event target or replica, or of its progress |
//! | `import`      | the bucket, or `users`   | what an import has left behind                          |
//! | `courier`     | the target               | `holder`, `until`, the last `error`                     |
//! | `sick report` | the run of an API server | `servers`, `until`                                      |
//! | `lease`       | the task                 | `holder`, `until`                                       |
//! | `upkeep`      | the task                 | `lease`, the last `result`, `is_paused`                 |
//! | `run`         | the run of an API server | `first` and `last` blob, `renewals`, `is_closed`        |
//! | `roster`      | the run of an API server | `name`, `machine`, `settings`, its clock, when `seen`   |
//! | `activity`    | an API server            | a post's `text`, when `posted`, and `until` when        |
//! | `trace watch` | a trace                  | the same                                                |
//! | `trace`       | the trace and a sequence | the same                                                |
//! | `logout`      | an access key's id       | its logged-out console `sessions`, `all_until`          |
//! | `recovery`    | `last`                   | `servers` that were read, `at` which time, `former_ids` |
//! | `store`       | `owners`                 | the `ids` on its disks, `for_new_disks`, `shares_all`   |
//!
//! Times are milliseconds since 1970 by the catalog's clock. An access key also has `metrics`, unless it sees all of them.

mod access_keys;
mod admin;
pub(super) mod admin_request;
mod board;
pub(super) mod courier_request;
mod couriers;
#[cfg(test)]
mod format_tests;
mod leases;
mod lifecycle;
mod logouts;
mod owners;
pub(super) mod procedure;
mod recovery;
mod roster;
mod runs;
mod sick_reports;
#[cfg(test)]
#[allow(clippy::wildcard_enum_match_arm, reason = "a test names the one answer that it expects")]
mod tests;

#[doc(hidden)]
pub use self::access_keys::manage_access_keys;
#[doc(hidden)]
pub use self::admin::admin_records;
pub(super) use self::admin::owner_of;
#[doc(hidden)]
pub use self::admin_request::{AdminRecordAnswer, AdminRecordRequest};
#[doc(hidden)]
pub use self::board::use_board;
#[doc(hidden)]
pub use self::courier_request::{CourierRequest, CourierStep};
#[doc(hidden)]
pub use self::couriers::{COURIER_LEASE, couriers};
#[doc(hidden)]
pub use self::leases::task_leases;
pub(crate) use self::leases::{REBALANCING, task_leases_of};
pub use self::lifecycle::take_lifecycle_turn;
pub use self::logouts::logouts;
#[doc(hidden)]
pub use self::owners::add_owners;
#[doc(hidden)]
pub use self::procedure::DamageReport;
pub use self::procedure::{DamagedRecord, Procedure, Write};
#[doc(hidden)]
pub use self::recovery::{add_former_id, read_former_ids, read_reading, store_reading};
#[doc(hidden)]
pub use self::roster::check_in;
#[doc(hidden)]
pub use self::runs::run_leases;
#[doc(hidden)]
pub use self::sick_reports::exchange_sick_reports;
pub use crate::compat::catalog::{access_keys, former_ids, leases, note_former_id, note_reading, reading, report_sick};
