//! Limits the memory of reads that decode. Each keeps a stripe for as long as its client takes.
//!
//! A part that is opened ahead takes its room only when its turn comes. So no read waits for room while it has some.

use std::sync::Arc;

use lode_core::fair_share::Client;

use super::super::held::{HeldMemory, Reserved};

/// How often a response that has begun asks for room. That takes about a minute.
const ATTEMPTS_IN_A_BODY: usize = 30;

/// The memory of one relay.
pub(super) struct DecodingRoom {
    memory: Arc<HeldMemory>,
    client: Option<Client>,
    bytes: usize,
    reserved: Option<Reserved>,
}

impl DecodingRoom {
    /// Takes nothing yet.
    pub(super) fn new(memory: &Arc<HeldMemory>, client: Option<Client>, bytes: usize) -> Self {
        Self { memory: Arc::clone(memory), client, bytes, reserved: None }
    }

    /// Waits a short time if there is none. Returns whether the relay has its room.
    pub(super) async fn take(&mut self) -> bool {
        self.ask(1).await
    }

    /// Like [`take`](Self::take), but waits longer: it is too late to tell the client to come again.
    pub(super) async fn take_in_a_body(&mut self) -> bool {
        self.ask(ATTEMPTS_IN_A_BODY).await
    }

    async fn ask(&mut self, mut attempts: usize) -> bool {
        while self.bytes > 0 && self.reserved.is_none() {
            let Some(left) = attempts.checked_sub(1) else { return false };
            attempts = left;
            // Boxed, so that the futures of other reads stay small.
            self.reserved = Box::pin(self.memory.reserve(self.client.clone(), self.bytes)).await;
        }
        true
    }
}

#[cfg(test)]
mod tests {
    use futures::FutureExt as _;

    use super::*;

    #[test]
    fn room_is_taken_once_and_one_client_leaves_some_for_the_next() {
        let memory = HeldMemory::new(1600);
        let room = |host| DecodingRoom::new(&memory, Some(Client::of_address([10, 0, 0, host].into())), 100);
        let takes = |room: &mut DecodingRoom| room.take().now_or_never() == Some(true);
        let mut slow = [1; 20].map(room);
        for _ in 0..2 {
            assert_eq!(slow.iter_mut().map(takes).filter(|has_room| *has_room).count(), 14);
        }
        assert!(takes(&mut room(2)));
        drop(slow);
        assert_eq!(memory.taken_bytes(), 0);
    }
}
