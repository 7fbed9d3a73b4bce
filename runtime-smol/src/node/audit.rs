//! The audit log: one line of JSON for each request of a client.
//!
//! A thread writes the lines, so that a slow disk stops no request. If it falls behind, or the disk is full, lines are lost
//! and counted. If the file was moved away, the next lines go to a new one.

use std::fs::{File, OpenOptions};
use std::io::{self, Write};
use std::os::fd::AsFd as _;
use std::os::unix::fs::{FileTypeExt as _, MetadataExt as _, OpenOptionsExt as _};
use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, AtomicU64, Ordering};
use std::sync::mpsc::{self, Receiver, RecvTimeoutError, Sender, SyncSender, TrySendError};
use std::thread;
use std::time::{Duration, Instant};

use lode_core::s3::timestamp::Timestamp;
use serde::Serialize;

use crate::base::clock::time_of_day;
use crate::http::server::{Answered, NamedObject, Noted, Outcome};

/// The most lines that wait for the disk.
const MOST_WAITING: usize = 16 * 1024;

/// How many bytes are written at a time.
const BATCH_BYTES: usize = 64 * 1024;

/// After a loss was logged, how long until the next one is.
const QUIET: Duration = Duration::from_secs(60);

/// How long [`AuditLog::flush`] waits.
const FLUSH_LIMIT: Duration = Duration::from_secs(2);

/// The audit log of one or more servers. Call [`flush`](Self::flush) before the process ends.
#[derive(Debug)]
pub struct AuditLog {
    orders: SyncSender<Order>,
    losses: Arc<Losses>,
}

/// What the thread has to do.
enum Order {
    Write(String),
    /// Say when everything before this is written.
    Tell(Sender<()>),
}

/// The interface that a request was sent to.
#[derive(Debug, Clone, Copy, Serialize)]
#[serde(rename_all = "lowercase")]
pub(crate) enum Interface {
    Plain,
    S3,
    Website,
}

impl Interface {
    pub(crate) const fn name(self) -> &'static str {
        match self {
            Self::Plain => "plain",
            Self::S3 => "s3",
            Self::Website => "website",
        }
    }
}

#[derive(Debug, Default)]
struct Losses {
    lines: AtomicU64,
    is_logged: AtomicBool,
}

/// One line of the log.
#[derive(Serialize)]
struct Line<'a> {
    time: String,
    interface: Interface,
    /// The id that the answer contains.
    request: Option<&'a str>,
    /// Empty if the head of the request was invalid.
    method: &'a str,
    operation: Option<&'a str>,
    bucket: Option<&'a str>,
    key: Option<&'a str>,
    #[serde(skip_serializing_if = "Option::is_none")]
    parameters: Option<&'a str>,
    #[serde(skip_serializing_if = "Option::is_none")]
    source: Option<&'a str>,
    #[serde(skip_serializing_if = "Option::is_none")]
    objects: Option<&'a [NamedObject]>,
    /// The id of the access key, `root`, or nothing.
    client: Option<&'a str>,
    /// The person to whom that key belongs.
    #[serde(skip_serializing_if = "Option::is_none")]
    user: Option<&'a str>,
    from: String,
    /// The trusted proxy that has passed the request on.
    #[serde(skip_serializing_if = "Option::is_none")]
    proxy: Option<String>,
    /// 0 if the client got no answer.
    status: u16,
    error: Option<&'a str>,
    received_bytes: u64,
    sent_bytes: u64,
    /// Whether the answer was sent completely.
    complete: bool,
    ms: f64,
}

impl AuditLog {
    /// Appends to this file. Only its owner can read a new one.
    ///
    /// # Errors
    /// If the file cannot be opened, or the system refuses a thread.
    pub fn in_file(path: &Path) -> io::Result<Self> {
        let file = LogFile { path: path.to_owned(), file: open(path)?, is_torn: false };
        Self::start(file)
    }

    /// Writes to the standard output.
    ///
    /// # Errors
    /// If the system refuses a thread.
    pub fn on_stdout() -> io::Result<Self> {
        // This avoids its lock, because a write to a full pipe would hold that for ever.
        Self::start(File::from(io::stdout().as_fd().try_clone_to_owned()?))
    }

    fn start(into: impl Write + Send + 'static) -> io::Result<Self> {
        let (orders, waiting) = mpsc::sync_channel(MOST_WAITING);
        let losses = Arc::new(Losses::default());
        let shared = Arc::clone(&losses);
        thread::Builder::new().name("audit-log".to_owned()).spawn(move || carry_out(&waiting, into, &shared))?;
        Ok(Self { orders, losses })
    }

    /// Waits until all lines are written, but two seconds at most.
    pub fn flush(&self) {
        let until = Instant::now() + FLUSH_LIMIT;
        let (tell, told) = mpsc::channel();
        let mut order = Order::Tell(tell);
        while let Err(TrySendError::Full(refused)) = self.orders.try_send(order) {
            if Instant::now() >= until {
                return self.losses.note(0, "its disk is too slow");
            }
            order = refused;
            thread::sleep(Duration::from_millis(10));
        }
        let left = until.saturating_duration_since(Instant::now());
        if told.recv_timeout(left) == Err(RecvTimeoutError::Timeout) {
            self.losses.note(0, "its disk is too slow");
        }
    }

    /// Adds a line about a request. Never waits.
    pub(crate) fn note(&self, interface: Interface, answered: &Answered<'_>) {
        let noted = answered.noted;
        let operation = noted.and_then(Noted::operation);
        let (objects, late_error) = match noted.and_then(Noted::outcome) {
            Some(Outcome::Objects(objects)) => (Some(&objects[..]), None),
            Some(Outcome::LateError(code)) => (None, Some(*code)),
            None => (None, None),
        };
        let line = Line {
            time: Timestamp(time_of_day()).to_string(),
            interface,
            request: noted.and_then(Noted::request_id),
            method: answered.method.as_ref().map_or("", AsRef::as_ref),
            operation: operation.map(|operation| &*operation.name),
            bucket: operation.and_then(|operation| operation.bucket.as_deref()),
            key: operation.and_then(|operation| operation.key.as_deref()),
            parameters: operation.and_then(|operation| operation.parameters.as_deref()),
            source: operation.and_then(|operation| operation.source.as_deref()),
            objects,
            client: noted.and_then(Noted::client),
            user: noted.and_then(|noted| Some(&*noted.login()?.key.holder.as_ref()?.logged_name)),
            from: answered.client().to_string(),
            proxy: answered.proxy().map(|proxy| proxy.to_string()),
            status: answered.status.map_or(0, u16::from),
            error: answered.error.map(|error| &*error.code).or(late_error),
            received_bytes: answered.received_bytes,
            sent_bytes: answered.sent_bytes,
            complete: answered.status.is_some() && answered.is_complete,
            ms: (answered.took.as_secs_f64() * 1e6).round() / 1e3,
        };
        // Texts and numbers can always be serialised.
        let text = serde_json::to_string(&line).unwrap_or_default() + "\n";
        if self.orders.try_send(Order::Write(text)).is_err() {
            self.losses.note(1, "its disk is too slow");
        }
    }

    /// How many lines were lost.
    pub(crate) fn lost_lines(&self) -> u64 {
        self.losses.lines.load(Ordering::Relaxed)
    }
}

impl Losses {
    fn note(&self, lines: u64, reason: &str) {
        self.lines.fetch_add(lines, Ordering::Relaxed);
        if !self.is_logged.swap(true, Ordering::Relaxed) {
            tracing::warn!(reason, "the audit log is losing lines; the metric lode_audit_lines_lost_total counts them");
        }
    }
}

/// Writes lines until no more can come.
fn carry_out(orders: &Receiver<Order>, mut into: impl Write, losses: &Losses) {
    let mut quiet_since = Instant::now();
    while let Ok(first) = orders.recv() {
        let (mut batch, mut count, mut next) = (String::new(), 0, Some(first));
        let mut waiting = None;
        while let Some(order) = next {
            match order {
                Order::Write(line) => {
                    batch.push_str(&line);
                    count += 1;
                }
                Order::Tell(tell) => waiting = Some(tell),
            }
            let goes_on = batch.len() < BATCH_BYTES && waiting.is_none();
            next = if goes_on { orders.try_recv().ok() } else { None };
        }
        if !batch.is_empty()
            && let Err(error) = into.write_all(batch.as_bytes()).and_then(|()| into.flush())
        {
            losses.note(count, &error.to_string());
        }
        // A waiting task notices that this is dropped.
        drop(waiting);
        if quiet_since.elapsed() >= QUIET {
            quiet_since = Instant::now();
            losses.is_logged.store(false, Ordering::Relaxed);
        }
    }
}

/// A file that may be moved away at any time.
struct LogFile {
    path: PathBuf,
    file: File,
    /// Whether the last line may be incomplete.
    is_torn: bool,
}

impl LogFile {
    /// Opens the file again if another one, or none, has its name.
    fn follow(&mut self) -> io::Result<()> {
        let own = self.file.metadata()?;
        let is_there =
            std::fs::metadata(&self.path).is_ok_and(|there| (there.dev(), there.ino()) == (own.dev(), own.ino()));
        if !is_there {
            self.file = open(&self.path)?;
            self.is_torn = false;
        }
        Ok(())
    }
}

impl Write for LogFile {
    fn write(&mut self, bytes: &[u8]) -> io::Result<usize> {
        self.write_all(bytes).map(|()| bytes.len())
    }

    /// Writes whole lines.
    fn write_all(&mut self, lines: &[u8]) -> io::Result<()> {
        self.follow()?;
        if std::mem::replace(&mut self.is_torn, true) {
            self.file.write_all(b"\n")?;
        }
        self.file.write_all(lines)?;
        self.is_torn = false;
        Ok(())
    }

    fn flush(&mut self) -> io::Result<()> {
        Ok(())
    }
}

fn open(path: &Path) -> io::Result<File> {
    // To open a pipe only for writing would wait for its reader.
    let is_pipe = path.metadata().is_ok_and(|file| file.file_type().is_fifo());
    OpenOptions::new().read(is_pipe).append(true).create(true).mode(0o600).open(path)
}

#[cfg(test)]
mod tests {
    use http_types::{Method, StatusCode};

    use super::*;
    use crate::http::server::{ErrorSaid, Operation};

    fn note(log: &AuditLog, key: &str) {
        let noted = Noted::default();
        noted.note_operation(Operation {
            name: "objects".into(),
            bucket: Some("objects".into()),
            key: Some(key.into()),
            ..Operation::default()
        });
        noted.note_client("LODE1");
        let error = ErrorSaid { code: "not_found".into(), message: "secret".to_owned() };
        log.note(
            Interface::Plain,
            &Answered {
                method: Some(Method::Get),
                status: Some(StatusCode::NotFound),
                error: Some(&error),
                took: Duration::from_micros(1500),
                broken_off: None,
                peer: (std::net::Ipv4Addr::LOCALHOST.to_ipv6_mapped(), 1).into(),
                received_bytes: 0,
                sent_bytes: 9,
                is_complete: true,
                noted: Some(&noted),
            },
        );
    }

    fn keys(path: &Path) -> Vec<String> {
        let text = std::fs::read_to_string(path).unwrap();
        let line = |line: &str| serde_json::from_str::<serde_json::Value>(line).unwrap();
        text.lines().map(|text| line(text)["key"].as_str().unwrap().to_owned()).collect()
    }

    #[test]
    fn a_request_is_one_line_whatever_its_names_contain() {
        let folder = tempfile::tempdir().unwrap();
        let path = folder.path().join("audit.log");
        let log = AuditLog::in_file(&path).unwrap();
        note(&log, "a\"b\n{\u{1}");
        log.flush();
        assert_eq!(keys(&path), ["a\"b\n{\u{1}"]);
        let text = std::fs::read_to_string(&path).unwrap();
        for part in
            [r#""client":"LODE1""#, r#""status":404,"error":"not_found""#, r#""ms":1.5"#, r#""from":"127.0.0.1:1""#]
        {
            assert!(text.contains(part), "{part} is not in {text}");
        }
        assert!(!text.contains("secret"));
        assert!(!text.contains(r#""proxy":""#), "{text}");
    }

    #[test]
    fn a_file_that_was_moved_away_is_followed_by_a_new_one() {
        let folder = tempfile::tempdir().unwrap();
        let (path, old) = (folder.path().join("audit.log"), folder.path().join("audit.log.1"));
        let log = AuditLog::in_file(&path).unwrap();
        note(&log, "first");
        log.flush();
        std::fs::rename(&path, &old).unwrap();
        note(&log, "second");
        log.flush();
        assert_eq!((keys(&old), keys(&path)), (vec!["first".to_owned()], vec!["second".to_owned()]));
    }

    /// A disk on which each write waits for a sign.
    struct Slow(Receiver<()>);

    impl Write for Slow {
        fn write(&mut self, bytes: &[u8]) -> io::Result<usize> {
            let _sign_or_end = self.0.recv();
            Ok(bytes.len())
        }

        fn flush(&mut self) -> io::Result<()> {
            Ok(())
        }
    }

    #[test]
    fn a_slow_disk_stops_nothing_and_lost_lines_are_counted() {
        let (sign, signs) = mpsc::channel();
        let log = AuditLog::start(Slow(signs)).unwrap();
        for _ in 0..2 * MOST_WAITING {
            note(&log, "a");
        }
        let lost = log.lost_lines();
        assert!((1..=MOST_WAITING as u64).contains(&lost), "{lost}");
        drop(sign);
    }
}
