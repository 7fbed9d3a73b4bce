//! Times as people type and read them, in the zone of this machine.

use std::time::UNIX_EPOCH;

use lode_core::base::time::WallTime;
use lode_core::s3::timestamp::Timestamp;
use tz::TimeZone;

use super::duration::HumanDuration;

const FORMS: &str = "write a time such as 2027-01-05T09:00:00Z, '2027-01-05 09:00' or 09:00 in local time, or '2h ago'";
const DAY_MILLIS: i64 = 86_400_000;

/// Reads this machine's clock.
pub(crate) fn now() -> WallTime {
    WallTime::EPOCH + UNIX_EPOCH.elapsed().unwrap_or_default()
}

/// Reads a time of RFC 3339, a local one, `now`, or a length and `ago`.
///
/// # Errors
/// What to write instead.
pub(crate) fn read(text: &str) -> Result<WallTime, String> {
    read_in(text.trim(), now(), zone().as_ref())
}

/// A time in UTC and in local time, and how long before `now` it is.
pub(crate) fn told(time: WallTime, now: WallTime) -> String {
    let ago = HumanDuration::from_secs(now.as_millis().saturating_sub(time.as_millis()) / 1000);
    let local = zone().map(|zone| format!("{:.19} local time, ", on_the_clock(time, &zone).replace('T', " ")));
    format!("{} ({}{ago} ago)", Timestamp(time), local.unwrap_or_default())
}

/// `None` if TZ names a zone that the machine does not know.
fn zone() -> Option<TimeZone> {
    match std::env::var("TZ") {
        Ok(name) if ["", "UTC"].contains(&&*name) => Some(TimeZone::utc()),
        Ok(name) => TimeZone::from_posix_tz(&name).ok(),
        Err(_) => Some(TimeZone::local().unwrap_or_else(|_| TimeZone::utc())),
    }
}

fn read_in(text: &str, now: WallTime, zone: Option<&TimeZone>) -> Result<WallTime, String> {
    if let Some(length) = text.strip_suffix("ago").or((text == "now").then_some("0s")) {
        let HumanDuration(length) = length.parse().map_err(|_| FORMS)?;
        let length = WallTime::EPOCH + length;
        return Ok(shifted(now, -length.as_millis().cast_signed()));
    }
    if let Ok(Timestamp(time)) = text.parse() {
        return Ok(time);
    }
    let zone =
        zone.ok_or("this machine does not know the time zone in TZ: write a time such as 2027-01-05T09:00:00Z")?;
    let today = format!("{:.10}", on_the_clock(now, zone));
    let (date, time) =
        text.split_once(['T', ' ']).unwrap_or(if text.contains(':') { (&today, text) } else { (text, "00:00") });
    let time = if time.len() <= 5 { format!("{time:0>5}:00") } else { format!("{time:0>8}") };
    let Timestamp(clock) = format!("{date}T{time}Z").parse().map_err(|_| FORMS)?;
    let mut offsets = [-DAY_MILLIS, DAY_MILLIS].map(|day| offset_millis(shifted(clock, day), zone)).to_vec();
    offsets.dedup();
    offsets.retain(|offset| offset_millis(shifted(clock, -offset), zone) == *offset);
    match offsets[..] {
        [offset] => Ok(shifted(clock, -offset)),
        _ => {
            Err(format!("a clock change skipped or repeated this local time: add an offset, as in {date}T{time}+01:00"))
        }
    }
}

fn on_the_clock(time: WallTime, zone: &TimeZone) -> String {
    Timestamp(shifted(time, offset_millis(time, zone))).to_string()
}

fn offset_millis(time: WallTime, zone: &TimeZone) -> i64 {
    zone.find_local_time_type(time.as_millis().cast_signed() / 1000)
        .map_or(0, |local| i64::from(local.ut_offset()) * 1000)
}

const fn shifted(time: WallTime, millis: i64) -> WallTime {
    WallTime::from_millis(time.as_millis().saturating_add_signed(millis))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn local_times_follow_the_zone() {
        let zone = TimeZone::from_posix_tz("CET-1CEST,M3.5.0,M10.5.0/3").unwrap();
        let Timestamp(now) = "2027-01-05T23:30:00Z".parse().unwrap();
        for (typed, expected) in [
            ("2h ago", "2027-01-05T21:30:00"),
            ("1 day ago", "2027-01-04T23:30:00"),
            ("0:10", "2027-01-05T23:10:00"),
            ("2027-01-05", "2027-01-04T23:00:00"),
            ("2026-07-01 09:00", "2026-07-01T07:00:00"),
            ("2026-10-25T03:00:00.5", "2026-10-25T02:00:00.500"),
            ("2026-10-25 02:30", "a clock change skipped or repeated"),
            ("2026-03-29 02:30", "a clock change skipped or repeated"),
            ("2h", "write a time"),
        ] {
            let found = read_in(typed, now, Some(&zone)).map_or_else(|why| why, |time| Timestamp(time).to_string());
            assert!(found.starts_with(expected), "{typed}: {found}");
        }
    }
}
