//! Decides what the copy check looks at next.
//!
//! There are five reasons to check blobs. They take turns, one page each, so that no reason has to wait for another to
//! finish.
//!
//! | reason                                                         | what is checked                        |
//! |----------------------------------------------------------------|----------------------------------------|
//! | a copy may be missing                                          | single blobs, many per page            |
//! | a server joined, was given up, is drained, or has found damage | the blobs that the catalog lists on it |
//! | the regular full count                                         | all blobs                              |
//! | the repair queue was full                                      | the rest, from the first skipped blob  |
//! | the share of conversions in that queue was full                | the same                               |
//!
//! A conversion may take weeks, and many counts run meanwhile. Its position never goes back before it has reached the end.
//! Otherwise a blob that fails again and again would have all converted ones checked each time.

use alloc::collections::{BTreeMap, BTreeSet};
use alloc::vec::Vec;

use crate::api_server::upkeep::state::UpkeepState;
use crate::base::address::ServerAddress;
use crate::base::time::{Instant, earliest};
use crate::catalog::HeldBlob;
use crate::object::BlobId;

/// The last blob that was checked; `None` is the beginning.
type Position = Option<BlobId>;

/// The blobs to check.
#[derive(Debug, Clone)]
pub(super) struct Agenda {
    blobs: BTreeSet<BlobId>,
    blobs_later: BTreeSet<(Instant, BlobId)>,
    /// The same by blob. Each has one time, or every check would add a series of retries for a blob that cannot be repaired.
    due: BTreeMap<BlobId, Instant>,
    servers: BTreeMap<ServerAddress, Option<BlobId>>,
    /// The position of the running full count.
    all: Option<BlobId>,
    /// When the next full count starts. Never, while one is running and nothing has changed.
    all_at: Instant,
    has_counted: bool,
    /// Where to resume after the repair queue was full, per server. The key `None` stands for all servers.
    left_out: BTreeMap<Option<ServerAddress>, Option<BlobId>>,
    /// The checks that wait for another API server, with the same keys.
    suspended: BTreeSet<Option<ServerAddress>>,
    /// The position of the search for conversions, if one is running.
    converting: Option<Position>,
    /// Where the next search begins, if a conversion before that position was skipped.
    converting_again: Option<Position>,
    last: Reason,
    last_server: Option<ServerAddress>,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum Reason {
    Blobs,
    Servers,
    All,
    LeftOut,
    Conversions,
}

/// What the repair queue has room for.
#[derive(Debug, Clone, Copy)]
pub(super) struct Room {
    pub(super) for_repairs: bool,
    pub(super) for_conversions: bool,
}

impl Room {
    pub(super) fn from_state(UpkeepState { queue, config, .. }: &UpkeepState) -> Self {
        Self { for_repairs: queue.has_room_for_repairs(config), for_conversions: queue.have_room(config) }
    }
}

/// The reason for a page, and the blob after which the page starts.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(super) enum Scope {
    Blobs(BTreeSet<BlobId>),
    On(ServerAddress, Option<BlobId>),
    All(Option<BlobId>),
    LeftOut(Option<ServerAddress>, Option<BlobId>),
    Conversions(Option<BlobId>),
}

impl Scope {
    /// Returns the server to which the page is limited, if any, and the blob after which it starts.
    pub(super) fn place(&self) -> (Option<ServerAddress>, Option<BlobId>) {
        match self {
            Self::Blobs(blobs) => (None, blobs.first().and_then(|first| first.before())),
            Self::On(server, after) => (Some(server.clone()), *after),
            Self::All(after) | Self::Conversions(after) => (None, *after),
            Self::LeftOut(server, after) => (server.clone(), *after),
        }
    }

    pub(super) const fn is_all(&self) -> bool {
        matches!(self, Self::All(_))
    }
}

impl Agenda {
    pub(super) const fn new(first_at: Instant) -> Self {
        Self {
            blobs: BTreeSet::new(),
            blobs_later: BTreeSet::new(),
            due: BTreeMap::new(),
            servers: BTreeMap::new(),
            all: None,
            all_at: first_at,
            has_counted: false,
            left_out: BTreeMap::new(),
            suspended: BTreeSet::new(),
            converting: None,
            converting_again: None,
            // This makes the full count come first. It covers the blobs on all servers.
            last: Reason::Servers,
            last_server: None,
        }
    }

    /// Schedules a check of all blobs on this server, starting with the first.
    pub(super) fn add_server(&mut self, server: ServerAddress) {
        self.suspended.remove(&Some(server.clone()));
        self.servers.insert(server, None);
    }

    /// Lets the check of a server, or the full count, wait or go on.
    pub(super) fn suspend(&mut self, on: Option<ServerAddress>, is_suspended: bool) {
        if is_suspended {
            self.suspended.insert(on)
        } else {
            self.suspended.remove(&on)
        };
    }

    /// Ends the check of this server, unless it was scheduled anew.
    pub(super) fn end_check(&mut self, server: &ServerAddress) {
        self.servers.retain(|other, after| other != server || after.is_none());
    }

    fn ready_servers(&self) -> impl Iterator<Item = &ServerAddress> {
        self.servers.keys().filter(|server| !self.suspended.contains(&Some((*server).clone())))
    }

    pub(super) fn add_blob(&mut self, blob: BlobId, most: usize) {
        if self.blobs.len() < most {
            self.blobs.insert(blob);
        }
    }

    /// If `most` blobs are already waiting, a full count is scheduled for that time instead.
    pub(super) fn add_blob_at(&mut self, at: Instant, blob: BlobId, most: usize) {
        let before = self.due.remove(&blob).inspect(|before| _ = self.blobs_later.remove(&(*before, blob)));
        let at = before.map_or(at, |before| before.min(at));
        if self.blobs_later.len() < most {
            self.due.insert(blob, at);
            self.blobs_later.insert((at, blob));
        } else {
            self.all_by(at);
        }
    }

    /// Schedules a full count for this time at the latest.
    pub(super) fn all_by(&mut self, at: Instant) {
        self.all_at = self.all_at.min(at);
    }

    /// Whether blobs of a server, or blobs that were left out, wait for their check.
    pub(super) fn has_servers(&self) -> bool {
        !self.servers.is_empty() || !self.left_out.is_empty()
    }

    /// Whether conversions wait for room in the repair queue.
    pub(super) const fn has_conversions(&self) -> bool {
        self.converting.is_some()
    }

    /// Ends the search for conversions, and lets a full count begin.
    pub(super) fn start_over(&mut self, now: Instant) {
        (self.converting, self.converting_again) = (None, None);
        self.all_by(now);
    }

    /// When there is something to check.
    pub(super) fn next_at(&self, is_counting: bool, room: Room) -> Option<Instant> {
        let is_now = (is_counting && !self.suspended.contains(&None))
            || !self.blobs.is_empty()
            || self.ready_servers().next().is_some()
            || (room.for_repairs && !self.left_out.is_empty())
            || (room.for_conversions && self.has_conversions());
        let later = self.blobs_later.first().map(|(at, _)| *at);
        if is_now { Some(Instant::START) } else { earliest((!is_counting).then_some(self.all_at), later) }
    }

    /// Returns the next page; `None` if there is nothing to check now.
    pub(super) fn next(&mut self, now: Instant, is_counting: bool, room: Room) -> Option<Scope> {
        while self.blobs_later.first().is_some_and(|(at, _)| *at <= now)
            && let Some((_, blob)) = self.blobs_later.pop_first()
        {
            self.due.remove(&blob);
            self.blobs.insert(blob);
        }
        for _ in 0..5 {
            self.last = self.last.next();
            let scope = match self.last {
                Reason::Blobs if self.blobs.is_empty() => None,
                Reason::Blobs => Some(Scope::Blobs(core::mem::take(&mut self.blobs))),
                Reason::Servers => self.next_server(),
                Reason::All if is_counting => (!self.suspended.contains(&None)).then_some(Scope::All(self.all)),
                Reason::All if self.all_at <= now => Some(self.begin_count()),
                Reason::All => None,
                Reason::LeftOut if room.for_repairs => {
                    self.left_out.pop_first().map(|(server, after)| Scope::LeftOut(server, after))
                }
                Reason::LeftOut => None,
                Reason::Conversions => self.converting.filter(|_| room.for_conversions).map(Scope::Conversions),
            };
            if scope.is_some() {
                return scope;
            }
        }
        None
    }

    /// The servers take turns, too. A server that comes and goes all the time must not delay the others.
    fn next_server(&mut self) -> Option<Scope> {
        let behind = |server: &&ServerAddress| self.last_server.as_ref().is_none_or(|last| *server > last);
        let next = self.ready_servers().find(behind).or_else(|| self.ready_servers().next())?.clone();
        let after = self.servers.remove(&next)?;
        self.last_server = Some(next.clone());
        Some(Scope::On(next, after))
    }

    fn begin_count(&mut self) -> Scope {
        if !core::mem::replace(&mut self.has_counted, true) {
            // All servers have just joined, and the first count covers their blobs.
            self.servers.clear();
        }
        self.all = None;
        self.all_at = Instant::MAX;
        Scope::All(None)
    }

    /// The catalog failed to return this page, so it is requested again.
    pub(super) fn failed(&mut self, scope: Scope) {
        match scope {
            Scope::Blobs(blobs) => self.blobs.extend(blobs),
            Scope::On(server, after) => _ = self.servers.entry(server).or_insert(after),
            Scope::All(_) | Scope::Conversions(_) => {}
            Scope::LeftOut(server, after) => self.goes_on(server, after),
        }
    }

    /// Advances the position past this page, and removes the blobs from it that need no check. Returns the blobs
    /// that were to be checked and have become garbage.
    pub(super) fn turned(&mut self, scope: &Scope, page: &mut Vec<HeldBlob>, is_last: bool) -> Vec<BlobId> {
        let last = page.last().map(|held| held.record.blob);
        match scope {
            Scope::Blobs(blobs) => {
                // A blob that is missing from its place in the order has become garbage.
                let is_behind = |blob: &&BlobId| !is_last && last.is_some_and(|last| **blob > last);
                self.blobs.extend(blobs.iter().filter(is_behind));
                page.retain(|held| blobs.contains(&held.record.blob));
                let is_listed = |blob: &BlobId| page.binary_search_by_key(blob, |held| held.record.blob).is_ok();
                return blobs.iter().filter(|blob| !is_behind(blob) && !is_listed(blob)).copied().collect();
            }
            // If the server was scheduled again in the meantime, keep that: its blobs are checked from the first one
            // on.
            Scope::On(server, _) if last.is_some() => _ = self.servers.entry(server.clone()).or_insert(last),
            Scope::LeftOut(server, _) if last.is_some() => self.goes_on(server.clone(), last),
            Scope::All(_) => self.all = last,
            Scope::Conversions(_) if last.is_some() => self.converting = Some(last),
            Scope::Conversions(_) => self.converting = self.converting_again.take(),
            Scope::On(..) | Scope::LeftOut(..) => {}
        }
        Vec::new()
    }

    /// The repair queue had no room for this blob. The check resumes here later. A single blob is checked again at
    /// `again_at`.
    pub(super) fn leave_out(&mut self, scope: &Scope, blob: BlobId, again_at: Instant, most: usize) {
        match scope {
            Scope::Blobs(_) => self.add_blob_at(again_at, blob, most),
            Scope::On(server, _) => self.goes_on(Some(server.clone()), blob.before()),
            Scope::All(_) | Scope::Conversions(_) => self.goes_on(None, blob.before()),
            Scope::LeftOut(server, _) => self.goes_on(server.clone(), blob.before()),
        }
    }

    /// The repair queue had no room for the conversion of this blob.
    pub(super) fn leave_out_conversion(&mut self, scope: &Scope, blob: BlobId) {
        let after = blob.before();
        let position = self.converting.get_or_insert(after);
        if matches!(scope, Scope::Conversions(_)) {
            *position = after.min(*position);
        } else if after < *position {
            self.converting_again = Some(self.converting_again.map_or(after, |again| again.min(after)));
        }
    }

    fn goes_on(&mut self, server: Option<ServerAddress>, after: Option<BlobId>) {
        let position = self.left_out.entry(server).or_insert(after);
        *position = after.min(*position);
    }
}

impl Reason {
    const fn next(self) -> Self {
        match self {
            Self::Blobs => Self::Servers,
            Self::Servers => Self::All,
            Self::All => Self::LeftOut,
            Self::LeftOut => Self::Conversions,
            Self::Conversions => Self::Blobs,
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const NOW: Instant = Instant::START;
    const ROOM: Room = Room { for_repairs: true, for_conversions: true };

    fn server(number: u8) -> ServerAddress {
        alloc::format!("10.0.0.{number}:22345").parse().unwrap()
    }

    fn blob(number: u8) -> BlobId {
        BlobId::from_bytes([number; 16])
    }

    /// Returns the next pages, assuming that each of them contains blobs.
    fn pages(agenda: &mut Agenda, count: usize) -> Vec<Scope> {
        let pages = (0..count).filter_map(|_| {
            let scope = agenda.next(NOW, agenda.has_counted, ROOM)?;
            match &scope {
                Scope::On(server, _) => _ = agenda.servers.insert(server.clone(), Some(blob(9))),
                Scope::LeftOut(server, _) => agenda.goes_on(server.clone(), Some(blob(9))),
                Scope::Blobs(_) | Scope::All(_) | Scope::Conversions(_) => {}
            }
            Some(scope)
        });
        pages.collect()
    }

    #[test]
    fn no_reason_to_look_at_blobs_waits_for_the_end_of_another() {
        let mut agenda = Agenda::new(NOW);
        assert_eq!(pages(&mut agenda, 1), [Scope::All(None)]);
        [1, 2].into_iter().for_each(|number| agenda.add_server(server(number)));
        agenda.goes_on(None, None);
        let mut seen = Vec::new();
        for _ in 0..8 {
            // A copy fails in each round.
            agenda.add_blob(blob(1), 9);
            seen.extend(pages(&mut agenda, 1));
        }
        let of = |scope: &Scope| seen.iter().filter(|seen| seen.place().0 == scope.place().0).count();
        assert_eq!([server(1), server(2)].map(|server| of(&Scope::On(server, None))), [1, 1], "{seen:?}");
        assert_eq!(seen.iter().filter(|scope| scope.is_all()).count(), 2, "{seen:?}");
        assert_eq!(seen.iter().filter(|scope| matches!(scope, Scope::LeftOut(..))).count(), 2, "{seen:?}");
    }

    #[test]
    fn the_check_goes_on_where_the_first_blob_found_no_room() {
        let mut agenda = Agenda::new(NOW);
        let scope = Scope::On(server(1), None);
        for number in [7, 5, 6] {
            agenda.leave_out(&scope, blob(number), NOW, 9);
        }
        assert_eq!(agenda.next_at(false, ROOM), Some(NOW));
        assert_eq!(agenda.left_out.pop_first(), Some((Some(server(1)), blob(5).before())));
    }

    #[test]
    fn a_count_does_not_set_the_conversion_back_but_what_it_skips_comes_afterwards() {
        let mut agenda = Agenda::new(Instant::MAX);
        [5, 7, 2, 3].into_iter().for_each(|number| agenda.leave_out_conversion(&Scope::All(None), blob(number)));
        assert_eq!(agenda.next(NOW, false, Room { for_conversions: false, ..ROOM }), None);
        for first in [5, 2] {
            let scope = agenda.next(NOW, false, ROOM).unwrap();
            assert_eq!(scope, Scope::Conversions(blob(first).before()));
            agenda.turned(&scope, &mut Vec::new(), true);
        }
        assert_eq!(agenda.next(NOW, false, ROOM), None);
    }
}
