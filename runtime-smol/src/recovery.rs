//! Does the I/O for the core's [recovery](lode_core::recovery): reads the data servers, and sorts the findings in a temporary file.
//!
//! This layer also finds out whether a catalog needs a recovery, and records what the operator has decided about it. It may use the
//! layers up to `data`.

mod decisions;
mod error;
mod former;
mod inventory;
mod lineage;
mod settings;
mod sort_file;
mod status;

use std::path::Path;
use std::sync::{Mutex, MutexGuard, PoisonError};
use std::time::Duration;

use futures::future::BoxFuture;
use lode_core::auth::access_key::AccessKey;
use lode_core::base::address::ServerAddress;
use lode_core::catalog::{CatalogAnswer, CatalogRequest};
use lode_core::catalog::{CatalogFailure, changes};
use lode_core::cluster::inventory::CommittedBlob;
use lode_core::object::BlobId;
use lode_core::recovery::{Driver, Event, Recovery, RecoveryError};

pub(crate) use self::decisions::renew;
pub use self::decisions::{
    accept, declare_stale, new_id, note_reading, set_may_lack_objects, share_disks, start_afresh,
};
pub use self::error::{PutBackError, ReconcileError};
pub(crate) use self::former::tell_current;
pub use self::former::{known_peers, tell_former};
pub use self::inventory::AskError;
use self::inventory::read_blob;
pub(crate) use self::inventory::read_copies;
pub use self::lineage::{Lineage, lineage, tell_successor};
pub use self::settings::{ReadSettingsError, read_settings, read_settings_with};
use self::sort_file::SortFile;
pub use self::status::{
    assert_new, catalog_status, former_ids, is_any_unread, known_servers, memory, memory_of_some, owner_of_new_disks,
};
pub(crate) use self::status::{for_each_version, servers_of};
use crate::catalog::Catalog;
use crate::catalog::root_key::RootKey;
use crate::catalog::settings::{KeyOpener, Secret, SettingsKey};
pub use crate::compat::later_settings::later_settings;
pub use crate::compat::stepwise;
use crate::http::client::HttpClient;
use crate::node::questions::confirm_labels;

/// How long a data server may take to store one batch of labels.
const LABEL_TIMEOUT: Duration = Duration::from_secs(30);

/// The [`Driver`] of one recovery, for a real catalog and real data servers.
pub struct Recoverer<'a> {
    catalog: &'a dyn Catalog,
    client: &'a HttpClient,
    sort_file: Mutex<SortFile>,
    /// They decrypt the access keys in the change log. There is one for each secret that may have encrypted them.
    openers: Vec<Mutex<KeyOpener>>,
    /// Whether the recovered catalog is thrown away. Its guesses must not become labels then.
    is_trial: bool,
    report: &'a (dyn Fn(Event<'_>) + Sync),
}

impl<'a> Recoverer<'a> {
    /// Creates a driver with a temporary file in the directory `folder`. The file takes about 3 KB for each blob. It has no name in
    /// the directory, so it also disappears if the process is killed.
    ///
    /// # Errors
    /// If the file cannot be made.
    pub fn new(
        catalog: &'a dyn Catalog,
        client: &'a HttpClient,
        folder: &Path,
        report: &'a (dyn Fn(Event<'_>) + Sync),
    ) -> Result<Self, RecoveryError> {
        let sort_file = SortFile::create_in(folder)
            .map_err(|error| RecoveryError::Sorting(format!("{}: {error}", folder.display())))?;
        Ok(Self { catalog, client, sort_file: Mutex::new(sort_file), openers: Vec::new(), is_trial: false, report })
    }

    /// Decrypts access keys with the root key of the API servers. If several keys are added, each is tried.
    #[must_use]
    pub fn with_root_key(self, key: RootKey) -> Self {
        self.with_secret(Secret::Root(key))
    }

    /// Decrypts access keys with the [settings key](crate::api::ApiServerBuilder::settings_key) of the API servers.
    #[must_use]
    pub fn with_settings_key(self, key: SettingsKey) -> Self {
        self.with_secret(Secret::Random(key))
    }

    fn with_secret(mut self, secret: Secret) -> Self {
        self.openers.push(Mutex::new(KeyOpener::new(secret)));
        self
    }

    /// Marks the recovered catalog as one that will be thrown away, so that nothing is written to the data servers.
    pub(crate) const fn for_trial(mut self) -> Self {
        self.is_trial = true;
        self
    }

    /// Adds everything that these data servers hold to the recovery. Calls `told` with the number of copies so far, not counting
    /// those of the change log. Returns the servers that have not sent everything, with the reasons. If there are any, the recovery
    /// must be begun again without them.
    ///
    /// # Errors
    /// If the temporary file fails.
    pub async fn read_servers(
        &self,
        recovery: &mut Recovery<'_>,
        servers: &[ServerAddress],
        mut told: impl FnMut(u64),
    ) -> Result<Vec<(ServerAddress, AskError)>, RecoveryError> {
        let log = changes::path();
        let mut count = 0;
        read_copies(self.client, servers, |page| {
            count += page.copies.iter().filter(|copy| copy.description.path != log).count() as u64;
            told(count);
            page.copies.into_iter().try_for_each(|copy| recovery.add(copy))?;
            page.damaged_labels.into_iter().try_for_each(|blob| recovery.note_damaged_label(blob))
        })
        .await
    }
}

impl Driver for Recoverer<'_> {
    fn ask(&self, request: CatalogRequest) -> BoxFuture<'_, Result<CatalogAnswer, CatalogFailure>> {
        self.catalog.ask(request)
    }

    fn label(&self, server: ServerAddress, labels: Vec<CommittedBlob>) -> BoxFuture<'_, ()> {
        Box::pin(async move {
            if !self.is_trial
                && let Err(error) = confirm_labels(self.client, &server, &labels, LABEL_TIMEOUT).await
            {
                tracing::warn!(%server, %error, "a disk has not recorded the ids of recovered versions yet");
            }
        })
    }

    fn read(&self, blob: BlobId, holders: Vec<ServerAddress>) -> BoxFuture<'_, Result<Vec<u8>, String>> {
        Box::pin(async move { read_blob(self.client, blob, &holders).await.map_err(|failures| failures.join("; ")) })
    }

    fn open(&self, sealed: &str) -> Option<AccessKey> {
        self.openers.iter().find_map(|opener| locked(opener).open(sealed))
    }

    fn open_text(&self, sealed: &str) -> Option<String> {
        self.openers.iter().find_map(|opener| locked(opener).open_text(sealed))
    }

    fn keep(&self, name: &str, line: &str) -> Result<(), String> {
        locked(&self.sort_file).insert(name, line).map_err(|error| error.to_string())
    }

    fn kept(&self, after: &str, limit: usize) -> Result<Vec<(String, String)>, String> {
        locked(&self.sort_file).lines_after(after, limit).map_err(|error| error.to_string())
    }

    fn report(&self, event: Event<'_>) {
        (self.report)(event);
    }
}

fn locked<T>(mutex: &Mutex<T>) -> MutexGuard<'_, T> {
    mutex.lock().unwrap_or_else(PoisonError::into_inner)
}
