//! Shares the slots of an API server among its clients when they run short.
//!
//! As long as there is room, nobody is limited: one client alone can use nearly all of a server.
//!
//! | what runs short | decided by | what happens |
//! |---|---|---|
//! | requests | [`RequestShares`] | the client with the most gives up its latest request |
//! | connections | [`ConnectionShares`] | the address with the most loses its oldest idle connection |
//! | memory for bodies | [`MemoryShares`] | a client gets no more than it leaves to the others |
//!
//! `T` is whatever the driver needs to end a request or to close a connection. Taking and releasing a slot cost a look-up
//! each. Only a shortage costs a walk over all clients.

#[cfg(test)]
mod tests;

use alloc::collections::BTreeMap;
use core::cmp::Reverse;
use core::net::IpAddr;

use crate::auth::access_key::KeyId;
use crate::auth::failed_logins::network;

/// Somebody who gets one share.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord)]
pub struct Client(Identity);

#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord)]
enum Identity {
    Key(KeyId),
    Network(IpAddr),
}

impl Client {
    /// Everybody who has proven to have this key, from whatever address.
    #[must_use]
    pub const fn of_key(id: KeyId) -> Self {
        Self(Identity::Key(id))
    }

    /// Everybody at this address. Of IPv6 only the first 64 bits count, because a client can choose the others.
    #[must_use]
    pub fn of_address(address: IpAddr) -> Self {
        Self(Identity::Network(network(address)))
    }
}

/// The proof of a slot. Give it back to the shares that it came from.
#[derive(Debug)]
#[must_use = "the slot stays taken until the ticket is given back"]
pub struct Ticket {
    client: Client,
    number: u64,
}

/// The slots of each client that has any, from its oldest to its latest.
#[derive(Debug)]
struct Holdings<T> {
    clients: BTreeMap<Client, BTreeMap<u64, T>>,
    next: u64,
}

impl<T> Holdings<T> {
    const fn new() -> Self {
        Self { clients: BTreeMap::new(), next: 0 }
    }

    fn add(&mut self, client: Client, slot: T) -> Ticket {
        let number = self.next;
        self.next += 1;
        self.clients.entry(client.clone()).or_default().insert(number, slot);
        Ticket { client, number }
    }

    fn remove(&mut self, ticket: &Ticket) -> Option<T> {
        let slots = self.clients.get_mut(&ticket.client)?;
        let slot = slots.remove(&ticket.number);
        if slots.is_empty() {
            self.clients.remove(&ticket.client);
        }
        slot
    }
}

/// The slots for requests. A sixteenth of them are spare: a client gets those only if it has no slot yet, or at least two
/// fewer than another client.
///
/// | slots in use | a client that may have spare slots | any other client |
/// |---|---|---|
/// | fewer than all but the spare ones | gets a slot | gets a slot |
/// | fewer than all but half of the spare ones | gets a slot | is refused |
/// | fewer than all | gets a slot; a client with at least two more loses its latest | is refused |
/// | all, with the requests that have lost their slot and are still ending | is refused | is refused |
///
/// So a few short requests of others cost a greedy client nothing, and clients that all want more end up with equal
/// shares. The latest request has done the least work. Nobody loses its only slot.
#[derive(Debug)]
pub struct RequestShares<T> {
    holdings: Holdings<T>,
    limit: usize,
    in_use: usize,
    /// The requests that have lost their slot, and whose tickets are not back yet.
    ending: usize,
}

/// A request may go on.
#[derive(Debug)]
#[non_exhaustive]
pub struct Admission<T> {
    pub ticket: Ticket,
    /// The request of another client that must end for it. Its ticket is still to be given back.
    pub displaced: Option<T>,
}

impl<T> RequestShares<T> {
    /// Slots for at most `limit` requests at a time.
    #[must_use]
    pub const fn new(limit: usize) -> Self {
        Self { holdings: Holdings::new(), limit, in_use: 0, ending: 0 }
    }

    /// Asks for a slot. `None` if the request must be refused.
    pub fn take(&mut self, client: Client, request: T) -> Option<Admission<T>> {
        if self.taken() >= self.limit {
            return None;
        }
        let (free, spare) = (self.limit - self.in_use, self.spare());
        let mut displaced = None;
        if free <= spare {
            let own = self.holdings.clients.get(&client).map_or(0, BTreeMap::len);
            let most = self.holdings.clients.values_mut().max_by_key(|slots| slots.len());
            match most.filter(|most| most.len() >= own + 2) {
                Some(most) if free <= spare.div_ceil(2) => displaced = most.pop_last().map(|(_, request)| request),
                None if own > 0 => return None,
                Some(_) | None => {}
            }
        }
        if displaced.is_some() {
            self.ending += 1;
        } else {
            self.in_use += 1;
        }
        Some(Admission { ticket: self.holdings.add(client, request), displaced })
    }

    /// A request has ended, whether it was displaced or not.
    ///
    /// # Panics
    /// It may if the ticket is from other shares.
    pub fn release(&mut self, ticket: Ticket) {
        let count = if self.holdings.remove(&ticket).is_some() { &mut self.in_use } else { &mut self.ending };
        assert!(*count > 0, "a ticket goes back to where it came from");
        *count -= 1;
    }

    /// How many tickets are out. Never more than the limit.
    #[must_use]
    pub const fn taken(&self) -> usize {
        self.in_use + self.ending
    }

    /// The requests that have a slot.
    pub fn requests(&self) -> impl Iterator<Item = &T> {
        self.holdings.clients.values().flat_map(BTreeMap::values)
    }

    fn spare(&self) -> usize {
        (self.limit / 16).max(2).min(self.limit / 2)
    }
}

/// The open connections of each address.
///
/// A new connection has not said yet whose it is: it may be that of an operator, at the address of a greedy client. So it is
/// not refused as long as another one is idle, even if that is from the same address.
#[derive(Debug)]
pub struct ConnectionShares<T>(Holdings<T>);

impl<T> Default for ConnectionShares<T> {
    fn default() -> Self {
        Self(Holdings::new())
    }
}

impl<T> ConnectionShares<T> {
    /// A connection was accepted.
    pub fn opened(&mut self, from: IpAddr, connection: T) -> Ticket {
        self.0.add(Client::of_address(from), connection)
    }

    /// A connection has ended.
    pub fn closed(&mut self, ticket: Ticket) {
        self.0.remove(&ticket);
    }

    /// The connection to close for a new one: the oldest idle one of the address with the most connections that has an idle
    /// one. `None` if none is idle.
    pub fn to_close(&self, is_idle: impl Fn(&T) -> bool) -> Option<&T> {
        let mut best: Option<((usize, Reverse<u64>), &T)> = None;
        for slots in self.0.clients.values() {
            if best.is_some_and(|((most, _), _)| slots.len() < most) {
                continue;
            }
            let Some((number, connection)) = slots.iter().find(|(_, connection)| is_idle(connection)) else {
                continue;
            };
            let rank = (slots.len(), Reverse(*number));
            if best.is_none_or(|(best, _)| rank > best) {
                best = Some((rank, connection));
            }
        }
        best.map(|(_, connection)| connection)
    }
}

/// The memory for request bodies, in bytes.
///
/// Seven eighths go to whoever comes first. Of the rest, a client gets only so much that it holds no more than stays free.
/// Nothing is taken back, because a body that gets no memory is stored all the same.
#[derive(Debug)]
pub struct MemoryShares {
    clients: BTreeMap<Client, usize>,
    limit_bytes: usize,
    taken_bytes: usize,
}

impl MemoryShares {
    /// A budget of this size.
    #[must_use]
    pub const fn new(limit_bytes: usize) -> Self {
        Self { clients: BTreeMap::new(), limit_bytes, taken_bytes: 0 }
    }

    /// Asks for more memory, and returns whether it is granted. `client` is `None` for a body that the server reads from its
    /// own store: no client can make that last.
    pub fn take(&mut self, client: Option<&Client>, bytes: usize) -> bool {
        let Some(left) = (self.limit_bytes - self.taken_bytes).checked_sub(bytes) else { return false };
        if let Some(client) = client.filter(|_| bytes > 0) {
            let own = self.clients.get(client).copied().unwrap_or(0) + bytes;
            if left < self.limit_bytes / 8 && own > left {
                return false;
            }
            self.clients.insert(client.clone(), own);
        }
        self.taken_bytes += bytes;
        true
    }

    /// Gives back memory that was granted to this client.
    ///
    /// # Panics
    /// If less was granted in all.
    pub fn release(&mut self, client: Option<&Client>, bytes: usize) {
        assert!(bytes <= self.taken_bytes, "only what was taken is given back");
        self.taken_bytes -= bytes;
        if let Some(client) = client
            && let Some(own) = self.clients.get_mut(client)
        {
            *own = own.saturating_sub(bytes);
            if *own == 0 {
                self.clients.remove(client);
            }
        }
    }

    /// How much is in use. Never more than the limit.
    #[must_use]
    pub const fn taken_bytes(&self) -> usize {
        self.taken_bytes
    }
}
