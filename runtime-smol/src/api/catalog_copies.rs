//! Describes the copies of the catalog, and which failures they survive.
//!
//! `GET /cluster` and the start message of `lode server` share these JSON fields and this wording.

use lode_core::catalog::mirror::{CopyStatus, MirrorStatus};
use lode_core::catalog::postgres::standbys::Replication;
use serde::Serialize;

use super::standbys::{self, Database};

/// The fields that describe the catalog's copies. All are absent if there is nothing to report.
#[derive(Debug, Default, Serialize)]
pub struct CatalogCopies {
    #[serde(skip_serializing_if = "Option::is_none")]
    mirror: Option<Mirror>,
    #[serde(skip_serializing_if = "Option::is_none")]
    single_copy: Option<Location>,
    #[serde(skip_serializing_if = "Option::is_none")]
    database: Option<Database>,
    /// The same facts as lines of text.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    fault_tolerance: Vec<String>,
}

/// See [`MirrorStatus`].
#[derive(Debug, Serialize)]
struct Mirror {
    wanted_copies: usize,
    copies: Vec<Location>,
    filling: Option<Filling>,
    survives: usize,
    survives_with_writes: usize,
    survives_while_stopped: usize,
    voters: Vec<String>,
    dropped_copies: u64,
    repaired_pages: u64,
}

#[derive(Debug, Serialize)]
struct Location {
    directory: String,
    /// `None` for a catalog directory.
    disk: Option<String>,
}

#[derive(Debug, Serialize)]
struct Filling {
    #[serde(flatten)]
    location: Location,
    copied_bytes: u64,
    total_bytes: u64,
}

impl CatalogCopies {
    /// Describes a mirrored catalog.
    #[must_use]
    pub fn mirrored(status: &MirrorStatus) -> Self {
        let filling = status.filling.as_ref().map(|filling| Filling {
            location: Location::of(&filling.copy),
            copied_bytes: filling.copied_bytes,
            total_bytes: filling.total_bytes,
        });
        let mirror = Mirror {
            wanted_copies: status.wanted_copies,
            copies: status.copies.iter().map(Location::of).collect(),
            filling,
            survives: status.survives,
            survives_with_writes: status.survives_with_writes,
            survives_while_stopped: status.survives_while_stopped,
            voters: status.voters.iter().map(ToString::to_string).collect(),
            dropped_copies: status.dropped_copies,
            repaired_pages: status.repaired_pages,
        };
        let mut lines = vec![describe_copies(status)];
        if let Some(filling) = &status.filling {
            lines.push(format!("filling a new copy in {}: {}% done", filling.copy.directory, filling.percent()));
        }
        lines.extend(describe_confirmation(status));
        Self { mirror: Some(mirror), fault_tolerance: lines, ..Self::default() }
    }

    /// Describes a catalog that is not mirrored, in a store whose objects survive the loss of `spare_disks` disks. If they
    /// survive none, the catalog is no weaker than the objects, and there is nothing to report.
    #[must_use]
    pub fn single(copy: &CopyStatus, spare_disks: usize) -> Self {
        if spare_disks == 0 {
            return Self::default();
        }
        let lines = vec![
            format!("1 copy, in {}; if that disk fails, the server must rebuild the catalog", copy.directory),
            "to mirror the catalog, restart with `--catalog-copies auto`".to_owned(),
        ];
        Self { single_copy: Some(Location::of(copy)), fault_tolerance: lines, ..Self::default() }
    }

    pub(super) fn in_postgres(replication: &Replication) -> Self {
        Self {
            database: Some(Database::new(replication)),
            fault_tolerance: standbys::describe(replication),
            ..Self::default()
        }
    }

    /// The description for people. It is empty if there is nothing to report.
    #[must_use]
    pub fn lines(&self) -> &[String] {
        &self.fault_tolerance
    }
}

impl Location {
    fn of(copy: &CopyStatus) -> Self {
        Self { directory: copy.directory.clone(), disk: copy.disk.map(|disk| disk.to_string()) }
    }
}

fn describe_copies(status: &MirrorStatus) -> String {
    let count = match status.copies.len() {
        0 => return "no working copy".to_owned(),
        copies if copies < status.wanted_copies => format!("{copies} of {} copies", status.wanted_copies),
        1 => "1 copy".to_owned(),
        copies => format!("{copies} copies"),
    };
    let directories: Vec<&str> = status.copies.iter().map(|copy| copy.directory.as_str()).collect();
    let tolerance = match status.survives {
        0 => "does not survive the loss of its disk".to_owned(),
        1 => "survives the loss of any 1 disk".to_owned(),
        disks => format!("survives the loss of any {disks} disks"),
    };
    format!("{count}, in {}; {tolerance}", directories.join(", "))
}

/// Says after which loss the catalog survives, but the store cannot go on by itself.
fn describe_confirmation(status: &MirrorStatus) -> Option<String> {
    let one_more_than = |survived: usize| match survived {
        0 => "a disk fails".to_owned(),
        survived => format!("{} disks fail", survived + 1),
    };
    let case = if status.survives_with_writes < status.survives {
        format!("if {}, writes need", one_more_than(status.survives_with_writes))
    } else if status.survives_while_stopped < status.survives {
        format!("if {} while the server is stopped, its next start needs", one_more_than(status.survives_while_stopped))
    } else {
        return None;
    };
    Some(format!("{case} your confirmation (`--recover-without-missing-disks`)"))
}

#[cfg(test)]
mod tests {
    use lode_core::base::address::DiskId;
    use lode_core::catalog::mirror::FillStatus;
    use serde_json::json;

    use super::*;

    fn copy_on(number: u64) -> CopyStatus {
        CopyStatus { directory: format!("/d{number}"), disk: Some(DiskId::new(number)) }
    }

    fn three_copies() -> MirrorStatus {
        MirrorStatus {
            wanted_copies: 3,
            copies: vec![copy_on(1), copy_on(2), copy_on(3)],
            survives: 2,
            survives_with_writes: 2,
            survives_while_stopped: 2,
            ..MirrorStatus::default()
        }
    }

    #[test]
    fn a_complete_mirror_takes_one_line() {
        let described = CatalogCopies::mirrored(&three_copies());
        assert_eq!(described.lines(), ["3 copies, in /d1, /d2, /d3; survives the loss of any 2 disks"]);
    }

    #[test]
    fn a_new_copy_is_shown_with_its_progress() {
        let copy = CopyStatus { directory: "/ssd".to_owned(), disk: None };
        let status = MirrorStatus {
            wanted_copies: 2,
            copies: vec![copy_on(1)],
            filling: Some(FillStatus { copy, copied_bytes: 3, total_bytes: 4 }),
            ..MirrorStatus::default()
        };
        let described = CatalogCopies::mirrored(&status);
        assert_eq!(
            described.lines(),
            ["1 of 2 copies, in /d1; does not survive the loss of its disk", "filling a new copy in /ssd: 75% done"]
        );
        let filling = json!({"directory": "/ssd", "disk": null, "copied_bytes": 3, "total_bytes": 4});
        assert_eq!(json!(described)["mirror"]["filling"], filling);
    }

    #[test]
    fn a_loss_that_needs_a_confirmation_is_named() {
        for (survives_with_writes, survives_while_stopped, case) in [
            (2, 1, "if 2 disks fail while the server is stopped, its next start needs your confirmation"),
            (0, 0, "if a disk fails, writes need your confirmation"),
        ] {
            let status = MirrorStatus { survives_with_writes, survives_while_stopped, ..three_copies() };
            let described = CatalogCopies::mirrored(&status);
            assert!(described.lines()[1].starts_with(case), "{described:?}");
        }
    }

    #[test]
    fn a_single_copy_is_reported_only_if_the_objects_survive_more() {
        assert_eq!(json!(CatalogCopies::single(&copy_on(1), 0)), json!({}));
        let described = CatalogCopies::single(&copy_on(1), 1);
        assert_eq!(json!(described)["single_copy"]["directory"], "/d1");
        assert!(described.lines()[1].contains("--catalog-copies auto"), "{described:?}");
    }
}
