//! Decides which copies move, so that all file systems become equally full.
//!
//! A move counts as done as soon as it is chosen, because measurements lag. Each move lowers the sum of `used² / size` over all
//! file systems, so copies cannot go round in circles. Folders that share a file system have the same level, so nothing moves
//! between them.

use alloc::collections::BTreeMap;
use alloc::vec::Vec;

use crate::base::address::ServerAddress;
use crate::redundancy::space::Space;

/// One per cent of a file system. Levels are in billionths.
const POINT: u64 = 10_000_000;
/// File systems are uneven if their levels differ by more than this.
const TOLERANCE: u64 = 4 * POINT;
/// The least difference for [`Aim::Pairs`]. It is below the tolerance, so that a few writes do not start all over again.
const PAIR_GAP: u64 = 2 * POINT;
/// About what a copy takes on a disk beside its content, in bytes.
const OVERHEAD_BYTES: u64 = 400;

/// Which moves are wanted.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Aim {
    /// From above the mean level to below it. No byte moves twice.
    Mean,
    /// From any file system to a clearly emptier one. This is for clusters in which some cannot reach the mean, because copies
    /// must stay apart.
    Pairs,
}

/// A copy that is to go from one server to another.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) struct Move {
    pub(crate) from: ServerAddress,
    pub(crate) to: ServerAddress,
}

/// How full the file systems are once all chosen moves are done.
#[derive(Debug, Clone, Default)]
pub(crate) struct Balance {
    file_systems: Vec<Usage>,
    /// The index of each server's file system.
    servers: BTreeMap<ServerAddress, usize>,
    /// The same pairs, emptiest first.
    by_level: Vec<(ServerAddress, usize)>,
    mean: u64,
}

#[derive(Debug, Clone, Copy)]
struct Usage {
    used_bytes: u64,
    total_bytes: u64,
    has_given: bool,
}

impl Usage {
    fn level(self) -> u64 {
        self.share(self.used_bytes)
    }

    fn share(self, bytes: u64) -> u64 {
        level(bytes.into(), self.total_bytes.into())
    }
}

fn level(used_bytes: u128, total_bytes: u128) -> u64 {
    u64::try_from(used_bytes.min(total_bytes) * u128::from(100 * POINT) / total_bytes.max(1)).unwrap_or(u64::MAX)
}

const fn used_bytes(space: Space) -> u64 {
    space.total_bytes.saturating_sub(space.free_bytes)
}

impl Balance {
    /// The balance of these servers. Each comes with an id of its file system.
    pub(crate) fn measure<'a, Id: Ord>(measured: impl IntoIterator<Item = (&'a ServerAddress, Id, Space)>) -> Self {
        let (mut indexes, mut balance) = (BTreeMap::new(), Self::default());
        for (server, id, space) in measured.into_iter().filter(|(_, _, space)| space.total_bytes > 0) {
            let index = *indexes.entry(id).or_insert_with(|| {
                let usage = Usage { used_bytes: used_bytes(space), total_bytes: space.total_bytes, has_given: false };
                balance.file_systems.push(usage);
                balance.file_systems.len() - 1
            });
            balance.servers.insert(server.clone(), index);
            balance.by_level.push((server.clone(), index));
        }
        let sum = |bytes: fn(&Usage) -> u64| balance.file_systems.iter().map(bytes).map(u128::from).sum();
        balance.mean = level(sum(|usage| usage.used_bytes), sum(|usage| usage.total_bytes));
        balance.sort();
        balance
    }

    pub(crate) fn servers(&self) -> impl ExactSizeIterator<Item = &ServerAddress> {
        self.servers.keys()
    }

    pub(crate) fn is_uneven(&self) -> bool {
        let (lowest, highest) = self.extremes();
        highest - lowest > TOLERANCE
    }

    /// Whether it is not worth looking for more moves.
    pub(crate) fn is_level(&self) -> bool {
        let (lowest, highest) = self.extremes();
        highest - lowest <= POINT
    }

    /// How full the emptiest and the fullest file system are, in per cent.
    pub(crate) fn percents(&self) -> (u64, u64) {
        let (lowest, highest) = self.extremes();
        ((lowest + POINT / 2) / POINT, (highest + POINT / 2) / POINT)
    }

    /// The bytes above the mean level.
    pub(crate) fn excess_bytes(&self) -> u64 {
        let excess = self.file_systems.iter().map(|usage| {
            u128::from(usage.level().saturating_sub(self.mean)) * u128::from(usage.total_bytes)
                / u128::from(100 * POINT)
        });
        u64::try_from(excess.sum::<u128>()).unwrap_or(u64::MAX)
    }

    /// Whether so many copies, with so many bytes in all, take less than a point of each file system.
    pub(crate) fn is_negligible(&self, copies: u64, bytes: u64) -> bool {
        let bytes = bytes.saturating_add(copies.saturating_mul(OVERHEAD_BYTES));
        self.file_systems.iter().all(|usage| usage.share(bytes) < POINT)
    }

    /// Whether these are the same servers, about as full.
    pub(crate) fn resembles(&self, other: &Self) -> bool {
        let mut pairs = self.file_systems.iter().zip(&other.file_systems);
        self.servers == other.servers && pairs.all(|(a, b)| a.level().abs_diff(b.level()) < PAIR_GAP)
    }

    /// Whether moves of so many bytes have taken space since `before`, and freed hardly any. False if clients have written or
    /// deleted too much to tell.
    pub(crate) fn has_freed_nothing(&self, before: &Self, moved_bytes: u64) -> bool {
        let growth = |from: &Self, to: &Self| {
            let pairs = from.file_systems.iter().zip(&to.file_systems);
            pairs.map(|(from, to)| u128::from(to.used_bytes.saturating_sub(from.used_bytes))).sum::<u128>()
        };
        let (taken, freed, moved) = (growth(before, self), growth(self, before), u128::from(moved_bytes));
        self.servers == before.servers && taken.abs_diff(moved) <= moved / 2 && freed < taken / 4
    }

    /// Takes over later measurements where a file system fills faster than expected. Those that have given copies away are left
    /// out: their space comes back late. Returns false if the servers are no longer the same.
    pub(crate) fn update(&mut self, measured: &Self) -> bool {
        if self.servers != measured.servers {
            return false;
        }
        for (usage, measured) in self.file_systems.iter_mut().zip(&measured.file_systems) {
            if !usage.has_given {
                usage.used_bytes = usage.used_bytes.max(measured.used_bytes);
            }
        }
        self.sort();
        true
    }

    /// Chooses a move for a blob, if one helps: from its fullest holder to the emptiest server for which `is_allowed(from, to)`.
    /// A blob with a holder that is not part of the balance stays.
    pub(crate) fn choose(
        &mut self,
        aim: Aim,
        holders: &[ServerAddress],
        size_bytes: u64,
        is_allowed: impl Fn(&ServerAddress, &ServerAddress) -> bool,
    ) -> Option<Move> {
        let bytes = size_bytes.saturating_add(OVERHEAD_BYTES);
        let sources = holders.iter().map(|holder| Some((holder, *self.servers.get(holder)?)));
        let mut sources: Vec<_> = sources.collect::<Option<_>>()?;
        sources.sort_by_key(|(_, index)| core::cmp::Reverse(self.file_systems[*index].level()));
        let (chosen, source, target) = sources.into_iter().find_map(|(from, source)| {
            // The levels are compared as they are halfway through the move.
            let usage = self.file_systems[source];
            let halfway = usage.level().saturating_sub(usage.share(bytes / 2));
            let ceiling = match aim {
                Aim::Mean => Some(self.mean).filter(|mean| halfway > *mean)?,
                Aim::Pairs => halfway.checked_sub(PAIR_GAP)?,
            };
            let mut emptier = self.by_level.iter().take_while(|(_, index)| self.file_systems[*index].level() < ceiling);
            let (to, target) = emptier.find(|(to, index)| {
                let usage = self.file_systems[*index];
                usage.level() + usage.share(bytes / 2) < ceiling && !holders.contains(to) && is_allowed(from, to)
            })?;
            Some((Move { from: from.clone(), to: to.clone() }, source, *target))
        })?;
        let source = &mut self.file_systems[source];
        (source.used_bytes, source.has_given) = (source.used_bytes.saturating_sub(bytes), true);
        let target = &mut self.file_systems[target];
        target.used_bytes = target.used_bytes.saturating_add(bytes);
        self.sort();
        Some(chosen)
    }

    fn extremes(&self) -> (u64, u64) {
        let level = |(_, index): &(ServerAddress, usize)| self.file_systems[*index].level();
        (self.by_level.first().map_or(0, level), self.by_level.last().map_or(0, level))
    }

    fn sort(&mut self) {
        self.by_level.sort_by_key(|(_, index)| self.file_systems[*index].level());
    }
}
