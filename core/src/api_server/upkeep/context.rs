//! What the steps of the upkeep have access to.

use alloc::string::String;
use alloc::vec::Vec;
use core::time::Duration;

use super::agreement::Word;
use super::job::Recode;
use super::labelling::Labelling;
use super::state::{CatalogTrust, News, UpkeepState};
use super::throttle::Priority;
use crate::api_server::messages::ApiEffect;
use crate::api_server::messages::upkeep::UpkeepEffect;
use crate::api_server::messages::versions::{VersionEffect, VersionOperation};
use crate::api_server::pending::{Owner, Pending, TaskId};
use crate::base::address::ServerAddress;
use crate::base::id::{OperationId, OperationIds};
use crate::base::machine::Effects;
use crate::base::time::Instant;
use crate::catalog::CatalogFailure;
use crate::catalog::interface::{RecoveryRequest, Request};
use crate::catalog::stale::{CatalogId, MAX_SERVERS_AT_A_TIME};
use crate::cluster::config::ApiConfig;
use crate::cluster::inventory::{CommittedBlob, InventoryQuery};
use crate::cluster::membership::{Member, Membership, Trust};
use crate::object::{BlobId, ObjectPath, Properties, Version};
use crate::redundancy::erasure::{Redundancy, Settings, Wanted};

/// The clock, members, settings, list of effects, and the shared state of the upkeep tasks.
pub(in crate::api_server) struct UpkeepContext<'a> {
    pub(in crate::api_server) now: Instant,
    pub(in crate::api_server) config: &'a ApiConfig,
    pub(in crate::api_server) ids: &'a mut OperationIds,
    pub(in crate::api_server) membership: &'a Membership,
    pub(in crate::api_server) pending: &'a mut Pending,
    pub(in crate::api_server) effects: &'a mut Effects<ApiEffect>,
    pub(in crate::api_server) state: &'a mut UpkeepState,
}

/// A catalog that has failed is asked again after this many pauses. Asking more often would not help it recover.
const PAUSES_AFTER_FAILURE: u32 = 20;
/// The next page never begins in the same instant.
const SHORTEST_REST: Duration = Duration::from_micros(100);

impl<'a> UpkeepContext<'a> {
    /// When a task continues after an answer or a failure of the catalog.
    pub(super) fn rested(&self, catalog_has_failed: bool) -> Instant {
        self.now + self.state.config.page_pause * if catalog_has_failed { PAUSES_AFTER_FAILURE } else { 1 }
    }

    /// When a task continues after a page that it began at this time.
    pub(super) fn rest_after(&mut self, began: Instant, priority: Priority) -> Instant {
        let rest = self.state.throttle.step_ends(self.now, self.now - began, priority);
        self.now + rest.clamp(SHORTEST_REST, self.state.config.page_pause)
    }

    /// Sends a write of the copy check to the catalog. If it fails, the next copy check repeats it.
    pub(super) fn write_for_check(&mut self, task: TaskId, what: Request) {
        let ask = self.ask_catalog(task, what);
        self.state.check_writes.insert(ask);
    }

    pub(super) fn tell(&mut self, news: News) {
        self.state.news.push(news);
    }

    /// Keeps an error for the operator. Most failed requests are noted without this.
    pub(super) fn note_error(&mut self, task: TaskId, error: String) {
        self.state.errors.insert(task, (self.now, error));
    }

    /// For work that began with a checked catalog. One that has taken its place since may not know living blobs.
    pub(super) fn if_checked<T>(&self, outcome: Result<T, CatalogFailure>) -> Result<T, CatalogFailure> {
        let unchecked = || CatalogFailure::Unavailable { reason: "it is not known to be up to date".into() };
        if self.state.trust == CatalogTrust::None { Err(unchecked()) } else { outcome }
    }

    /// Sends a request to the catalog, for which `task` waits.
    pub(super) fn ask_catalog(&mut self, task: TaskId, what: Request) -> OperationId {
        let ask = self.await_for(task);
        self.effects.push(VersionEffect::AskCatalog { ask, what: what.into() }.into());
        ask
    }

    /// Sends a request to the catalog without waiting for the answer.
    pub(super) fn tell_catalog(&mut self, what: Request) {
        let ask = self.ids.fresh();
        self.effects.push(VersionEffect::AskCatalog { ask, what: what.into() }.into());
    }

    /// Makes a request like a client, for whose answer `task` waits.
    pub(super) fn request(&mut self, task: TaskId, operation: VersionOperation) -> OperationId {
        let ask = self.await_for(task);
        self.effects.push(UpkeepEffect::Request { ask, operation: operation.into() }.into());
        ask
    }

    /// Reads which object an upload is for.
    pub(super) fn read_upload(
        &mut self,
        task: TaskId,
        path: ObjectPath,
        version: Version,
        size_bytes: u64,
    ) -> OperationId {
        let read = self.await_for(task);
        self.effects.push(UpkeepEffect::ReadUpload { read, path, version, size_bytes }.into());
        read
    }

    /// Asks a data server which of these blobs it holds.
    pub(super) fn ask_held(&mut self, task: TaskId, server: ServerAddress, blobs: Vec<CommittedBlob>) -> OperationId {
        let (ask, patience) = (self.await_for(task), self.config.short_patience);
        self.effects.push(UpkeepEffect::AskHeld { ask, server, blobs, patience }.into());
        ask
    }

    /// Asks a data server for a page of its blobs.
    pub(super) fn list_blobs(&mut self, task: TaskId, server: ServerAddress, after: Option<BlobId>) {
        let (ask, patience, limit) = (self.await_for(task), self.config.short_patience, self.state.config.page);
        self.effects.push(UpkeepEffect::ListBlobs { ask, server, after, limit, patience }.into());
    }

    /// Asks a data server for one of its blobs. It may have to read a large folder for that.
    pub(super) fn list_first_blob(&mut self, task: TaskId, server: ServerAddress) -> OperationId {
        let (ask, patience) = (self.await_for(task), self.config.last_patience());
        self.effects.push(UpkeepEffect::ListBlobs { ask, server, after: None, limit: 1, patience }.into());
        ask
    }

    /// Starts copying one blob, or several small ones.
    pub(super) fn copy(
        &mut self,
        task: TaskId,
        blobs: Vec<CommittedBlob>,
        from: ServerAddress,
        to: ServerAddress,
    ) -> OperationId {
        let (copy, patience) = (self.await_for(task), self.config.long_patience);
        self.effects.push(match blobs[..] {
            [blob] => UpkeepEffect::Copy { copy, blob, from, to, patience }.into(),
            _ => UpkeepEffect::CopyMany { copy, blobs, from, to, patience }.into(),
        });
        copy
    }

    /// Starts making copies or shards from others.
    pub(super) fn recode(
        &mut self,
        task: TaskId,
        Recode { blob, size_bytes, checksum, description, from, to }: Recode,
    ) -> OperationId {
        let (recode, patience) = (self.await_for(task), self.config.long_patience);
        let description = description.into();
        self.effects
            .push(UpkeepEffect::Recode { recode, blob, size_bytes, checksum, description, from, to, patience }.into());
        recode
    }

    /// Starts reading a whole copy to verify it.
    pub(super) fn verify(&mut self, task: TaskId, blob: CommittedBlob, server: ServerAddress) -> OperationId {
        let (verify, patience) = (self.await_for(task), self.config.long_patience);
        self.effects.push(UpkeepEffect::Verify { verify, blob, server, patience }.into());
        verify
    }

    /// The catalog has contradicted itself. It is made stale, so that no API server relies on it any more.
    pub(super) fn catalog_is_damaged(&mut self, how: String) {
        let Some(id) = self.state.last_commits.catalog() else { return };
        self.state.damage = Some((id, how));
        // No task needs the answer, but the status in it must be seen.
        self.ask_catalog(
            TaskId("nobody"),
            Request::Recovery(RecoveryRequest::Compare { catalog: Some(id), commits: alloc::vec![id.as_entry()] }),
        );
    }

    /// Asks a data server for a page of its blobs with their versions.
    pub(super) fn list_versions(&mut self, task: TaskId, server: ServerAddress, after: Option<BlobId>) {
        self.describe(task, server, InventoryQuery { after, limit: self.state.config.page });
    }

    /// The same for a page of any length.
    pub(super) fn describe(&mut self, task: TaskId, server: ServerAddress, query: InventoryQuery) -> OperationId {
        let InventoryQuery { after, limit } = query;
        let (ask, patience) = (self.await_for(task), self.config.short_patience);
        self.effects.push(UpkeepEffect::ListVersions { ask, server, after, limit, patience }.into());
        ask
    }

    /// Has a label sent, and returns the ticket under which `task` gets the outcome.
    pub(super) fn await_label(&mut self, task: TaskId, labelling: Labelling) -> OperationId {
        let ticket = self.await_for(task);
        self.tell(News::AwaitsLabel(ticket, labelling));
        ticket
    }

    /// Sends a data server the latest commits and the addresses of other data servers, and asks which commits it
    /// remembers.
    pub(super) fn exchange_commits(
        &mut self,
        task: TaskId,
        server: ServerAddress,
        catalog: CatalogId,
        commits: Vec<BlobId>,
        servers: Vec<ServerAddress>,
    ) -> OperationId {
        let (exchange, patience) = (self.await_for(task), self.config.short_patience);
        self.effects
            .push(UpkeepEffect::ExchangeCommits { exchange, server, catalog, commits, servers, patience }.into());
        exchange
    }

    /// Tells a data server the addresses of the others. It answers with the commits that it remembers.
    pub(super) fn tell_of_servers(&mut self, task: TaskId, server: ServerAddress, catalog: CatalogId) {
        // A drained or failed server must not be brought to mind again once it is forgotten.
        let others =
            self.servers().filter(|(_, member)| !member.is_draining() && member.health().sick_by_own_word().is_none());
        // A recovery reads all servers that one of them knows.
        let is_ours = |server| !self.state.ownership.is_of_other(server);
        let others = others.filter(|(other, _)| is_ours(&server) && is_ours(other));
        let others = others.map(|(other, _)| other.clone()).take(MAX_SERVERS_AT_A_TIME).collect();
        self.exchange_commits(task, server, catalog, Vec::new(), others);
    }

    /// Starts removing copies.
    pub(super) fn remove(&mut self, task: TaskId, server: ServerAddress, blobs: Vec<BlobId>) -> OperationId {
        let (removal, patience) = (self.await_for(task), self.config.short_patience);
        self.effects.push(match blobs[..] {
            [blob] => ApiEffect::Remove { removal, server, name: blob.name(), patience },
            _ => UpkeepEffect::RemoveMany { removal, server, blobs, patience }.into(),
        });
        removal
    }

    /// Starts removing up to `MAX_BLOBS_AT_A_TIME` copies. So many large files can take long.
    pub(super) fn remove_many(&mut self, task: TaskId, server: ServerAddress, blobs: Vec<BlobId>) -> OperationId {
        let (removal, patience) = (self.await_for(task), self.config.last_patience());
        self.effects.push(UpkeepEffect::RemoveMany { removal, server, blobs, patience }.into());
        removal
    }

    /// The live servers that support the upkeep protocol, ordered by address. Seed nodes do not, and hold no blobs of
    /// versions.
    pub(super) fn servers(&self) -> impl Iterator<Item = (&'a ServerAddress, &'a Member)> {
        self.membership.members().filter(|(address, member)| self.is_usable(address, member))
    }

    /// Returns the member with this address, if it is one of the [`servers`](Self::servers).
    pub(super) fn live(&self, server: &ServerAddress) -> Option<&'a Member> {
        self.membership.member(server).filter(|member| self.is_usable(server, member))
    }

    fn is_usable(&self, server: &ServerAddress, member: &Member) -> bool {
        // Only the check of the catalog uses the disks of other stores. They are still members in the step that ends that check.
        let is_left_over = self.state.trust > CatalogTrust::None && self.state.ownership.is_of_other(server);
        !member.is_of_the_seed() && !self.state.sick.has_given_up(server) && !is_left_over
    }

    /// Whether the copies and shards on this server count: it is live, and is not being drained.
    pub(super) fn stays(&self, server: &ServerAddress) -> bool {
        self.live(server).is_some_and(|member| !member.is_draining())
    }

    /// Whether this server is being drained, and has not left the cluster yet.
    pub(super) fn is_draining(&self, server: &ServerAddress) -> bool {
        self.live(server).is_some_and(Member::is_draining) && !self.membership.is_forgotten(server)
    }

    /// Whether to ask this server. A sick one is not asked, because all others would have to wait for it.
    pub(super) fn is_asked(&self, server: &ServerAddress) -> bool {
        self.live(server).is_some() && self.membership.trust(self.now, server) != Trust::Sick
    }

    /// Whether this server accepts a copy of this size, according to its last heartbeat.
    pub(super) fn takes(&self, server: &ServerAddress, size_bytes: u64) -> bool {
        let has_room = |member: &Member| member.has_room_for(size_bytes);
        // Repairs go on while the catalog is checked, and the disks of other stores are members during that check.
        let is_ours = !self.state.ownership.is_of_other(server);
        is_ours && self.live(server).is_some_and(has_room) && self.membership.trust(self.now, server) != Trust::Sick
    }

    /// When this member is to be treated as gone although it is running, and on whose word. `None` if it works.
    /// `found_since` says since when this API server finds it sick.
    pub(super) fn gone_at(&self, server: &ServerAddress, found_since: Option<Instant>) -> Option<(Instant, Word)> {
        #[cfg(test)]
        if let Some(since) = self.state.sick.reported.get(server) {
            return Some((*since + self.state.config.repair_after, Word::Confirmed));
        }
        if let Some(since) = self.membership.confirmed_sick_since(server) {
            return Some((since + self.state.config.repair_after, Word::Confirmed));
        }
        self.state.agreement.gone_at(server, found_since)
    }

    /// Whether to wait for copies on a server that is not asked or does not answer.
    pub(super) fn awaits(&mut self, server: &ServerAddress) -> bool {
        match self.membership.member(server) {
            Some(member) => !member.is_draining() && !self.state.sick.has_given_up(server),
            None => !self.membership.is_forgotten(server) && self.state.absences.awaits(self.now, server),
        }
    }

    /// How many servers are no members now, but may come back soon.
    pub(super) fn away_servers(&self) -> usize {
        self.state.absences.awaited().filter(|server| !self.membership.is_forgotten(server)).count()
    }

    /// How many members were given up as sick, but [may recover](Self::may_recover).
    pub(super) fn sick_servers(&self) -> usize {
        self.state.sick.given_up().filter(|server| self.may_recover(server)).count()
    }

    /// Whether this member was given up as sick, but may take copies again. One whose disk is broken will not.
    pub(super) fn may_recover(&self, server: &ServerAddress) -> bool {
        let Some(member) = self.membership.member(server) else { return false };
        self.state.sick.has_given_up(server) && !member.is_draining() && !self.has_failed_disk(server)
    }

    /// Whether this member reports that its disk has failed. It writes nothing until it is restarted.
    pub(super) fn has_failed_disk(&self, server: &ServerAddress) -> bool {
        let Some(member) = self.membership.member(server) else { return false };
        let health = member.health();
        health.sick_by_own_word().is_some() && !health.has_stuck_disk()
    }

    /// Whether this server is gone and was forgotten.
    pub(super) fn is_lost(&self, server: &ServerAddress) -> bool {
        self.membership.is_forgotten(server) && self.membership.member(server).is_none()
    }

    /// Chooses the most trusted holder as the source of a copy.
    pub(super) fn best_of(&self, holders: Vec<ServerAddress>) -> Option<ServerAddress> {
        holders
            .into_iter()
            .min_by_key(|holder| (self.membership.trust(self.now, holder), self.state.backoff.avoids(self.now, holder)))
    }

    fn await_for(&mut self, task: TaskId) -> OperationId {
        let id = self.ids.fresh();
        self.pending.waits(id, Owner::Upkeep(task));
        id
    }

    /// The form for a blob of this length. A tombstone has the length 0.
    pub(super) fn wanted(&self, path: &ObjectPath, properties: &Properties, blob_bytes: Option<u64>) -> Wanted {
        self.state.settings.wanted(self.config.copies, path, properties, blob_bytes)
    }

    /// What the setting of the cluster wants for a large blob.
    pub(super) fn usually_wanted(&self) -> Wanted {
        Wanted::by(self.state.settings.of_cluster(), self.config.copies)
    }

    pub(super) const fn coded_from_bytes(&self) -> u64 {
        self.state.settings.coded_from_bytes
    }

    /// Whether the settings are fresh.
    pub(super) fn knows_settings(&self) -> bool {
        self.state.settings.are_fresh(self.now)
    }

    /// A task has read the settings from the catalog.
    pub(super) fn note_settings(&mut self, settings: Settings) {
        self.state.settings.note(self.now, settings);
    }

    /// The most servers that the settings want for one blob.
    pub(super) fn most_holders(&self) -> usize {
        self.forms().map(Redundancy::servers).max().unwrap_or_default()
    }

    /// The fewest servers that the settings want for one blob.
    pub(super) fn fewest_holders(&self) -> usize {
        self.forms().map(Redundancy::copies).min().unwrap_or_default()
    }

    fn forms(&self) -> impl Iterator<Item = Redundancy> {
        let of_buckets = self.state.settings.get().into_iter().flat_map(Settings::all);
        of_buckets.map(|setting| Wanted::by(setting, self.config.copies).form()).chain([self.usually_wanted().form()])
    }
}
