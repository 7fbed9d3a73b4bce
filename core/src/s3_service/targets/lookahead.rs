//! Finds an event far back in a target's queue that can be sent without overtaking one of its own key.
//!
//! If a whole batch fails with a status such as 502, only another event can show whether the target is down, or just fails on
//! these events.

use crate::base::time::Instant;
use crate::catalog::outbox::{Notice, Queue};
use crate::catalog::query::outbox;
use crate::catalog::target::TargetId;
use crate::object::ObjectPath;
use crate::s3::error::S3Error;
use crate::s3_service::Service;

const PAGE: usize = 1000;

/// The pause after a search, as a multiple of its duration. A real outage may fill a long queue.
const PAUSE_FACTOR: u32 = 20;

#[derive(Default)]
pub(super) struct Lookahead {
    /// The object of the newest event in the last search. Only the next search is sure to see all earlier events of that
    /// object, because commits can become visible out of order.
    newest: Option<ObjectPath>,
    next_search: Instant,
}

impl Lookahead {
    /// Reads the whole queue. Returns the first event of the object that was last in it the time before.
    pub(super) async fn search(&mut self, service: &Service, id: &TargetId) -> Result<Option<Notice>, S3Error> {
        let began = service.host.now();
        if began < self.next_search {
            return Ok(None);
        }
        let wanted = self.newest.take();
        let mut found = None;
        let mut next = Some(0);
        while let Some(from) = next {
            let entries = service.query_directly(outbox::peek(Queue::Target(id.clone()), from, PAGE)).await?;
            if wanted.is_some() && found.is_none() {
                found =
                    entries.iter().filter_map(Notice::from_entry).find(|notice| Some(&notice.path) == wanted.as_ref());
            }
            if let Some(last) = entries.last().and_then(Notice::from_entry) {
                self.newest = Some(last.path);
            }
            next = entries.get(PAGE - 1).map(|last| last.sequence + 1);
        }
        let ended = service.host.now();
        self.next_search = ended + ended.saturating_since(began) * PAUSE_FACTOR;

        let Some(first) = found else { return Ok(None) };
        // If an earlier event of this object was refused and waits for a retry, this one must not overtake it.
        let held = service.query_directly(outbox::held_events(id, Some(first.path.clone()), 0, 1)).await?;
        Ok(held.is_empty().then_some(first))
    }
}
