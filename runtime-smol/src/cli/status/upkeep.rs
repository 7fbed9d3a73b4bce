//! The number of copies of the stored data, and their repair.

use serde::Deserialize;

use super::{counted, duration};
use crate::cli::table::Tone;
use crate::startup::progress::size;

#[derive(Debug, Deserialize)]
pub(super) struct Upkeep {
    wanted: usize,
    counted: Option<Counted>,
    counting: Option<u64>,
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

#[derive(Debug, Deserialize)]
struct Counted {
    ago_ms: u64,
    blobs: u64,
    short: u64,
    without_copy: u64,
    #[serde(default)]
    awaited: u64,
    #[serde(default)]
    outdated: bool,
    by_copies: Vec<AtCopies>,
}

#[derive(Debug, Deserialize)]
struct AtCopies {
    copies: usize,
    blobs: u64,
}

#[derive(Debug, Deserialize)]
struct Repair {
    under_way: usize,
    waiting: usize,
    /// Including those for which the queue has no room. Zero from older servers.
    #[serde(default)]
    blobs_left: usize,
    bytes_to_copy: u64,
    time_left_ms: u64,
    /// `None` from older servers.
    time_is_known: Option<bool>,
    copies_made: u64,
    copies_failed: u64,
}

/// The usual time between two heartbeats.
const HEARTBEAT_PERIOD_MS: u64 = 5000;

/// How long ago the latest of these events was, in milliseconds.
#[derive(Debug, Clone, Copy)]
pub(super) struct Losses {
    /// The last heartbeat of a data server that was removed.
    pub(super) gone_ms: Option<u64>,
    /// A data server became sick, and still is.
    pub(super) sick_ms: Option<u64>,
}

impl Upkeep {
    /// Renders one line each for the last count of copies, for repairs in progress, for uneven disks, and for data that was set aside.
    /// `is_uniform` says that all versions are to have the same number of copies.
    pub(super) fn render(&self, losses: Losses, is_uniform: bool, colours: bool) -> String {
        let Self { wanted, counted, counting, repair, set_aside, rebalancing } = self;
        let rebalancing = rebalancing.as_ref().map(|rebalancing| rebalancing.render(colours)).unwrap_or_default();
        let copies = match (counted, counting) {
            (Some(counted), _) => counted.render(is_uniform.then_some(*wanted), *counting, losses, colours),
            (None, Some(blobs)) => format!("being counted, {} so far", versions(*blobs)),
            (None, None) => "not counted yet".to_owned(),
        };
        let repair = repair.render(counted.as_ref(), colours);
        let set_aside = match set_aside {
            SetAside { copies: 0, .. } => String::new(),
            SetAside { copies, bytes } => {
                format!("set aside    {copies} copies ({}) that belong to no known version\n", size(*bytes))
            }
        };
        format!("copies       {copies}\nrepair       {repair}\n{rebalancing}{set_aside}")
    }
}

impl Rebalancing {
    fn render(&self, colours: bool) -> String {
        let Self { state, emptiest_percent, fullest_percent, moved_bytes, left_bytes } = self;
        let doing = match state.as_str() {
            "even" => return String::new(),
            "paused" => Tone::Doubtful.paint("paused until `lode rebalance resume`", colours),
            "limited" => "no copy can move to the emptier ones".to_owned(),
            "moving" if *left_bytes == 0 => format!("{} moved, their space is being freed", size(*moved_bytes)),
            "moving" => format!("{} moved, about {} to go", size(*moved_bytes), size(*left_bytes)),
            _ => format!("about {} waiting to be moved", size(*left_bytes)),
        };
        format!("rebalancing  disks are {emptiest_percent} to {fullest_percent} % full: {doing}\n")
    }
}

impl Counted {
    fn render(&self, wanted: Option<usize>, counting: Option<u64>, losses: Losses, colours: bool) -> String {
        let Self { ago_ms, blobs, short, without_copy, awaited: _, outdated, by_copies } = self;
        let state = match (short, without_copy) {
            (0, _) => Tone::Good.paint("all copies present", colours),
            (_, 0) => Tone::Doubtful.paint(&format!("{short} with too few copies"), colours),
            (_, _) => Tone::Bad.paint(&format!("{short} with too few copies, {without_copy} without any"), colours),
        };
        let parts = by_copies.iter().map(|AtCopies { copies, blobs }| match wanted {
            Some(wanted) => format!(", {blobs} at {copies} of {wanted}"),
            None => copies
                .checked_sub(1)
                .map(|spare| format!(", {blobs} can lose {}", counted(spare as u64, "disk", "disks")))
                .unwrap_or_default(),
        });
        // If nothing is missing, the breakdown only repeats the redundancy setting.
        let parts = if *short == 0 { String::new() } else { parts.collect() };
        let is_later = |event_ms: Option<u64>| event_ms.is_some_and(|event_ms| event_ms < *ago_ms);
        let since = match counting {
            Some(blobs) => format!(", being counted again: {blobs} so far"),
            None if is_later(losses.gone_ms) => ", but a data server has gone since then".to_owned(),
            None if is_later(losses.sick_ms) => ", but a data server has become unhealthy since then".to_owned(),
            // A server can die a heartbeat period after its last heartbeat, and so after the count.
            None if *short == 0
                && is_later(losses.gone_ms.map(|gone_ms| gone_ms.saturating_sub(HEARTBEAT_PERIOD_MS))) =>
            {
                ", but a data server may have gone since then".to_owned()
            }
            None if *outdated => ", outdated: will be counted again soon".to_owned(),
            None => String::new(),
        };
        let since = if since.is_empty() { since } else { Tone::Doubtful.paint(&since, colours) };
        format!("{}{parts}: {state}; counted {} ago{since}", versions(*blobs), duration(*ago_ms))
    }

    /// Explains why versions with too few copies are not being repaired.
    fn hindrance(&self) -> Option<String> {
        let Self { short, awaited, outdated, .. } = self;
        match (short, awaited) {
            (0, _) => None,
            (_, _) if *outdated => Some("nothing in progress".to_owned()),
            (_, 0) => Some(format!(
                "{} cannot be repaired now: no copy can be read, or no data server can store another copy",
                versions(*short)
            )),
            (_, _) => Some(format!(
                "{} for data servers that may come back",
                counted(*awaited, "version waits", "versions wait")
            )),
        }
    }
}

impl Repair {
    fn render(&self, counted: Option<&Counted>, colours: bool) -> String {
        let Self { under_way, waiting, blobs_left, bytes_to_copy, time_left_ms, copies_made, copies_failed, .. } = self;
        let waiting = blobs_left.saturating_sub(*under_way).max(*waiting);
        let mut text = match (under_way, waiting) {
            (0, 0) if counted.is_none() => "waiting for the first copy check".to_owned(),
            (0, 0) => counted.and_then(Counted::hindrance).unwrap_or_else(|| "nothing to do".to_owned()),
            (_, _) if self.time_is_known == Some(false) => format!(
                "{under_way} in progress, at least {waiting} waiting: {} or more to copy, the time is not known yet",
                size(*bytes_to_copy)
            ),
            (_, _) => format!(
                "{under_way} in progress, {waiting} waiting: {} to copy, about {}",
                size(*bytes_to_copy),
                duration((*time_left_ms).max(1000))
            ),
        };
        text += &format!("; {} made", super::counted(*copies_made, "copy", "copies"));
        if *copies_failed > 0 {
            text += &Tone::Doubtful.paint(&format!(", {copies_failed} failed"), colours);
        }
        text
    }
}

fn versions(count: u64) -> String {
    counted(count, "version", "versions")
}

#[cfg(test)]
mod tests {
    use super::*;

    fn render(json: &str) -> String {
        serde_json::from_str::<Upkeep>(json).unwrap().render(Losses { gone_ms: Some(1000), sick_ms: None }, true, false)
    }

    const REPAIR: &str = r#""repair": {"under_way": 2, "waiting": 3, "bytes_to_copy": 1048576, "time_left_ms": 2100,
        "copies_made": 7, "copies_failed": 1}"#;

    #[test]
    fn a_count_from_before_a_server_became_sick_says_so() {
        let json = format!(
            r#"{{"wanted": 3, "counting": null, {REPAIR}, "counted": {{"ago_ms": 1000, "blobs": 1, "short": 0,
            "without_copy": 0, "by_copies": []}}}}"#
        );
        let upkeep: Upkeep = serde_json::from_str(&json).unwrap();
        let warns =
            |sick_ms| upkeep.render(Losses { gone_ms: None, sick_ms }, true, false).contains("become unhealthy");
        assert_eq!([Some(999), Some(1001), None].map(warns), [true, false, false]);
    }

    #[test]
    fn copies_are_told_as_they_were_counted() {
        let json = format!(
            r#"{{"wanted": 3, "counting": null, {REPAIR}, "counted": {{"ago_ms": 1000, "took_ms": 1, "blobs": 12, "short": 2,
            "without_copy": 0, "by_copies": [{{"copies": 3, "blobs": 10}}, {{"copies": 2, "blobs": 2}}]}}}}"#
        );
        let expected = "copies       12 versions, 10 at 3 of 3, 2 at 2 of 3: 2 with too few copies; counted 1.0 s ago
\
                        repair       2 in progress, 3 waiting: 1.0 MiB to copy, about 2.1 s; 7 copies made, 1 failed
";
        assert_eq!(render(&json), expected);
        let later = render(&json.replace("\"ago_ms\": 1000", "\"ago_ms\": 1001"));
        assert!(later.contains("counted 1.0 s ago, but a data server has gone since then\n"), "{later}");
    }

    #[test]
    fn the_time_is_told_for_all_that_is_left_or_not_at_all() {
        let told = |more: &str| {
            let repair = REPAIR.replace(r#""waiting""#, &format!(r#"{more}, "waiting""#));
            render(&format!(r#"{{"wanted": 3, "counting": null, {repair}, "counted": null}}"#))
        };
        let all = told(r#""blobs_left": 15000, "time_is_known": true"#);
        assert!(all.contains("2 in progress, 14998 waiting: 1.0 MiB to copy, about 2.1 s;"), "{all}");
        let some = told(r#""blobs_left": 5, "time_is_known": false"#);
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
    fn why_nothing_is_done_about_what_is_short_is_told() {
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
    fn what_is_set_aside_is_told() {
        let told = idle("", "null", r#", "set_aside": {"copies": 2, "bytes": 2048}"#);
        assert!(told.ends_with("\nset aside    2 copies (2.0 KiB) that belong to no known version\n"), "{told}");
    }

    #[test]
    fn what_was_not_counted_is_not_told() {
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
