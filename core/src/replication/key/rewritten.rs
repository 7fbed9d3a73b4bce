//! Finds an object that was rewritten without a change to anything that a listing shows.
//!
//! A version ID or an ETag changes with the content. But a plain file has neither, and some stores have ETags that an
//! [origin](crate::object::origin) cannot record. Only size and time identify such an object. Where they cannot tell, an import
//! compares the content.

use alloc::boxed::Box;
use core::time::Duration;

use super::Visit;
use crate::object::etag::s3::S3ETag;
use crate::object::origin::Way;
use crate::replication::Kind;
use crate::replication::plan::{Append, NULL, Pair, Plan, original_time};
use crate::s3::client::Error;

/// File systems take their times from a clock that advances at least this often, unless they keep only whole seconds.
const CLOCK_TICK: Duration = Duration::from_millis(20);

impl Visit<'_> {
    /// Changes the plan if a copy that seems to be up to date has other content. That takes reading both, so only a thorough pass
    /// does it.
    pub(super) async fn plan_rewritten(&self, plan: &mut Plan<'_>) -> Result<(), Error> {
        if !self.pass.is_thorough || self.mirror.rules.way != Way::Import {
            return Ok(());
        }
        let Some(index) = plan.pairs.iter().position(|pair| self.may_be_rewritten(pair)) else { return Ok(()) };
        let Pair { original, copy } = plan.pairs[index];
        let Some(kind) = Box::pin(self.mirror.compare_content(original, copy)).await? else { return Ok(()) };
        plan.pairs.remove(index);
        // A version within a history cannot be replaced.
        if kind != Kind::Content || self.planner.copies_history() {
            plan.differences.push(kind.for_version(original));
        } else if self.planner.is_from_source(copy) {
            plan.appends.push(Append { version: original, id: None });
        } else {
            plan.differences.push(Kind::OtherSource.for_version(copy));
        }
        Ok(())
    }

    fn may_be_rewritten(&self, Pair { original, copy }: &Pair<'_>) -> bool {
        let is_identified = original.id != NULL || original.number.is_some() || original.etag.parse::<S3ETag>().is_ok();
        if is_identified || original.size_bytes == 0 {
            return false;
        }
        let has_only_seconds = original.time.as_millis().is_multiple_of(1000);
        let is_recorded_time = self.planner.is_from_source(copy) && original_time(copy) == original.time;
        has_only_seconds || original.may_be_backdated || !is_recorded_time
    }

    /// Waits if a file was written just now. A write within the same tick of the clock would otherwise change it after it was read,
    /// without changing its time.
    pub(super) async fn await_clock_tick(&self, appends: &[Append<'_>]) {
        if !self.mirror.source.is_plain_folder() {
            return;
        }
        let clock = self.mirror.target.store().transport();
        let now = clock.time_of_day();
        if appends.iter().any(|append| (append.version.time..append.version.time + CLOCK_TICK).contains(&now)) {
            clock.sleep(CLOCK_TICK).await;
        }
    }
}
