//! Numbers, faults and operations in plain words.

use crate::base::node::Node;
use crate::plan::{Action, BodyFlaw, Condition, FaultKind, Operation};

/// Escapes the text for HTML, including attributes.
pub(super) fn escaped(text: &str) -> String {
    let mut safe = String::with_capacity(text.len());
    for letter in text.chars() {
        match letter {
            '&' => safe.push_str("&amp;"),
            '<' => safe.push_str("&lt;"),
            '>' => safe.push_str("&gt;"),
            '"' => safe.push_str("&quot;"),
            '\'' => safe.push_str("&#39;"),
            other => safe.push(other),
        }
    }
    safe
}

/// A time or duration in the largest unit that gives at least 1.
pub(super) fn time(us: u64) -> String {
    let (unit_us, unit) = match us {
        0 => return "0\u{a0}s".to_owned(),
        1..1_000 => (1, "\u{b5}s"),
        1_000..1_000_000 => (1_000, "ms"),
        _ => (1_000_000, "s"),
    };
    let thousandths = us % unit_us * 1000 / unit_us;
    let fraction = format!(".{thousandths:03}");
    format!("{}{}\u{a0}{unit}", grouped(us / unit_us), fraction.trim_end_matches(['0']).trim_end_matches('.'))
}

/// A number with a comma after each group of three digits.
pub(super) fn grouped(number: u64) -> String {
    let digits = number.to_string();
    let mut out = String::new();
    for (index, digit) in digits.chars().enumerate() {
        if index > 0 && (digits.len() - index).is_multiple_of(3) {
            out.push(',');
        }
        out.push(digit);
    }
    out
}

/// A number with a noun whose plural ends in s.
pub(super) fn count(number: impl TryInto<u64>, what: &str) -> String {
    let number = number.try_into().unwrap_or(u64::MAX);
    let plural = if number == 1 { "" } else { "s" };
    format!("{} {what}{plural}", grouped(number))
}

/// The operation, without the client and the time.
pub(super) fn operation(operation: &Operation) -> String {
    let what = action(operation);
    let version = operation.version.map(|version| format!(", version {version}")).unwrap_or_default();
    let condition = match operation.only_if {
        None => "",
        Some(Condition::Absent) => ", only if it does not exist",
        Some(Condition::Present) => ", only if it exists",
        Some(Condition::Unchanged) => ", only if it is the version that was read last",
    };
    format!("{what}{version}{condition}")
}

fn action(operation: &Operation) -> String {
    let name = operation.name;
    match &operation.action {
        Action::Put { size_bytes, declared, flaw } => {
            let undeclared = if *declared { "" } else { ", without announcing it" };
            let bytes = count(*size_bytes, "byte");
            format!("PUT: stores object {name}, {bytes}{undeclared}{}", body_flaw(*flaw))
        }
        Action::Get { range, hangs_up } => {
            let part = range.map(|(first, last)| format!(", only bytes {first} to {last}")).unwrap_or_default();
            let leaves = if *hangs_up { "; disconnects during the answer" } else { "" };
            format!("GET: reads object {name}{part}{leaves}")
        }
        Action::Head => format!("HEAD: asks about object {name}"),
        Action::Delete => format!("DELETE: removes object {name}"),
        Action::Locate { all: true } => format!("LOCATE: asks for all servers that have object {name}"),
        Action::Locate { all: false } => format!("LOCATE: asks for a server that has object {name}"),
        Action::Versions => format!("VERSIONS: asks for the versions of object {name}"),
        Action::List { limit, after: false } => format!("LIST: asks for the first {}", count(*limit, "object")),
        Action::List { limit, after: true } => {
            format!("LIST: asks for {} after object {name}", count(*limit, "object"))
        }
        Action::Drain => "DRAIN: drains the server".to_owned(),
        Action::CancelDrain => "CANCEL DRAIN: stops draining the server".to_owned(),
        Action::ResizeDisk { total_bytes } => format!("RESIZE: the disk now has {total_bytes} bytes"),
        Action::PauseRebalancing => "PAUSE: pauses rebalancing".to_owned(),
        Action::ResumeRebalancing => "RESUME: resumes rebalancing".to_owned(),
        Action::SetRedundancy { of, to: Some(to) } => format!("REDUNDANCY: sets {to} for {of}"),
        Action::SetRedundancy { of, to: None } => format!("REDUNDANCY: removes the setting of {of}"),
        Action::Scrub => "SCRUB: starts a scrub of the server".to_owned(),
        Action::S3(action) => format!("S3: {action} object {name}"),
    }
}

fn body_flaw(flaw: BodyFlaw) -> String {
    match flaw {
        BodyFlaw::None => String::new(),
        BodyFlaw::Cut => "; the client disconnects in the middle".to_owned(),
        BodyFlaw::Stalls { for_us } => format!("; the body stops in the middle for {}", time(for_us)),
        BodyFlaw::WrongDigest => "; the body does not match the announced digest".to_owned(),
    }
}

/// The HTTP method of an action, or its name.
pub(super) const fn verb(action: &Action) -> &'static str {
    match action {
        Action::Put { .. } => "PUT",
        Action::Get { .. } => "GET",
        Action::Head => "HEAD",
        Action::Delete => "DELETE",
        Action::Locate { .. } => "LOCATE",
        Action::Versions => "VERSIONS",
        Action::List { .. } => "LIST",
        Action::Drain => "DRAIN",
        Action::CancelDrain => "CANCEL DRAIN",
        Action::ResizeDisk { .. } => "RESIZE",
        Action::PauseRebalancing => "PAUSE",
        Action::ResumeRebalancing => "RESUME",
        Action::SetRedundancy { .. } => "REDUNDANCY",
        Action::Scrub => "SCRUB",
        Action::S3(_) => "S3",
    }
}

/// The name of a kind of fault: the same as in a saved plan, but with spaces.
pub(super) fn fault_name(kind: &FaultKind) -> String {
    kind.kind().name().replace('-', " ")
}

/// The effect of a fault, as a sentence.
#[rustfmt::skip] // One line for each kind of fault.
pub(super) fn fault(kind: &FaultKind) -> String {
    match kind {
        FaultKind::BusLoss { node, permille } => format!("{} of the messages between {node} and the broker are lost.", share(*permille)),
        FaultKind::BusDelay { node, up_to_us } => format!("Messages between {node} and the broker are delayed by up to \
                                                           {} and can overtake each other.", time(*up_to_us)),
        FaultKind::BusDuplicates { node, permille } => format!("{} of the messages between {node} and the broker \
                                                                arrive twice.", share(*permille)),
        FaultKind::BusMalformed { node, permille } => format!("{} of the messages for {node} are corrupted.", share(*permille)),
        FaultKind::LateBinding { node } => format!("{node} is connected to the bus, but its queue receives messages \
                                                    only when this is over."),
        FaultKind::QueueLost { node } => format!("The broker has lost the queue of {node}, which notices this only \
                                                  when it is over."),
        FaultKind::BrokerDown => "The broker is down, and all connections to it are cut.".to_owned(),
        FaultKind::BrokerHangs => "The broker hangs: connections stay open, but no data moves.".to_owned(),
        FaultKind::BusCut { node } => format!("{node} is cut off from the broker and cannot reconnect."),
        FaultKind::Partition { a, b } => format!("No data passes between {a} and {b}."),
        FaultKind::OneWay { from, to } => format!("No data passes from {from} to {to}; the other direction works."),
        FaultKind::Isolated { node } => format!("No data passes between {node} and all other nodes, including the \
                                                 broker."),
        FaultKind::Refused { node } => format!("{node} runs, but refuses connections."),
        FaultKind::Reset { node, permille } => format!("{} of the exchanges with {node} are reset, in the middle of \
                                                        a body or before the answer.", share(*permille)),
        FaultKind::Stall { node, permille } => format!("{} of the exchanges with {node} hang.", share(*permille)),
        FaultKind::NoBodies { node } => format!("{node} accepts requests and answers them, but no bodies move to it or \
                                                 from it."),
        FaultKind::Truncated { node, permille } => format!("{} of the bodies that {node} sends end early.", share(*permille)),
        FaultKind::AnswerLost { node, permille } => format!("{node} carries out requests, but {} of its answers are \
                                                             lost.", share(*permille)),
        FaultKind::SlowLink { node, up_to_us } => format!("All traffic of {node} takes up to {} longer.", time(*up_to_us)),
        FaultKind::DiskWriteError { node } => format!("Writing and syncing fail on the disk of {node}."),
        FaultKind::DiskReadError { node } => format!("Reading fails on the disk of {node}."),
        FaultKind::DiskFull { node } => format!("The disk of {node} is full."),
        FaultKind::ShortWrite { node } => format!("Writes to the disk of {node} are incomplete."),
        FaultKind::DiskHangs { node } => format!("The disk of {node} hangs, but its process continues to send \
                                                  heartbeats."),
        FaultKind::SlowDisk { node, up_to_us } => format!("Each step of the disk of {node} takes up to {} longer.", time(*up_to_us)),
        FaultKind::BlankDisk { node: Node::Catalog } => "The catalog is lost. At the end of this, it is recovered from the disks.".to_owned(),
        FaultKind::PowerLoss { node: Node::Catalog } => "At the end of this, the catalog loses all commits since its beginning, and is recovered.".to_owned(),
        FaultKind::BitRot { node: Node::Catalog } => "The catalog is wrong about one blob. At the end of this, an empty one is recovered in its place.".to_owned(),
        FaultKind::BitRot { node } => format!("A bit of an object on the disk of {node} flips."),
        FaultKind::Kill { node } => format!("The process of {node} is killed, and starts again when this is over."),
        FaultKind::KillBetweenEffects { node, after_effects } => format!("The process of {node} is killed in the middle of a step: after {} more.", count(*after_effects, "effect")),
        FaultKind::PowerLoss { node } => format!("{node} has a power failure; unsynced data can be lost."),
        FaultKind::BlankDisk { node } => format!("{node} is stopped, and starts again with an empty disk."),
        FaultKind::Pause { node } => format!("The process of {node} is paused."),
        FaultKind::StartsLate { node } => format!("{node} starts only when this is over."),
        FaultKind::SharedAddress { node } => format!("A second process takes the address of {node} and gets some of its connections."),
        FaultKind::ClockDrift { node, ppm } => format!("The clock of {node} is {} by {} millionths.", if *ppm < 0 { "slow" } else { "fast" }, ppm.unsigned_abs()),
        FaultKind::ClockPause { node } => format!("The clock of {node} stands still, but its process continues."),
        FaultKind::CatalogDown { .. } => "The catalog refuses all requests and changes nothing.".to_owned(),
        FaultKind::CatalogBreaksOff { permille, .. } => format!("{} of the connections to the catalog break during a \
                                                                 request; the request is carried out before that, \
                                                                 later, or never.", share(*permille)),
        FaultKind::CatalogFailover { .. } => "The catalog fails over to another machine: requests in progress break \
                                              off, and for a while all others are refused.".to_owned(),
        FaultKind::CatalogSetBack { .. } => "A backup of the catalog is made at the beginning of this, and restored at \
                                             the end.".to_owned(),
        FaultKind::SlowCatalog { up_to_us, .. } => format!("Each transaction of the catalog takes up to {} longer.", time(*up_to_us)),
        FaultKind::WallClockStep { node, by_us } => format!("The wall clock of {node} is set {} by {}.", if *by_us < 0 { "back" } else { "forward" }, time(by_us.unsigned_abs())),
    }
}

fn share(permille: u16) -> String {
    let percent = format!("{}.{}", permille / 10, permille % 10);
    if permille >= 1000 { "All".to_owned() } else { format!("{} %", percent.trim_end_matches(".0")) }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::base::node::Node;

    #[test]
    fn times_are_short() {
        let cases = [
            (0, "0\u{a0}s"),
            (7, "7\u{a0}\u{b5}s"),
            (1_500, "1.5\u{a0}ms"),
            (5_000_000, "5\u{a0}s"),
            (12_300_400, "12.3\u{a0}s"),
            (1_234_000_000, "1,234\u{a0}s"),
        ];
        for (us, text) in cases {
            assert_eq!(time(us), text);
        }
    }

    #[test]
    fn a_fault_has_the_name_that_a_saved_plan_gives_it() {
        assert_eq!(fault_name(&FaultKind::BrokerDown), "broker down");
        assert_eq!(fault_name(&FaultKind::BusLoss { node: Node::Data(1), permille: 5 }), "bus loss");
        assert_eq!(
            fault(&FaultKind::BusLoss { node: Node::Data(1), permille: 305 }),
            "30.5 % of the messages between data-1 and the broker are lost."
        );
    }
}
