//! `GET /metrics`: a server's counters in the format of Prometheus.
//!
//! The state machines keep their own counters. They are read when a client asks for the metrics, and encoded by
//! `prometheus-client`.

use std::collections::BTreeSet;
use std::sync::Arc;

use lode_core::api_server::verdict::{Cause, Finding, Severity};
use lode_core::base::address::ServerAddress;
use lode_core::base::certificate::ServedCertificate;
use lode_core::catalog::outbox::{ReplicaReport, TargetReport};
use lode_core::cluster::wire::FolderName;
use lode_core::object::{Bucket, BucketSize};
use lode_core::redundancy::space::Space;
use lode_core::s3_service::BucketUsage;
use prometheus_client::collector::Collector;
use prometheus_client::encoding::{DescriptorEncoder, EncodeMetric as _};
use prometheus_client::metrics::MetricType;
use prometheus_client::metrics::counter::ConstCounter;
use prometheus_client::metrics::gauge::ConstGauge;

use crate::base::clock::time_of_day;
use crate::node::served::Requests;

/// The most buckets with metrics of their own.
const MOST_BUCKETS: usize = 10_000;

/// The metrics of each bucket: name, description and value, if there is one.
const BUCKET_FIGURES: [(&str, &str, BucketFigure); 6] = [
    ("lode_bucket_objects", "Current objects in the bucket.", |size| Some(size.objects)),
    ("lode_bucket_versions", "Current and old versions in the bucket.", |size| Some(size.versions)),
    ("lode_bucket_uploads", "Unfinished multipart uploads in the bucket.", |size| Some(size.uploads)),
    ("lode_bucket_size_bytes", "Size of all versions and unfinished uploads in the bucket.", |size| Some(size.bytes)),
    ("lode_bucket_upload_bytes", "Size of the unfinished uploads in the bucket.", |size| Some(size.upload_bytes)),
    ("lode_bucket_quota_bytes", "The bucket's quota, if it has one.", |size| size.quota_bytes),
];

type BucketFigure = fn(&BucketUsage) -> Option<u64>;

/// The same for the disk of each data server.
const DISK_FIGURES: [(&str, &str, DiskFigure); 5] = [
    ("lode_disk_up", "Whether the disk works. 0 if it has failed, hangs or is gone.", |disk| Some(disk.is_up.into())),
    ("lode_disk_full", "Whether the disk is too full to accept new objects.", |disk| disk.is_full.map(u64::from)),
    ("lode_disk_free_bytes", "Free space on the file system of the disk.", |disk| Some(disk.space?.free_bytes)),
    ("lode_disk_dead_bytes", "Space used by deleted blobs that has not been reclaimed yet.", |disk| disk.dead_bytes),
    ("lode_disk_total_bytes", "Size of the file system of the disk.", |disk| Some(disk.space?.total_bytes)),
];

type DiskFigure = fn(&DiskState) -> Option<u64>;

/// The end of a text in the format OpenMetrics.
const END: &str = "# EOF\n";

/// The text format of the metrics.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Format {
    /// OpenMetrics, which Prometheus asks for.
    OpenMetrics,
    /// The older Prometheus text format, which every tool can read. Here a counter's name ends in `_total` in `# TYPE`
    /// and `# HELP` too.
    Text,
}

impl Format {
    /// Chooses the format from the request's `Accept` header.
    pub(crate) fn accepted(accept: Option<&str>) -> Self {
        let wants = accept.is_some_and(|accept| accept.contains("application/openmetrics-text"));
        if wants { Self::OpenMetrics } else { Self::Text }
    }

    pub(crate) const fn content_type(self) -> &'static str {
        match self {
            Self::OpenMetrics => "application/openmetrics-text; version=1.0.0; charset=utf-8",
            Self::Text => "text/plain; version=0.0.4; charset=utf-8",
        }
    }
}

/// The metrics of one server.
#[derive(Debug, Default)]
pub(crate) struct Figures {
    figures: Vec<Figure>,
    requests: Option<Requests>,
    buckets: Option<Arc<BucketMetrics>>,
    verdict: BTreeSet<(Cause, Severity)>,
    troubles: Vec<Trouble>,
    targets: Vec<TargetReport>,
    replicas: Vec<ReplicaReport>,
    disks: Vec<DiskState>,
}

/// The disk of a data server that belongs to the cluster.
#[derive(Debug)]
pub(crate) struct DiskState {
    pub(crate) server: ServerAddress,
    /// Empty if it is not known.
    pub(crate) folder: FolderName,
    pub(crate) is_up: bool,
    /// This and the space are `None` unless the server tells them.
    pub(crate) is_full: Option<bool>,
    pub(crate) space: Option<Space>,
    pub(crate) dead_bytes: Option<u64>,
}

/// A data server that is not healthy.
#[derive(Debug)]
pub(crate) struct Trouble {
    pub(crate) server: ServerAddress,
    pub(crate) health: &'static str,
    pub(crate) cause: &'static str,
}

/// The encoded metrics of all buckets. Both formats have the same text for them.
#[derive(Debug)]
pub(crate) struct BucketMetrics(String);

#[derive(Debug)]
struct Figure {
    name: &'static str,
    help: &'static str,
    value: Value,
}

#[derive(Debug, Clone, Copy)]
enum Value {
    Counter(u64),
    Gauge(u64),
    Seconds(f64),
}

impl Figures {
    /// Adds a value that only grows. Pass `name` without the suffix `_total`, which the encoder adds.
    pub(crate) fn counter(mut self, name: &'static str, help: &'static str, value: u64) -> Self {
        self.figures.push(Figure { name, help, value: Value::Counter(value) });
        self
    }

    /// Adds the time for which the server's state machine has held its lock.
    pub(crate) fn of_lock(mut self, held: std::time::Duration) -> Self {
        let help =
            "Time spent in the server's single-threaded decision logic. At a rate near 1, more CPUs do not help.";
        self.figures.push(Figure { name: "lode_deciding_seconds", help, value: Value::Seconds(held.as_secs_f64()) });
        self
    }

    /// Adds a value that can go up and down.
    pub(crate) fn gauge(mut self, name: &'static str, help: &'static str, value: u64) -> Self {
        self.figures.push(Figure { name, help, value: Value::Gauge(value) });
        self
    }

    /// Adds what `/readyz` says.
    pub(crate) fn of_readiness(self, is_ready: bool) -> Self {
        self.gauge("lode_ready", "Whether a PUT would succeed, as reported by /readyz.", is_ready.into())
    }

    /// Adds when the server's TLS certificates expire, if it has any.
    pub(crate) fn of_certificates(self, certificates: &[ServedCertificate]) -> Self {
        let Some(expires) = certificates.iter().map(|certificate| certificate.expires).min() else { return self };
        let is_soon = certificates.iter().any(|certificate| certificate.expires_soon(time_of_day()));
        self.gauge(
            "lode_tls_certificate_expiry_timestamp_seconds",
            "When the first of this server's TLS certificates expires, in seconds since 1970.",
            expires.as_millis() / 1000,
        )
        .gauge(
            "lode_tls_certificate_expiring",
            "Whether a TLS certificate expires soon, or has expired.",
            is_soon.into(),
        )
    }

    /// Adds the metrics of the HTTP requests.
    pub(crate) fn of_requests(mut self, requests: &Requests) -> Self {
        self.requests = Some(requests.clone());
        self
    }

    /// Adds a series for each data server that is not healthy.
    pub(crate) fn of_troubles(self, troubles: Vec<Trouble>) -> Self {
        Self { troubles, ..self }
    }

    /// Adds a series for each cause.
    pub(crate) fn of_verdict(self, findings: &[Finding]) -> Self {
        Self { verdict: findings.iter().map(|finding| (finding.cause, finding.severity)).collect(), ..self }
    }

    /// Adds the series of each bucket's copies at other sites.
    pub(crate) fn of_replicas(self, replicas: Vec<ReplicaReport>) -> Self {
        Self { replicas, ..self }
    }

    /// Adds the series of each target of events.
    pub(crate) fn of_targets(self, targets: Vec<TargetReport>) -> Self {
        Self { targets, ..self }
    }

    /// Adds the series of each disk.
    pub(crate) fn of_disks(self, disks: Vec<DiskState>) -> Self {
        Self { disks, ..self }
    }

    /// Adds the metrics of the buckets, if they are known.
    pub(crate) fn of_buckets(mut self, buckets: Option<Arc<BucketMetrics>>) -> Self {
        self.buckets = buckets;
        self
    }

    /// Encodes the metrics in this format.
    ///
    /// # Errors
    /// Never in practice: writing to a `String` cannot fail.
    pub(crate) fn encode(self, format: Format) -> Result<String, std::fmt::Error> {
        let mut registry = prometheus_client::registry::Registry::default();
        if let Some(requests) = &self.requests {
            requests.register(&mut registry);
        }
        let buckets = self.buckets.clone();
        registry.register_collector(Box::new(self));
        let mut text = String::new();
        prometheus_client::encoding::text::encode(&mut text, &registry)?;
        let buckets = buckets.as_ref().map_or("", |buckets| &buckets.0);
        Ok(match format {
            Format::OpenMetrics => [text.strip_suffix(END).unwrap_or(&text), buckets, END].concat(),
            Format::Text => as_plain_text(&text) + buckets,
        })
    }
}

/// Encodes how much these buckets hold and may hold. If there are more than [`MOST_BUCKETS`], only the largest have metrics
/// of their own.
///
/// # Errors
/// Never in practice: writing to a `String` cannot fail.
pub(crate) fn bucket_metrics(
    mut sizes: Vec<(Bucket, BucketUsage)>,
    change_log: Option<BucketSize>,
) -> Result<BucketMetrics, std::fmt::Error> {
    let buckets = sizes.len() as u64;
    if sizes.len() > MOST_BUCKETS {
        sizes.sort_unstable_by(|(one, one_size), (other, other_size)| {
            (other_size.bytes, one).cmp(&(one_size.bytes, other))
        });
        sizes.truncate(MOST_BUCKETS);
    }
    let mut registry = prometheus_client::registry::Registry::default();
    registry.register_collector(Box::new(BucketSizes { buckets, sizes }));
    if let Some(size) = change_log {
        let help = "Size of the change log, and of the copy of the access keys and settings";
        registry.register("lode_change_log_bytes", help, ConstGauge::new(size.bytes));
        registry.register(
            "lode_change_log_versions",
            "Versions in which these are stored",
            ConstGauge::new(size.objects),
        );
    }
    let mut text = String::new();
    prometheus_client::encoding::text::encode(&mut text, &registry)?;
    text.truncate(text.trim_end_matches(END).len());
    Ok(BucketMetrics(text))
}

#[derive(Debug)]
struct BucketSizes {
    /// The number of all buckets.
    buckets: u64,
    sizes: Vec<(Bucket, BucketUsage)>,
}

impl Collector for BucketSizes {
    fn encode(&self, mut encoder: DescriptorEncoder<'_>) -> Result<(), std::fmt::Error> {
        let buckets = ConstGauge::new(self.buckets);
        buckets.encode(encoder.encode_descriptor(
            "lode_buckets",
            "Number of buckets.",
            None,
            buckets.metric_type(),
        )?)?;
        for (name, help, value) in BUCKET_FIGURES {
            let mut family = encoder.encode_descriptor(name, help, None, MetricType::Gauge)?;
            for (bucket, size) in &self.sizes {
                let Some(value) = value(size) else { continue };
                ConstGauge::new(value).encode(family.encode_family(&[("bucket", bucket.as_str())])?)?;
            }
        }
        Ok(())
    }
}

/// Converts OpenMetrics text to the older format.
fn as_plain_text(open_metrics: &str) -> String {
    let words = |line: &str| -> Option<(String, String, String)> {
        let mut words = line.strip_prefix("# ")?.splitn(3, ' ').map(str::to_owned);
        Some((words.next()?, words.next()?, words.next()?))
    };
    let counter = |(kind, name, rest)| (kind == "TYPE" && rest == "counter").then_some(name);
    let counters: BTreeSet<String> = open_metrics.lines().filter_map(|line| words(line).and_then(counter)).collect();
    let mut text = String::with_capacity(open_metrics.len());
    for line in open_metrics.lines() {
        match words(line) {
            Some((kind, ..)) if kind == "UNIT" => {}
            Some((kind, name, rest)) if counters.contains(&name) => {
                text.extend(["# ", &kind, " ", &name, "_total ", &rest, "\n"]);
            }
            Some(_) => text.extend([line, "\n"]),
            None if line == "# EOF" => {}
            None => text.extend([line, "\n"]),
        }
    }
    text
}

type TargetFigure = (&'static str, &'static str, fn(&TargetReport) -> u64);

const TARGET_FIGURES: [TargetFigure; 3] = [
    ("lode_target_backlog", "Events queued for the target.", TargetReport::waiting),
    ("lode_target_failing", "Whether delivery of queued events to the target is failing.", |report| {
        (report.error.is_some() || report.held > 0 || (report.target.is_none() && report.backlog.is_some())).into()
    }),
    ("lode_target_gap", "Whether the target may have missed events.", |report| report.gap().is_some().into()),
];

type ReplicaFigure = (&'static str, &'static str, fn(&ReplicaReport) -> u64);

const REPLICA_FIGURES: [ReplicaFigure; 5] = [
    ("lode_replica_lag_seconds", "Age of the oldest change that the target may lack.", ReplicaReport::lag_seconds),
    ("lode_replica_backlog", "Changes waiting to be replicated to the target.", ReplicaReport::waiting),
    ("lode_replica_failed_keys", "Object keys that could not be copied to the target.", ReplicaReport::failed),
    ("lode_replica_held_removals", "Deletions waiting for an operator's confirmation.", ReplicaReport::held_removals),
    ("lode_replica_failing", "Whether nothing can be sent to the target.", |report| report.error.is_some().into()),
];

impl Collector for Figures {
    fn encode(&self, mut encoder: DescriptorEncoder<'_>) -> Result<(), std::fmt::Error> {
        for Figure { name, help, value } in &self.figures {
            match *value {
                Value::Counter(value) => {
                    let counter = ConstCounter::new(value);
                    counter.encode(encoder.encode_descriptor(name, help, None, counter.metric_type())?)?;
                }
                Value::Seconds(value) => {
                    let counter = ConstCounter::new(value);
                    counter.encode(encoder.encode_descriptor(name, help, None, counter.metric_type())?)?;
                }
                Value::Gauge(value) => {
                    let gauge = ConstGauge::new(value);
                    gauge.encode(encoder.encode_descriptor(name, help, None, gauge.metric_type())?)?;
                }
            }
        }
        if !self.verdict.is_empty() {
            let mut family = encoder.encode_descriptor(
                "lode_verdict",
                "1 for each current health problem.",
                None,
                MetricType::Gauge,
            )?;
            for (cause, severity) in &self.verdict {
                ConstGauge::new(1_u64)
                    .encode(family.encode_family(&[("cause", cause.as_str()), ("level", severity.as_str())])?)?;
            }
        }
        if !self.troubles.is_empty() {
            let help = "1 for each data server that is not healthy.";
            let mut family = encoder.encode_descriptor("lode_data_server_trouble", help, None, MetricType::Gauge)?;
            for Trouble { server, health, cause } in &self.troubles {
                let labels = [("server", server.as_str()), ("health", health), ("cause", cause)];
                ConstGauge::new(1_u64).encode(family.encode_family(&labels)?)?;
            }
        }
        for (name, help, value) in TARGET_FIGURES.iter().filter(|_| !self.targets.is_empty()) {
            let mut family = encoder.encode_descriptor(name, help, None, MetricType::Gauge)?;
            for target in &self.targets {
                ConstGauge::new(value(target)).encode(family.encode_family(&[("target", target.id.to_string())])?)?;
            }
        }
        for (name, help, value) in REPLICA_FIGURES.iter().filter(|_| !self.replicas.is_empty()) {
            let mut family = encoder.encode_descriptor(name, help, None, MetricType::Gauge)?;
            for replica in &self.replicas {
                let url = replica.url().replace(['"', '\\'], "?");
                let labels = [("bucket", replica.bucket().as_str()), ("target", &url)];
                ConstGauge::new(value(replica)).encode(family.encode_family(&labels)?)?;
            }
        }
        for (name, help, value) in DISK_FIGURES.iter().filter(|_| !self.disks.is_empty()) {
            let mut family = encoder.encode_descriptor(name, help, None, MetricType::Gauge)?;
            for disk in &self.disks {
                let Some(value) = value(disk) else { continue };
                // The encoder writes labels as they are.
                let folder = disk.folder.as_str().replace(['"', '\\'], "?");
                let labels = [("server", disk.server.as_str()), ("folder", &folder)];
                ConstGauge::new(value).encode(family.encode_family(&labels)?)?;
            }
        }
        Ok(())
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn figures_are_encoded_as_prometheus_reads_them() {
        let figures = Figures::default().counter("lode_queries", "Locate queries begun.", 3);
        let text = figures.gauge("lode_members", "Data servers known.", 6).encode(Format::OpenMetrics).unwrap();
        assert!(
            text.contains(
                "# HELP lode_queries Locate queries begun.\n# TYPE lode_queries counter\nlode_queries_total 3"
            ),
            "{text}"
        );
        assert!(text.contains("# TYPE lode_members gauge\nlode_members 6\n"), "{text}");
        assert!(text.ends_with("# EOF\n"), "{text}");
    }

    #[test]
    fn a_folder_cannot_break_out_of_its_label() {
        let (server, folder) = ("disk-0123456789ab".parse().unwrap(), FolderName::new(b"/a\"}\\\n"));
        let gone = DiskState { dead_bytes: None, server, folder, is_up: false, is_full: None, space: None };
        let text = Figures::default().of_disks(vec![gone]).encode(Format::Text).unwrap();
        let series: Vec<_> = text.lines().filter(|line| !line.starts_with('#')).collect();
        assert_eq!(series, [r#"lode_disk_up{server="disk-0123456789ab",folder="/a?}??"} 0"#]);
    }

    fn size(bytes: u64, quota_bytes: Option<u64>) -> BucketUsage {
        let mut usage = BucketUsage::default();
        usage.objects = 2;
        usage.bytes = bytes;
        usage.quota_bytes = quota_bytes;
        usage
    }

    #[test]
    fn each_bucket_has_its_size_and_quota() {
        let sizes = vec![(Bucket::objects(), size(70, None)), ("photos".parse().unwrap(), size(9, Some(100)))];
        let metrics = Arc::new(bucket_metrics(sizes, None).unwrap());
        let encode = |format| Figures::default().of_buckets(Some(Arc::clone(&metrics))).encode(format).unwrap();
        let text = encode(Format::Text);
        for line in [
            "lode_buckets 2",
            "# TYPE lode_bucket_objects gauge",
            "lode_bucket_objects{bucket=\"objects\"} 2",
            "lode_bucket_size_bytes{bucket=\"objects\"} 70",
            "lode_bucket_quota_bytes{bucket=\"photos\"} 100",
        ] {
            assert!(text.lines().any(|written| written == line), "{line} is not in\n{text}");
        }
        assert!(!text.contains("quota_bytes{bucket=\"objects\"}"), "{text}");
        assert_eq!(encode(Format::OpenMetrics), text + END);
    }

    #[test]
    fn of_very_many_buckets_the_largest_have_metrics() {
        let name = |number: u64| format!("bucket-{number}").parse::<Bucket>().unwrap();
        let sizes = (0..10_002).map(|number| (name(number), size(number, None))).collect();
        let BucketMetrics(text) = bucket_metrics(sizes, None).unwrap();
        assert_eq!(text.matches("lode_bucket_size_bytes{").count(), MOST_BUCKETS);
        assert!(
            text.contains("lode_buckets 10002\n") && text.contains("\"bucket-2\"") && !text.contains("\"bucket-1\"")
        );
    }

    #[test]
    fn who_does_not_ask_for_openmetrics_gets_plain_text() {
        let of_prometheus = "application/openmetrics-text;version=1.0.0,text/plain;version=0.0.4;q=0.5,*/*;q=0.1";
        assert_eq!(Format::accepted(Some(of_prometheus)), Format::OpenMetrics);
        assert_eq!([None, Some("*/*")].map(Format::accepted), [Format::Text; 2]);
        let figures = Figures::default().counter("lode_queries", "Locate queries begun.", 3);
        let text = figures.gauge("lode_members", "Data servers known.", 6).encode(Format::Text).unwrap();
        assert_eq!(
            text,
            "# HELP lode_queries_total Locate queries begun.\n# TYPE lode_queries_total counter\nlode_queries_total 3\n\
             # HELP lode_members Data servers known.\n# TYPE lode_members gauge\nlode_members 6\n"
        );
    }
}
