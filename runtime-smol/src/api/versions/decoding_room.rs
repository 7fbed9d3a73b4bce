//! Limits the memory of reads that decode. Each keeps a stripe for as long as its client takes.
//!
//! A body keeps its room from part to part, so later requests cannot crowd it out. A part that is opened ahead needs none until
//! its turn comes.

use std::sync::Arc;

use lode_core::auth::fair_share::Client;

use crate::api::buffered::{BufferMemory, Reserved};

/// How often a response that has begun asks for room. That takes about a minute.
const ATTEMPTS_IN_A_BODY: usize = 30;

/// The memory of one body.
pub(super) struct DecodingRoom {
    memory: Arc<BufferMemory>,
    /// Who sets the pace, if the body is that of a response.
    client: Option<Client>,
    reserved: Option<Reserved>,
}

impl DecodingRoom {
    /// Takes nothing yet.
    pub(super) fn new(memory: &Arc<BufferMemory>, client: Option<Client>) -> Self {
        Self { memory: Arc::clone(memory), client, reserved: None }
    }

    /// Returns whether the body has at least this much room. Waits a short time for it.
    pub(super) async fn take(&mut self, bytes: usize) -> bool {
        self.ask(bytes, 1).await
    }

    /// Like [`take`](Self::take), but waits longer: it is too late to tell the client to come again.
    pub(super) async fn take_in_a_body(&mut self, bytes: usize) -> bool {
        self.ask(bytes, ATTEMPTS_IN_A_BODY).await
    }

    async fn ask(&mut self, bytes: usize, mut attempts: usize) -> bool {
        while self.reserved.as_ref().map_or(0, Reserved::bytes) < bytes {
            let Some(left) = attempts.checked_sub(1) else { return false };
            attempts = left;
            // Bodies that kept some room while they waited for more could block each other.
            self.reserved = None;
            // Boxed, so that the futures of other reads stay small.
            self.reserved = Box::pin(self.memory.reserve(self.client.clone(), bytes)).await;
        }
        true
    }
}

#[cfg(test)]
mod tests {
    use futures::FutureExt as _;

    use super::*;

    fn takes(room: &mut DecodingRoom, bytes: usize) -> bool {
        room.take(bytes).now_or_never() == Some(true)
    }

    #[test]
    fn room_is_taken_once_and_one_client_leaves_some_for_the_next() {
        let memory = BufferMemory::new(1600);
        let room = |host| DecodingRoom::new(&memory, Some(Client::of_address([10, 0, 0, host].into())));
        let mut slow = [1; 20].map(room);
        for _ in 0..2 {
            assert_eq!(slow.iter_mut().map(|room| takes(room, 100)).filter(|has_room| *has_room).count(), 14);
        }
        assert!(takes(&mut room(2), 100));
        drop(slow);
        assert_eq!(memory.taken_bytes(), 0);
    }

    #[test]
    fn a_body_keeps_its_room_through_parts_that_need_less_but_not_while_it_waits() {
        let memory = BufferMemory::new(150);
        let [mut begun, mut new] = [(); 2].map(|()| DecodingRoom::new(&memory, None));
        for bytes in [100, 0, 10, 100] {
            assert!(takes(&mut begun, bytes) && !takes(&mut new, 100));
        }
        assert!(takes(&mut new, 50) && !takes(&mut new, 100));
        assert!(takes(&mut begun, 150));
    }
}
