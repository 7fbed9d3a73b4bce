//! A streaming standby of a private PostgreSQL server.

use super::{Postgres, START_LIMIT};
use crate::base::wait;

/// Whether the commits of a primary wait for its standby.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Replication {
    Synchronous,
    Asynchronous,
}

impl Postgres {
    /// Copies this server with `pg_basebackup`, starts the copy as its standby, and waits until that is streaming.
    ///
    /// # Panics
    /// If the copy cannot be made or does not come up.
    #[must_use]
    pub fn standby(&self, replication: Replication) -> Self {
        let standby = Self::without_data();
        let mut backup = standby.as_server("pg_basebackup");
        backup.arg("-D").arg(standby.data()).args(["--dbname", &self.conninfo(), "--checkpoint=fast", "--no-sync"]);
        let output = backup.current_dir(standby.folder.path()).output().expect("pg_basebackup can be run");
        assert!(output.status.success(), "pg_basebackup: {}", String::from_utf8_lossy(&output.stderr));
        standby.write_settings();
        standby.put_file("standby.signal", b"");
        standby.start_again();
        standby.follow(self);
        if replication == Replication::Synchronous {
            self.set("synchronous_standby_names", "*");
            self.wait_for("the standby is synchronous", "SELECT bool_or(sync_state = 'sync') FROM pg_stat_replication");
        }
        standby
    }

    /// The URL of a [database](Postgres::database) of this server, with `other` as its second host.
    #[must_use]
    pub fn url_with(&self, other: &Self, database: &str) -> String {
        let name = database.rsplit('/').next().unwrap_or(database);
        format!("postgres://lode@127.0.0.1:{},127.0.0.1:{}/{name}", self.port(), other.port())
    }

    /// Lets this standby stream from `primary`, also after [`Postgres::cut_off`], and waits until it has caught up.
    pub fn follow(&self, primary: &Self) {
        self.set("primary_conninfo", &primary.conninfo());
        self.wait_for("the standby streams", "SELECT status = 'streaming' FROM pg_stat_wal_receiver");
        self.catch_up(primary);
    }

    /// Waits until this standby has replayed all that `primary` has committed so far.
    pub fn catch_up(&self, primary: &Self) {
        let position = primary.sql("postgres", "SELECT pg_current_wal_flush_lsn()");
        self.wait_for("the standby catches up", &format!("SELECT pg_last_wal_replay_lsn() >= '{position}'"));
    }

    /// Stops this standby from receiving anything, so that it lags more and more. It still answers reads.
    pub fn cut_off(&self) {
        self.set("primary_conninfo", "");
        self.wait_for("the standby stops streaming", "SELECT NOT EXISTS (SELECT FROM pg_stat_wal_receiver)");
    }

    /// Makes this standby a primary, and waits until it takes writes. Its commits wait for no standby.
    pub fn promote(&self) {
        self.sql("postgres", "SELECT pg_promote(wait => false)");
        self.wait_for("the standby is promoted", "SELECT NOT pg_is_in_recovery()");
    }

    fn conninfo(&self) -> String {
        format!("host=127.0.0.1 port={} user=lode", self.port())
    }

    fn wait_for(&self, what: &str, condition: &str) {
        wait::until_true(START_LIMIT, what, || self.sql("postgres", condition) == "t");
    }
}
