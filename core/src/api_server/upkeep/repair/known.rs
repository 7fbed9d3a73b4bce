//! What a repair knows about the copies of its blob. A shard is like a copy, with its [entry](Holder::entry) for a server.
//!
//! | server                            | is listed as holder   | its copy counts       | its copy is a source  |
//! |-----------------------------------|-----------------------|-----------------------|-----------------------|
//! | is listed, and silent             | yes                   | awaited for some time | -                     |
//! | holds a copy                      | yes, from now on      | yes                   | yes                   |
//! | is listed, and denies it          | until the repair ends | no                    | no: it may be damaged |
//! | holds a retired copy              | no                    | no                    | yes                   |
//! | has a copy that could not be read | unchanged             | no                    | not for this repair   |
//!
//! A holder that denies its copy stays listed for longer if its disk has failed and the blob cannot be read.

use alloc::collections::BTreeSet;
use alloc::vec::Vec;

use crate::api_server::upkeep::plan::Form;
use crate::base::address::ServerAddress;
use crate::catalog::NotedCopies;
use crate::redundancy::erasure::Holder;

/// The servers by what is known about their copies.
#[derive(Debug, Clone, Default)]
pub(super) struct Known {
    /// Servers that the catalog lists as holders.
    noted: BTreeSet<ServerAddress>,
    held: BTreeSet<ServerAddress>,
    denied: BTreeSet<ServerAddress>,
    retired: BTreeSet<ServerAddress>,
    /// Servers that failed to store a copy.
    refused: BTreeSet<ServerAddress>,
    /// Servers whose copy could not be read. It may be undamaged, but this repair does not try it again while there are
    /// others.
    unreadable: BTreeSet<ServerAddress>,
    /// Listed holders that may have a damaged copy. They stay here until this repair replaces or retires the copy.
    spoilt: BTreeSet<ServerAddress>,
    /// Servers whose copy this repair has written or read completely.
    sound: BTreeSet<ServerAddress>,
    /// Servers that have confirmed the label of their copy, or have got it with a new copy.
    labelled: BTreeSet<ServerAddress>,
    /// Fragments that are not what they should be, although their servers may confirm them.
    wrong: BTreeSet<ServerAddress>,
    /// The targets of a transfer that has failed. Some may have stored their fragment.
    unsure: BTreeSet<ServerAddress>,
}

/// Changes that the catalog does not know yet.
pub(super) struct News {
    pub(super) held: Vec<ServerAddress>,
    pub(super) gone: Vec<ServerAddress>,
}

impl Known {
    pub(super) const fn held(&self) -> &BTreeSet<ServerAddress> {
        &self.held
    }

    pub(super) const fn retired(&self) -> &BTreeSet<ServerAddress> {
        &self.retired
    }

    pub(super) const fn refused(&self) -> &BTreeSet<ServerAddress> {
        &self.refused
    }

    pub(super) const fn spoilt(&self) -> &BTreeSet<ServerAddress> {
        &self.spoilt
    }

    /// Whether the confirmed fragments give the blob.
    pub(super) fn is_readable(&self) -> bool {
        Form::is_any_readable(&self.held.iter().map(Holder::from_entry).collect::<Vec<_>>())
    }

    /// Takes over the list of holders from the catalog. Earlier answers of servers are discarded, except that a listed copy
    /// stays spoilt. Its server forgets the damage at a restart, and would then confirm the copy.
    pub(super) fn are_noted(&mut self, copies: NotedCopies, is_live: impl Fn(&ServerAddress) -> bool) {
        self.noted = copies.holders.into_iter().collect();
        let is_of_use = |server: &ServerAddress| is_live(server) && !self.unreadable.contains(server);
        self.retired = copies.retired.into_iter().filter(is_of_use).collect();
        self.held.clear();
        self.spoilt.retain(|server| self.noted.contains(server));
        self.denied.clone_from(&self.spoilt);
    }

    /// Servers that may have a readable copy.
    pub(super) fn worth_asking(&self) -> BTreeSet<ServerAddress> {
        let all = self.noted.union(&self.retired).chain(&self.unsure);
        all.filter(|server| !self.unreadable.contains(*server)).cloned().collect()
    }

    /// The server has reported whether it holds a copy that it believes to be undamaged.
    pub(super) fn answers(&mut self, server: ServerAddress, holds: bool) {
        if holds && (self.wrong.contains(&server) || self.spoilt.contains(&server)) {
            return self.has_no_sound_one(server);
        }
        match (holds, self.retired.contains(&server)) {
            (true, true) => {}
            (true, false) => {
                self.held.insert(server);
            }
            (false, true) => self.is_removed(server),
            (false, false) => {
                if self.noted.contains(&server) {
                    self.spoilt.insert(server.clone());
                }
                self.sound.remove(&server);
                self.labelled.remove(&server);
                self.denied.insert(server);
            }
        }
    }

    pub(super) fn has_answered(&self, server: &ServerAddress) -> bool {
        self.held.contains(server) || self.denied.contains(server)
    }

    /// Listed holders that have not answered.
    pub(super) fn silent(&self) -> impl Iterator<Item = &ServerAddress> {
        self.noted.iter().filter(|server| !self.has_answered(server))
    }

    /// Holders that have expired since their answer are silent. Otherwise they would look drained, and lose their copies.
    pub(super) fn fall_silent(&mut self, has_expired: impl Fn(&ServerAddress) -> bool) {
        self.held.retain(|server| !has_expired(server));
    }

    /// The copy on this server was just written or read completely.
    pub(super) fn is_sound(&mut self, server: ServerAddress) {
        self.denied.remove(&server);
        self.spoilt.remove(&server);
        self.wrong.remove(&server);
        self.sound.insert(server.clone());
        self.held.insert(server);
    }

    pub(super) fn has_label(&mut self, server: ServerAddress) {
        self.labelled.insert(server);
    }

    /// Whether there are such servers, and none of them is known to have the label.
    pub(super) fn may_all_lack_labels(&self, servers: &[ServerAddress]) -> bool {
        !servers.is_empty() && !servers.iter().any(|server| self.labelled.contains(server))
    }

    /// This server has no copy, or a damaged one.
    pub(super) fn has_no_sound_one(&mut self, server: ServerAddress) {
        self.retired.remove(&server);
        self.held.remove(&server);
        self.sound.remove(&server);
        self.labelled.remove(&server);
        self.spoilt.insert(server.clone());
        self.denied.insert(server);
    }

    /// This fragment counts as damaged until it is written again.
    pub(super) fn is_wrong(&mut self, entry: ServerAddress) {
        self.wrong.insert(entry.clone());
        self.has_no_sound_one(entry);
    }

    pub(super) fn may_hold(&mut self, entry: ServerAddress) {
        self.unsure.insert(entry);
    }

    pub(super) fn cannot_be_read(&mut self, server: ServerAddress) {
        self.retired.remove(&server);
        self.held.remove(&server);
        self.unreadable.insert(server);
    }

    /// Forgotten servers are no longer listed as holders, unless that is the only hint of where the blob was.
    pub(super) fn leave_out(&mut self, is_forgotten: impl Fn(&ServerAddress) -> bool) {
        if self.noted.iter().any(&is_forgotten) && self.is_readable() {
            self.denied.extend(self.noted.iter().filter(|server| is_forgotten(server)).cloned());
        }
    }

    /// This server failed to store a copy.
    pub(super) fn refuses(&mut self, server: ServerAddress) {
        self.refused.insert(server);
    }

    /// The catalog has retired the copy on this server, so it no longer counts.
    pub(super) fn is_retired(&mut self, server: ServerAddress) {
        self.held.remove(&server);
        self.noted.remove(&server);
        self.spoilt.remove(&server);
        self.retired.insert(server);
    }

    /// A retired copy was removed. The next changes for the catalog include that.
    pub(super) fn is_removed(&mut self, server: ServerAddress) {
        self.retired.remove(&server);
        self.noted.insert(server.clone());
        self.denied.insert(server);
    }

    /// If only one copy is kept, and this repair has not written or read it completely, returns its holder.
    pub(super) fn unread_last_one<'a>(
        &self,
        keep: impl IntoIterator<Item = &'a ServerAddress>,
    ) -> Option<ServerAddress> {
        let mut keep = keep.into_iter();
        let last = keep.next().filter(|_| keep.next().is_none());
        last.filter(|server| !self.sound.contains(*server)).cloned()
    }

    /// Returns the changes to record in the catalog, and assumes from now on that they are recorded.
    pub(super) fn take_news(&mut self) -> Option<News> {
        let held: Vec<_> = self.held.difference(&self.noted).cloned().collect();
        let gone = self.noted.intersection(&self.denied).filter(|server| !self.spoilt.contains(*server));
        let gone: Vec<_> = gone.cloned().collect();
        self.noted.extend(held.iter().cloned());
        self.noted.retain(|server| !gone.contains(server));
        (!held.is_empty() || !gone.is_empty()).then_some(News { held, gone })
    }
}
