//! Turns at carrying out lifecycle rules, and the removal of hidden versions.

use core::ops::Bound;

use super::Catalog;
use crate::base::time::WallTime;
use crate::catalog::records::take_lifecycle_turn;
use crate::catalog::{CatalogAnswer, LifecycleRequest, LifecycleTurn, State};

impl Catalog {
    pub(super) fn lifecycle(&mut self, now: WallTime, request: &LifecycleRequest) -> CatalogAnswer {
        match request {
            LifecycleRequest::TakeTurn { by, lasting } => {
                let granted = self.run(now, take_lifecycle_turn(*by, *lasting));
                CatalogAnswer::LifecycleTurn(
                    granted.map(|now| LifecycleTurn { now, buckets: self.buckets.with_lifecycle() }),
                )
            }
            LifecycleRequest::RemoveHidden { path, version } => {
                let is_whole = !self.clearing.holds_pieces;
                let is_hidden = self.keys.get(path).is_some_and(|versions| {
                    if versions.kept.get(version).is_some_and(|record| self.must_stay(now, path, record)) {
                        return false;
                    }
                    let mut later = versions.kept.range((Bound::Excluded(*version), Bound::Unbounded));
                    later.next().is_some()
                        || (is_whole && versions.kept.values().all(|record| record.state == State::Tombstone))
                });
                if is_hidden && !self.standing.is_stale {
                    self.remove_version(now, path, *version)
                } else {
                    CatalogAnswer::Removed(None)
                }
            }
        }
    }
}
