//! The lines of `lode status` about background maintenance: the copy check, repairs, rebalancing, and data that is set aside.

use serde::Deserialize;

use super::{duration, versions};
use crate::cli::table::Tone;
use crate::startup::progress::{counted, size};

#[derive(Debug, Deserialize)]
pub(super) struct Upkeep {
    #[serde(rename = "wanted")]
    wanted_copies: usize,
    /// The result of the last complete copy check.
    #[serde(rename = "counted")]
    last_check: Option<CopyCheck>,
    /// How many blobs the running copy check has counted. `None` if no check is running.
    #[serde(rename = "counting")]
    blobs_counted_so_far: Option<u64>,
    repair: Repair,
    /// Zero from older servers that set nothing aside.
    #[serde(default)]
    set_aside: SetAside,
    rebalancing: Option<Rebalancing>,
}

#[derive(Debug, Deserialize)]
struct Rebalancing {
    state: String,
    emptiest_percent: u64,
    fullest_percent: u64,
    moved_bytes: u64,
    left_bytes: u64,
}

/// Copies of which the catalog does not know whether they ever belonged to a version.
#[derive(Debug, Default, Deserialize)]
struct SetAside {
    copies: u64,
    bytes: u64,
}

/// The result of a copy check. It counts blobs, which the output calls versions.
#[derive(Debug, Deserialize)]
struct CopyCheck {
    ago_ms: u64,
    blobs: u64,
    /// How many blobs have too few copies.
    short: u64,
    /// How many blobs have no copy at all.
    without_copy: u64,
    /// How many blobs are not repaired yet, because their data servers may come back.
    #[serde(default)]
    awaited: u64,
    /// Whether something has changed since the check began. A new check then starts soon.
    #[serde(default)]
    outdated: bool,
    /// Whether copies were lost since the check began. The figures then assume the worst.
    #[serde(default)]
    worst_case: bool,
    by_copies: Vec<BlobsWithCopies>,
}

/// How many blobs have exactly this number of copies.
#[derive(Debug, Deserialize)]
struct BlobsWithCopies {
    copies: usize,
    blobs: u64,
}

#[derive(Debug, Deserialize)]
struct Repair {
    under_way: usize,
    /// The length of the repair queue.
    waiting: usize,
    /// All blobs that need a repair, including those for which the queue has no room. Zero from older servers.
    #[serde(default)]
    blobs_left: usize,
    bytes_to_copy: u64,
    time_left_ms: u64,
    /// `None` from older servers.
    time_is_known: Option<bool>,
    copies_made: u64,
    copies_failed: u64,
}

/// Whether all versions should have the same number of copies.
#[derive(Debug, Clone, Copy)]
pub(super) enum CopyTarget {
    Uniform,
    /// Redundancy settings or erasure coding are in use.
    Varies,
}

impl Upkeep {
    pub(super) fn render(&self, target: CopyTarget, colours: bool) -> String {
        let copies = match (&self.last_check, self.blobs_counted_so_far) {
            (Some(check), _) => self.render_check(check, target, colours),
            (None, Some(blobs)) => format!("being counted, {} so far", versions(blobs)),
            (None, None) => "not counted yet".to_owned(),
        };
        let repair = self.repair.render(self.last_check.as_ref(), colours);
        let mut text = format!("copies       {copies}\nrepair       {repair}\n");
        if let Some(rebalancing) = &self.rebalancing {
            text += &rebalancing.render(colours);
        }
        let SetAside { copies, bytes } = self.set_aside;
        if copies > 0 {
            text += &format!("set aside    {copies} copies ({}) that belong to no known version\n", size(bytes));
        }
        text
    }

    fn render_check(&self, check: &CopyCheck, target: CopyTarget, colours: bool) -> String {
        let CopyCheck { short, without_copy, .. } = check;
        let mut text = versions(check.blobs);
        // If nothing is missing, the breakdown only repeats the redundancy setting.
        if *short > 0 {
            for BlobsWithCopies { copies, blobs } in &check.by_copies {
                match target {
                    CopyTarget::Uniform => text += &format!(", {blobs} at {copies} of {}", self.wanted_copies),
                    CopyTarget::Varies => {
                        if let Some(spare) = copies.checked_sub(1) {
                            text += &format!(", {blobs} can lose {}", counted(spare as u64, "disk", "disks"));
                        }
                    }
                }
            }
        }
        let bound = if check.worst_case { "up to " } else { "" };
        let state = match (short, without_copy) {
            (0, _) if check.worst_case => Tone::Doubtful.paint("some copies may be missing", colours),
            (0, _) => Tone::Good.paint("all copies present", colours),
            (_, 0) => Tone::Doubtful.paint(&format!("{bound}{short} with too few copies"), colours),
            (_, _) => Tone::Bad
                .paint(&format!("{bound}{short} with too few copies, {bound}{without_copy} without any"), colours),
        };
        text += &format!(": {state}; counted {} ago", duration(check.ago_ms));
        if let Some(blobs) = self.blobs_counted_so_far {
            text += &Tone::Doubtful.paint(&format!(", being counted again: {blobs} so far"), colours);
        } else if check.outdated {
            text += &Tone::Doubtful.paint(", outdated: will be counted again soon", colours);
        }
        text
    }
}

impl Rebalancing {
    fn render(&self, colours: bool) -> String {
        let Self { state, emptiest_percent, fullest_percent, moved_bytes, left_bytes } = self;
        let activity = match state.as_str() {
            "even" => return String::new(),
            "paused" => Tone::Doubtful.paint("paused until `lode rebalance resume`", colours),
            "limited" => "no copy can move to the emptier ones".to_owned(),
            "moving" if *left_bytes == 0 => format!("{} moved, their space is being freed", size(*moved_bytes)),
            "moving" => format!("{} moved, about {} to go", size(*moved_bytes), size(*left_bytes)),
            _ => format!("about {} waiting to be moved", size(*left_bytes)),
        };
        format!("rebalancing  disks are {emptiest_percent} to {fullest_percent} % full: {activity}\n")
    }
}

impl CopyCheck {
    /// Explains why no repair is running or waiting.
    fn explain_idle_repair(&self) -> String {
        if self.worst_case {
            "waiting for the next copy check".to_owned()
        } else if self.short == 0 {
            "nothing to do".to_owned()
        } else if self.outdated {
            "nothing in progress".to_owned()
        } else if self.awaited == 0 {
            format!(
                "{} cannot be repaired now: no copy can be read, or no data server can store another copy",
                versions(self.short)
            )
        } else {
            format!("{} for data servers that may come back", counted(self.awaited, "version waits", "versions wait"))
        }
    }
}

impl Repair {
    fn render(&self, last_check: Option<&CopyCheck>, colours: bool) -> String {
        let under_way = self.under_way;
        // Older servers report only the length of the queue.
        let waiting = self.blobs_left.saturating_sub(under_way).max(self.waiting);
        let to_copy = size(self.bytes_to_copy);
        let mut text = if under_way == 0 && waiting == 0 {
            match last_check {
                Some(check) => check.explain_idle_repair(),
                None => "waiting for the first copy check".to_owned(),
            }
        } else if self.time_is_known == Some(false) {
            format!(
                "{under_way} in progress, at least {waiting} waiting: {to_copy} or more to copy, the time is not known yet"
            )
        } else {
            let time_left = duration(self.time_left_ms.max(1000));
            format!("{under_way} in progress, {waiting} waiting: {to_copy} to copy, about {time_left}")
        };
        text += &format!("; {} made", counted(self.copies_made, "copy", "copies"));
        if self.copies_failed > 0 {
            text += &Tone::Doubtful.paint(&format!(", {} failed", self.copies_failed), colours);
        }
        text
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn render(json: &str) -> String {
        serde_json::from_str::<Upkeep>(json).unwrap().render(CopyTarget::Uniform, false)
    }

    const REPAIR: &str = r#""repair": {"under_way": 2, "waiting": 3, "bytes_to_copy": 1048576, "time_left_ms": 2100,
        "copies_made": 7, "copies_failed": 1}"#;

    #[test]
    fn a_count_from_before_a_loss_does_not_say_that_all_copies_are_present() {
        for (short, expected) in [(0, ": some copies may be missing;"), (1, ": up to 1 with too few copies;")] {
            let text = render(&format!(
                r#"{{"wanted": 3, "counting": null, {REPAIR}, "counted": {{"ago_ms": 1000, "blobs": 1, "short": {short},
                "without_copy": 0, "worst_case": true, "by_copies": []}}}}"#
            ));
            assert!(text.contains(expected), "{text}");
        }
    }

    #[test]
    fn copies_are_shown_as_they_were_counted() {
        let json = format!(
            r#"{{"wanted": 3, "counting": null, {REPAIR}, "counted": {{"ago_ms": 1000, "took_ms": 1, "blobs": 12, "short": 2,
            "without_copy": 0, "by_copies": [{{"copies": 3, "blobs": 10}}, {{"copies": 2, "blobs": 2}}]}}}}"#
        );
        let expected = "copies       12 versions, 10 at 3 of 3, 2 at 2 of 3: 2 with too few copies; counted 1.0 s ago
\
                        repair       2 in progress, 3 waiting: 1.0 MiB to copy, about 2.1 s; 7 copies made, 1 failed
";
        assert_eq!(render(&json), expected);
    }

    #[test]
    fn the_time_is_shown_for_all_that_is_left_or_not_at_all() {
        let text = |more: &str| {
            let repair = REPAIR.replace(r#""waiting""#, &format!(r#"{more}, "waiting""#));
            render(&format!(r#"{{"wanted": 3, "counting": null, {repair}, "counted": null}}"#))
        };
        let all = text(r#""blobs_left": 15000, "time_is_known": true"#);
        assert!(all.contains("2 in progress, 14998 waiting: 1.0 MiB to copy, about 2.1 s;"), "{all}");
        let some = text(r#""blobs_left": 5, "time_is_known": false"#);
        assert!(some.contains("at least 3 waiting") && !some.contains("about"), "{some}");
    }

    /// Two versions have too few copies, and no repair is in progress.
    fn idle(counted: &str, counting: &str, more: &str) -> String {
        let repair = r#""repair": {"under_way": 0, "waiting": 0, "bytes_to_copy": 0, "time_left_ms": 0, "copies_made": 0,
            "copies_failed": 0}"#;
        render(&format!(
            r#"{{"wanted": 3, "counting": {counting}, {repair}{more}, "counted": {{"ago_ms": 1000, "took_ms": 1, "blobs": 12,
            "short": 2, "without_copy": 0, {counted} "by_copies": []}}}}"#
        ))
    }

    #[test]
    fn why_nothing_is_done_about_what_is_short_is_shown() {
        let waits = idle(r#""awaited": 2, "outdated": false,"#, "null", "");
        assert!(waits.contains("repair       2 versions wait for data servers that may come back;"), "{waits}");
        let stuck = idle("", "null", "");
        assert!(stuck.contains("repair       2 versions cannot be repaired now"), "{stuck}");
    }

    #[test]
    fn old_figures_are_said_to_be_old() {
        let outdated = idle(r#""outdated": true,"#, "null", "");
        assert!(
            outdated.contains("1.0 s ago, outdated: will be counted again soon\nrepair       nothing in progress;"),
            "{outdated}"
        );
        let again = idle(r#""outdated": true,"#, "7", "");
        assert!(again.contains("1.0 s ago, being counted again: 7 so far\n"), "{again}");
    }

    #[test]
    fn what_is_set_aside_is_shown() {
        let text = idle("", "null", r#", "set_aside": {"copies": 2, "bytes": 2048}"#);
        assert!(text.ends_with("\nset aside    2 copies (2.0 KiB) that belong to no known version\n"), "{text}");
    }

    #[test]
    fn what_was_not_counted_is_not_shown() {
        let json = format!(r#"{{"wanted": 3, "counting": 5, {REPAIR}, "counted": null}}"#);
        assert!(render(&json).contains("being counted, 5 versions so far"));
    }

    #[test]
    fn repair_does_not_claim_to_be_done_before_the_first_count() {
        let repair = REPAIR.replace(r#""under_way": 2, "waiting": 3"#, r#""under_way": 0, "waiting": 0"#);
        let text = render(&format!(r#"{{"wanted": 3, "counting": null, {repair}, "counted": null}}"#));
        assert!(text.contains("repair       waiting for the first copy check;"), "{text}");
    }
}
