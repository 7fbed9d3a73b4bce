//! The parameters and the format of `mc admin trace`.

use alloc::collections::BTreeMap;
use alloc::format;
use alloc::string::{String, ToString as _};
use core::time::Duration;

use serde::Serialize;
use serde_json::Value;

use crate::base::json::to_value;
use crate::base::time::WallTime;
use crate::s3::error::{ErrorCode, S3Error};
use crate::s3::timestamp::Timestamp;
use crate::s3_service::activity::{RequestRecord, StatusFilter, TraceFilter, minio_name};
use crate::s3_service::admin::{Admin, Failure};

/// MinIO's number for traces of S3 calls.
const S3_TRACE: u8 = 4;

/// The units of Go's durations, in seconds.
const UNITS: [(&str, f64); 7] =
    [("ns", 1e-9), ("us", 1e-6), ("µs", 1e-6), ("ms", 1e-3), ("s", 1.0), ("m", 60.0), ("h", 3600.0)];

type Headers<'a> = BTreeMap<&'a str, [&'a str; 1]>;

#[derive(Serialize)]
struct TraceInfo<'a> {
    #[serde(rename = "type")]
    kind: u8,
    nodename: &'a str,
    funcname: String,
    time: &'a str,
    path: &'a str,
    /// In nanoseconds.
    dur: u64,
    bytes: u64,
    http: HttpInfo<'a>,
}

#[derive(Serialize)]
struct HttpInfo<'a> {
    request: RequestInfo<'a>,
    response: ResponseInfo<'a>,
    stats: Stats,
}

#[derive(Serialize)]
struct RequestInfo<'a> {
    time: &'a str,
    proto: &'static str,
    method: &'a str,
    path: &'a str,
    rawquery: String,
    headers: Headers<'a>,
    client: String,
}

#[derive(Serialize)]
struct ResponseInfo<'a> {
    time: &'a str,
    headers: Headers<'a>,
    statuscode: u16,
}

#[derive(Serialize)]
struct Stats {
    inputbytes: u64,
    outputbytes: u64,
    /// In nanoseconds.
    latency: u64,
}

/// Reads the parameters. `mc` applies its other filters itself.
pub(super) fn read_filter(admin: &Admin<'_>) -> Result<TraceFilter, Failure> {
    let is_set = |name| Ok::<_, Failure>(admin.optional::<bool>(name)? == Some(true));
    if !is_set("s3")? && !is_set("all")? {
        let message = "Lode traces only the requests of clients. For background work, see `lode status --tasks`.";
        return Err(S3Error::new(ErrorCode::NotImplemented).with_message(message).into());
    }
    let threshold = admin.optional::<String>("threshold")?.map_or(Some(Duration::ZERO), |text| go_duration(&text));
    let min_duration = threshold.ok_or_else(|| Failure::invalid("The threshold must be a duration such as 100ms."))?;
    let status = is_set("err")?.then_some(StatusFilter::Failed);
    Ok(TraceFilter { status, min_duration, ..TraceFilter::default() })
}

/// Parses a duration as Go prints it, such as `1m2.5s`.
fn go_duration(mut text: &str) -> Option<Duration> {
    let is_of_number = |letter: char| letter.is_ascii_digit() || letter == '.';
    let mut seconds = 0.0;
    while !text.is_empty() {
        let (number, rest) = text.split_at(text.find(|letter| !is_of_number(letter))?);
        let (unit, rest) = rest.split_at(rest.find(is_of_number).unwrap_or(rest.len()));
        let (_, unit_seconds) = UNITS.into_iter().find(|(name, _)| *name == unit)?;
        seconds += number.parse::<f64>().ok()? * unit_seconds;
        text = rest;
    }
    Duration::try_from_secs_f64(seconds).ok()
}

/// The record in MinIO's format. Some headers are made from the record's other fields. `mc admin trace -v` shows them.
pub(super) fn describe(record: &RequestRecord) -> Value {
    let took = record.took();
    let nanoseconds = u64::try_from(took.as_nanos()).unwrap_or(u64::MAX);
    let ended_ms = record.time.parse().map_or(0, |Timestamp(ended)| ended.as_millis());
    let began = Timestamp(WallTime::from_millis(ended_ms.saturating_sub(nanoseconds / 1_000_000))).to_string();
    // `mc` prints these texts as they are, and a terminal would obey their control characters.
    let printable = |text: &str| text.replace(char::is_control, "\u{fffd}");
    let path = match (&record.bucket, &record.key) {
        (Some(bucket), Some(key)) => printable(&format!("/{bucket}/{key}")),
        (Some(bucket), None) => printable(&format!("/{bucket}/")),
        (None, _) => "/".into(),
    };
    let user = printable(&record.user);
    let reason = record.reason.as_deref().map(printable);
    let response_headers =
        [("X-Amz-Request-Id", &record.request), ("X-Minio-Error-Code", &record.error), ("X-Minio-Error-Desc", &reason)];
    let sent_headers: BTreeMap<_, _> =
        record.headers.iter().map(|(name, value)| (name.as_str(), printable(value))).collect();
    let mut headers: Headers<'_> = sent_headers.iter().map(|(name, value)| (*name, [value.as_str()])).collect();
    headers.insert("Host", [record.server.as_str()]);
    headers.insert("X-Lode-User", [user.as_str()]);
    let request = RequestInfo {
        time: &began,
        proto: "HTTP/1.1",
        method: &record.method,
        path: &path,
        rawquery: printable(&record.query),
        headers,
        client: record.from.to_string(),
    };
    let response = ResponseInfo {
        time: &record.time,
        headers: response_headers.into_iter().filter_map(|(name, value)| Some((name, [value.as_deref()?]))).collect(),
        statuscode: record.status,
    };
    let stats = Stats { inputbytes: record.received_bytes, outputbytes: record.sent_bytes, latency: nanoseconds };
    to_value(&TraceInfo {
        kind: S3_TRACE,
        nodename: &record.server,
        funcname: format!("s3.{}", minio_name(&record.operation)),
        time: &began,
        path: &path,
        dur: nanoseconds,
        bytes: record.received_bytes.saturating_add(record.sent_bytes),
        http: HttpInfo { request, response, stats },
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn durations_are_read_as_go_prints_them() {
        for (text, micros) in [("0s", 0), ("250µs", 250), ("1.5ms", 1500), ("1m2s", 62_000_000)] {
            assert_eq!(go_duration(text), Some(Duration::from_micros(micros)), "{text}");
        }
        assert!(["5", "ms", "1d", "-1s", "1..s"].iter().all(|text| go_duration(text).is_none()));
    }
}
