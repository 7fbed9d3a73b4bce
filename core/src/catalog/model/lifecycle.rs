//! Answers the [requests](LifecycleRequest) with which API servers carry out lifecycle rules, in the in-memory catalog.

use super::Catalog;
use crate::base::time::WallTime;
use crate::catalog::interface::Answer;
use crate::catalog::lifecycle::{LifecycleRequest, LifecycleTurn};
use crate::catalog::records::take_lifecycle_turn;
use crate::catalog::removal::Remover;

impl Catalog {
    pub(super) fn lifecycle(&mut self, now: WallTime, request: &LifecycleRequest) -> Answer {
        match request {
            LifecycleRequest::TakeTurn { by, lasting } => {
                let granted = self.run_procedure(now, take_lifecycle_turn(*by, *lasting));
                Answer::LifecycleTurn(granted.map(|now| LifecycleTurn {
                    now,
                    buckets: self.buckets.with_setting(crate::catalog::lifecycle::SETTING),
                }))
            }
            LifecycleRequest::RemoveHidden { path, version } => {
                self.remove_if_allowed(now, path, *version, Remover::Lifecycle)
            }
        }
    }
}
