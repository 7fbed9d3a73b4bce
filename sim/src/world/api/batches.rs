//! Effects for many blobs. Each blob travels on its own, as it does to a data server without batches, and so meets its own
//! faults. The state machine gets one completion for all.

use std::collections::BTreeMap;

use lode_core::api_server::messages::ApiInput;
use lode_core::api_server::messages::upkeep::UpkeepInput;
use lode_core::base::id::{Incarnation, OperationId, OperationIds};
use lode_core::http::transfer::{CopyOutcome, RemoveOutcome};

/// The running batches of one API server.
#[derive(Debug)]
pub(super) struct Batches {
    ids: OperationIds,
    /// The effect that each unfinished part belongs to.
    parts: BTreeMap<OperationId, OperationId>,
    /// The outcomes so far, by effect and part.
    copied: BTreeMap<(OperationId, OperationId), CopyOutcome>,
    removed: BTreeMap<(OperationId, OperationId), RemoveOutcome>,
}

impl Default for Batches {
    fn default() -> Self {
        let ids = OperationIds::new(Incarnation::new(u64::MAX));
        Self { ids, parts: BTreeMap::new(), copied: BTreeMap::new(), removed: BTreeMap::new() }
    }
}

impl Batches {
    /// Returns the ids for the parts of an effect.
    pub(super) fn split(&mut self, effect: OperationId, count: usize) -> Vec<OperationId> {
        let parts: Vec<_> = (0..count).map(|_| self.ids.fresh()).collect();
        self.parts.extend(parts.iter().map(|part| (*part, effect)));
        parts
    }

    /// Returns what the state machine gets in the place of this input.
    pub(super) fn gather(&mut self, input: ApiInput) -> Option<ApiInput> {
        if let ApiInput::Upkeep(UpkeepInput::Copied { copy: part, outcome }) = &input
            && let Some(copy) = self.parts.remove(part)
        {
            self.copied.insert((copy, *part), outcome.clone());
            return self
                .is_over(copy)
                .then(|| UpkeepInput::CopiedMany { copy, outcomes: take(&mut self.copied, copy) }.into());
        }
        if let ApiInput::Removed { removal: part, outcome } = &input
            && let Some(removal) = self.parts.remove(part)
        {
            self.removed.insert((removal, *part), outcome.clone());
            return self
                .is_over(removal)
                .then(|| UpkeepInput::RemovedMany { removal, outcomes: take(&mut self.removed, removal) }.into());
        }
        let is_of_part = matches!(&input, ApiInput::Upkeep(UpkeepInput::Transferred { transfer, .. }) if self.parts.contains_key(transfer));
        (!is_of_part).then_some(input)
    }

    fn is_over(&self, effect: OperationId) -> bool {
        self.parts.values().all(|other| *other != effect)
    }
}

fn take<T>(outcomes: &mut BTreeMap<(OperationId, OperationId), T>, effect: OperationId) -> Vec<T> {
    outcomes.extract_if(.., |(of, _), _| *of == effect).map(|(_, outcome)| outcome).collect()
}
