//! Numbered transactions on a table of the tests' own, in a real catalog with checksums.

use std::collections::BTreeMap;
use std::sync::LazyLock;
use std::time::Duration;
use std::{fmt, fs};

use fastrand::Rng;
use rusqlite::{Connection, OpenFlags};

use super::super::MirroredFile;
use crate::catalog::sqlite::SqliteCatalog;
use crate::catalog::sqlite::vfs::{self, Seals};

/// Transactions replace rows, so the database stays small, and a checkpoint overwrites pages that are in use.
const SLOTS: i64 = 20;

/// The file of an empty catalog with our table.
pub(super) fn template() -> &'static [u8] {
    static TEMPLATE: LazyLock<Vec<u8>> = LazyLock::new(|| {
        let directory = tempfile::tempdir().unwrap();
        let path = directory.path().join("catalog.db");
        drop(SqliteCatalog::open(&path).unwrap());
        let connection = vfs::connect(&path, OpenFlags::SQLITE_OPEN_READ_WRITE, Seals::IfSealed).unwrap();
        assert!(vfs::is_sealed(&connection).unwrap());
        connection.execute_batch("CREATE TABLE test_rows (slot INTEGER PRIMARY KEY, body BLOB NOT NULL)").unwrap();
        assert!(checkpoint(&connection, "TRUNCATE").unwrap());
        drop(connection);
        fs::read(&path).unwrap()
    });
    &TEMPLATE
}

pub(super) fn connect(file: &MirroredFile) -> Connection {
    let connection = vfs::connect(file.name(), OpenFlags::SQLITE_OPEN_READ_WRITE, Seals::IfSealed).unwrap();
    connection.busy_timeout(Duration::ZERO).unwrap();
    connection.pragma_update(None, "synchronous", "full").unwrap();
    connection.pragma_update(None, "wal_autocheckpoint", 0).unwrap();
    connection
}

/// Returns whether the whole journal was copied.
pub(super) fn checkpoint(connection: &Connection, mode: &str) -> rusqlite::Result<bool> {
    connection.query_row(&format!("PRAGMA wal_checkpoint({mode})"), (), |row| {
        let is_busy: bool = row.get(0)?;
        let frames: i64 = row.get(1)?;
        let copied_frames: i64 = row.get(2)?;
        Ok(!is_busy && copied_frames == frames)
    })
}

/// The rows of our table.
#[derive(Clone, Default, PartialEq, Eq)]
pub(super) struct Contents(BTreeMap<i64, Vec<u8>>);

/// Shows which transaction has written each row.
impl fmt::Debug for Contents {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_map().entries(self.0.iter().map(|(slot, body)| (slot, number_in(body)))).finish()
    }
}

fn number_in(body: &[u8]) -> u64 {
    body.first_chunk().map_or(0, |number| u64::from_be_bytes(*number))
}

impl Contents {
    pub(super) fn read(connection: &Connection) -> rusqlite::Result<Self> {
        let mut select = connection.prepare("SELECT slot, body FROM test_rows")?;
        let rows = select.query_map((), |row| Ok((row.get::<_, i64>(0)?, row.get::<_, Vec<u8>>(1)?)))?;
        rows.collect::<rusqlite::Result<BTreeMap<_, _>>>().map(Self)
    }

    /// Reads them on a new connection, which has no page in its cache, and has SQLite check the whole database.
    pub(super) fn read_and_check(file: &MirroredFile) -> Self {
        let connection = connect(file);
        let report: String = connection.query_row("PRAGMA integrity_check", (), |row| row.get(0)).unwrap();
        assert_eq!(report, "ok");
        Self::read(&connection).unwrap()
    }

    pub(super) fn after(&self, transaction: &Transaction) -> Self {
        let mut next = self.clone();
        next.0.extend(transaction.rows.iter().map(|row| (row.slot, row.body.clone())));
        next
    }

    /// Commits a small transaction, here and in the database.
    pub(super) fn commit_next(&mut self, connection: &Connection) {
        let transaction = self.next_transaction(2);
        transaction.commit(connection).unwrap();
        *self = self.after(&transaction);
    }

    pub(super) fn next_transaction(&self, rows: usize) -> Transaction {
        Transaction::new(self, rows, &mut Rng::with_seed(self.last_number()))
    }

    /// Every transaction writes slot 0.
    fn last_number(&self) -> u64 {
        self.0.get(&0).map_or(0, |body| number_in(body))
    }
}

pub(super) struct Transaction {
    rows: Vec<Row>,
}

struct Row {
    slot: i64,
    body: Vec<u8>,
}

impl Transaction {
    /// Writes slot 0 before and after so many other rows. If it spills, SQLite therefore overwrites frames that it has written.
    pub(super) fn new(before: &Contents, rows: usize, random: &mut Rng) -> Self {
        let number = before.last_number() + 1;
        let mut row = |is_first_or_last: bool| {
            let slot = if is_first_or_last { 0 } else { random.i64(1..SLOTS) };
            // The random part tells this transaction from a lost one with the same number.
            let pattern = [number.to_be_bytes(), random.u64(..).to_be_bytes()].concat();
            Row { slot, body: pattern.repeat(random.usize(100..500)) }
        };
        Self { rows: (0..rows + 2).map(|index| row(index == 0 || index == rows + 1)).collect() }
    }

    pub(super) fn commit(&self, connection: &Connection) -> rusqlite::Result<()> {
        connection.execute_batch("BEGIN IMMEDIATE")?;
        let committed = self.write_rows(connection).and_then(|()| connection.execute_batch("COMMIT"));
        if !connection.is_autocommit() {
            connection.execute_batch("ROLLBACK")?;
        }
        committed
    }

    fn write_rows(&self, connection: &Connection) -> rusqlite::Result<()> {
        let mut replace = connection.prepare("REPLACE INTO test_rows VALUES (?1, ?2)")?;
        self.rows.iter().try_for_each(|row| replace.execute((row.slot, row.body.as_slice())).map(drop))
    }
}
