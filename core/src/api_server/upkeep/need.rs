//! Decides what one blob needs, given its holders: one more copy, one copy less, or nothing.
//!
//! | copies that count | with awaited copies     | superfluous copies                 | need                      |
//! |-------------------|-------------------------|------------------------------------|---------------------------|
//! | none              | at least one            | none                               | wait                      |
//! | none              | none                    | none                               | nothing helps: it is lost |
//! | too few           | too few                 | any                                | copy                      |
//! | too few           | too few, no server free | retired, on a server that has room | remove, then copy         |
//! | too few           | enough                  | any                                | wait                      |
//! | enough            | enough                  | retired                            | remove                    |
//! | enough            | enough                  | on drained servers, or too many    | retire, then remove       |
//! | enough            | enough                  | none                               | nothing                   |
//!
//! A copy counts if its server has confirmed it and is not being drained. A copy is awaited if its server has been
//! silent for only a short time.

use alloc::collections::BTreeSet;
use alloc::vec::Vec;

use crate::base::address::ServerAddress;
use crate::redundancy::copies::Copies;
use crate::redundancy::placement::hardware::Hardware;
use crate::redundancy::placement::position;
use crate::redundancy::placement::position::Position;
use crate::redundancy::placement::spread::Spot;

/// The former name of [`BlobCopies`].
pub use self::BlobCopies as Situation;

/// What is known about the copies of one blob, and where another one could be stored.
#[derive(Debug, Clone)]
pub struct BlobCopies<'a> {
    /// How many copies the blob should have.
    pub copies: Copies,
    /// Servers that have confirmed a copy.
    pub held: &'a BTreeSet<ServerAddress>,
    /// Silent servers that may hold a copy and are awaited.
    pub awaited: &'a BTreeSet<ServerAddress>,
    /// Servers that hold a retired copy.
    pub retired: &'a BTreeSet<ServerAddress>,
    /// Servers that failed to store a copy.
    pub refused: &'a BTreeSet<ServerAddress>,
    /// Live servers that are not being drained, best place first. The list contains at least the holders, and as many
    /// others as the blob may lack copies, if there are that many.
    pub ranked: Vec<Place<'a>>,
}

/// A live server that is not being drained.
#[derive(Debug, Clone, Copy)]
pub struct Place<'a> {
    /// The server and its zone.
    pub spot: Spot<'a>,
    /// Whether the server would accept the blob, according to its last heartbeat.
    pub takes_it: bool,
}

/// What a blob needs.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Need {
    /// The blob has the copies that it should have.
    Nothing,
    /// Wait: some copies are on servers that may come back.
    Patience,
    /// No live server holds the blob, and no server is awaited.
    Lost,
    /// The blob has too few copies, and no server can take another one.
    Room,
    /// One more copy.
    Copy {
        /// The possible sources.
        from: Vec<ServerAddress>,
        /// The target.
        to: ServerAddress,
    },
    /// One copy is superfluous.
    Retire {
        /// The holder of this copy.
        server: ServerAddress,
        /// The copies that remain and make it superfluous.
        keep: Vec<ServerAddress>,
    },
    /// Remove a retired copy.
    Remove {
        /// The holder of this copy.
        server: ServerAddress,
    },
}

/// Looks up the machine and the disk of a server.
type HardwareOf<'a, 'b> = &'b dyn Fn(&ServerAddress) -> Option<&'a Hardware>;

impl<'a> BlobCopies<'a> {
    /// Returns what the blob needs next.
    #[must_use]
    pub fn need(&self) -> Need {
        self.need_on(&|_| None)
    }

    /// Like [`need`](Self::need), and keeps the copies on different machines and disks, too.
    pub(super) fn need_on(&self, hardware: HardwareOf<'a, '_>) -> Need {
        let counting = self.counting(hardware);
        let wanted = self.wanted();
        if self.held.is_empty() && self.retired.is_empty() {
            return if self.awaited.is_empty() { Need::Lost } else { Need::Patience };
        }
        if counting.len() + self.awaited.len() < wanted {
            return self.another_copy(&counting, hardware);
        }
        if counting.len() < wanted {
            return Need::Patience;
        }
        if let Some(server) = self.retired.first() {
            return Need::Remove { server: server.clone() };
        }
        self.superfluous(&counting).unwrap_or(Need::Nothing)
    }

    /// How many copies the blob should have, given the number of usable servers.
    #[must_use]
    pub fn wanted(&self) -> usize {
        let usable = self.ranked.iter().filter(|place| place.takes_it || self.held.contains(place.spot.address));
        self.copies.among(usable.count())
    }

    /// The copies that count, best place first.
    fn counting(&self, hardware: HardwareOf<'a, '_>) -> Vec<Position<'a>> {
        let holding = self.ranked.iter().filter(|place| self.held.contains(place.spot.address));
        holding.map(|place| place.position(hardware)).collect()
    }

    fn another_copy(&self, counting: &[Position<'_>], hardware: HardwareOf<'a, '_>) -> Need {
        let others = self.awaited.iter().chain(self.retired).chain(self.held).chain(self.refused);
        let taken: Vec<_> =
            counting.iter().copied().chain(others.map(|address| Spot { address, zone: None }.into())).collect();
        let places = self.ranked.iter().filter(|place| place.takes_it).map(|place| place.position(hardware));
        match position::next(places, &taken) {
            Some(Position { spot, .. }) => {
                Need::Copy { from: self.held.iter().chain(self.retired).cloned().collect(), to: spot.address.clone() }
            }
            None => self.retired_in_the_way().map_or(Need::Room, |server| Need::Remove { server: server.clone() }),
        }
    }

    /// Returns the holder of a retired copy if that server could take a new copy. A retired copy never counts again,
    /// but a new one does.
    fn retired_in_the_way(&self) -> Option<&ServerAddress> {
        let mut places = self.ranked.iter().filter(|place| place.takes_it && !self.held.is_empty());
        let is_in_the_way = |server| self.retired.contains(server) && !self.refused.contains(server);
        places.find(|place| is_in_the_way(place.spot.address)).map(|place| place.spot.address)
    }

    fn superfluous(&self, counting: &[Position<'_>]) -> Option<Need> {
        let keep = position::choose(counting.iter().copied(), self.copies.most());
        let keep: Vec<_> = keep.into_iter().map(|(kept, _)| kept.address().clone()).collect();
        let victim = self.held.iter().find(|server| !keep.contains(server))?;
        Some(Need::Retire { server: victim.clone(), keep })
    }
}

impl<'a> Place<'a> {
    fn position(&self, hardware: HardwareOf<'a, '_>) -> Position<'a> {
        Position { spot: self.spot, hardware: hardware(self.spot.address) }
    }
}

/// The number of copies of one blob. This is enough to see that a blob needs nothing, as is true for nearly all blobs.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub(super) struct CopyCounts {
    /// How many servers have confirmed a copy.
    pub(super) held: usize,
    /// How many of these servers are not being drained.
    pub(super) counting: usize,
    /// How many copies may be on awaited servers.
    pub(super) awaited: usize,
    /// How many are retired, on live servers.
    pub(super) retired: usize,
}

impl CopyCounts {
    /// Whether nothing can be done now for a blob that should have `wanted` copies in this cluster, and at most `most`
    /// in any cluster.
    pub(super) fn are_settled(self, wanted: usize, most: usize) -> bool {
        if self.held == 0 && self.retired == 0 {
            return self.awaited > 0;
        }
        let has_to_wait = self.counting < wanted && self.counting + self.awaited >= wanted;
        has_to_wait || (self.counting >= wanted && self.retired == 0 && self.held <= self.counting.min(most))
    }
}

#[cfg(test)]
mod tests;
