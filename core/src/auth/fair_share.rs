//! Shares an API server's capacity among its clients when it runs short.
//!
//! As long as there is room, nobody is limited: one client alone can use nearly all of a server.
//!
//! | what runs short | decided by | what happens |
//! |---|---|---|
//! | requests | [`RequestShares`] | the client with the most requests loses its newest one |
//! | connections | [`ConnectionShares`] | the address with the most connections loses its oldest idle one |
//! | memory for bodies | [`MemoryShares`] | a client gets no more than it leaves for the others |
//! | memory for documents | [`DocumentShares`] | the same; documents wait, and stalled clients lose theirs |
//!
//! A *slot* is the capacity for one request or one connection. The type `T` is whatever the runtime needs to abort that request
//! or to close that connection. Taking or releasing a slot costs one lookup. Only a shortage requires a pass over all clients.

mod documents;
#[cfg(test)]
mod tests;

use alloc::collections::BTreeMap;
use core::net::IpAddr;

pub use self::documents::{DOCUMENT_WAIT, DocumentPace, DocumentShares, DocumentTicket, FREE_DOCUMENT_BYTES};
use crate::auth::access_key::KeyId;
use crate::auth::failed_logins::client_network;

/// An access key or a network address. Each client gets one share.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord)]
pub struct Client(ClientId);

#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord)]
enum ClientId {
    Key(KeyId),
    Network(IpAddr),
}

impl Client {
    /// Everybody who has authenticated with this access key, from any address.
    #[must_use]
    pub const fn of_key(id: KeyId) -> Self {
        Self(ClientId::Key(id))
    }

    /// Everybody at this address. Only the first 64 bits of an IPv6 address count, because a client can choose the others.
    #[must_use]
    pub fn of_address(address: IpAddr) -> Self {
        Self(ClientId::Network(client_network(address)))
    }
}

/// Stands for a slot that is taken. Give it back to the shares that it came from.
#[derive(Debug)]
#[must_use = "the slot stays taken until the ticket is given back"]
pub struct Ticket {
    client: Client,
    number: u64,
}

/// The slots of each client that has any.
#[derive(Debug)]
struct SlotsByClient<T> {
    /// The inner key is the ticket number. Numbers only rise, so a client's slots are ordered from oldest to newest.
    clients: BTreeMap<Client, BTreeMap<u64, T>>,
    next_number: u64,
}

impl<T> SlotsByClient<T> {
    const fn new() -> Self {
        Self { clients: BTreeMap::new(), next_number: 0 }
    }

    fn add(&mut self, client: Client, slot: T) -> Ticket {
        let number = self.next_number;
        self.next_number += 1;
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

/// The slots for requests.
///
/// A sixteenth of them are *spare*. A client may use a spare slot only if it has no slot yet, or at least two fewer than another
/// client. A request is *displaced* when it must end to make room for another client's request.
///
/// | free slots | a client that may use spare slots | any other client |
/// |---|---|---|
/// | more than the spare ones | gets a slot | gets a slot |
/// | more than half of the spare ones | gets a slot | is refused |
/// | at least one | gets a slot, and displaces a request of the largest client if that has at least two more | is refused |
/// | none, counting displaced requests that have not ended yet | is refused | is refused |
///
/// A few short requests from others therefore cost a greedy client nothing, while clients that all want more end up with equal
/// shares. The newest request is displaced because it has done the least work. No client loses its only slot.
#[derive(Debug)]
pub struct RequestShares<T> {
    slots: SlotsByClient<T>,
    limit: usize,
    /// The number of requests that have a slot.
    in_use: usize,
    /// The number of displaced requests whose tickets are not back yet.
    ending: usize,
}

/// Permission for a request to proceed.
#[derive(Debug)]
#[non_exhaustive]
pub struct Admission<T> {
    pub ticket: Ticket,
    /// Another client's request, which the caller must abort. Its ticket must still be released.
    pub displaced: Option<T>,
}

impl<T> RequestShares<T> {
    /// Creates slots for at most `limit` requests at a time.
    #[must_use]
    pub const fn new(limit: usize) -> Self {
        Self { slots: SlotsByClient::new(), limit, in_use: 0, ending: 0 }
    }

    /// Asks for a slot. Returns `None` if the request must be refused.
    pub fn take(&mut self, client: Client, request: T) -> Option<Admission<T>> {
        if self.taken() >= self.limit {
            return None;
        }
        let free = self.limit - self.in_use;
        let spare = self.spare_slots();
        let mut displaced = None;
        if free <= spare {
            let own_count = self.slots.clients.get(&client).map_or(0, BTreeMap::len);
            let largest_share = self.slots.clients.values_mut().max_by_key(|slots| slots.len());
            // With a difference of only one, displacing a request would merely swap the two clients' positions.
            let unfair_share = largest_share.filter(|slots| slots.len() >= own_count + 2);
            let may_use_spare = own_count == 0 || unfair_share.is_some();
            if !may_use_spare {
                return None;
            }
            if let Some(slots) = unfair_share
                && free <= spare.div_ceil(2)
            {
                displaced = slots.pop_last().map(|(_, request)| request);
            }
        }
        if displaced.is_some() {
            // The new request takes over the displaced request's slot, so `in_use` stays the same.
            self.ending += 1;
        } else {
            self.in_use += 1;
        }
        Some(Admission { ticket: self.slots.add(client, request), displaced })
    }

    /// Call this when a request has ended, whether or not it was displaced.
    ///
    /// # Panics
    /// It may panic if the ticket is from other shares.
    pub fn release(&mut self, ticket: Ticket) {
        let was_displaced = self.slots.remove(&ticket).is_none();
        let count = if was_displaced { &mut self.ending } else { &mut self.in_use };
        assert!(*count > 0, "a ticket goes back to where it came from");
        *count -= 1;
    }

    /// The number of tickets that have not been released. It never exceeds the limit.
    #[must_use]
    pub const fn taken(&self) -> usize {
        self.in_use + self.ending
    }

    /// The requests that have a slot.
    pub fn requests(&self) -> impl Iterator<Item = &T> {
        self.slots.clients.values().flat_map(BTreeMap::values)
    }

    /// A sixteenth of the slots. A small limit gets two spare slots, unless that is more than half of it.
    fn spare_slots(&self) -> usize {
        (self.limit / 16).max(2).min(self.limit / 2)
    }
}

/// The open connections of each address.
///
/// A new connection has not authenticated yet, so it may be an operator's, even if it comes from a greedy client's address. It is
/// therefore not refused as long as an idle connection can be closed instead, including one from the same address.
#[derive(Debug)]
pub struct ConnectionShares<T> {
    slots: SlotsByClient<T>,
}

impl<T> Default for ConnectionShares<T> {
    fn default() -> Self {
        Self { slots: SlotsByClient::new() }
    }
}

impl<T> ConnectionShares<T> {
    /// Call this when a connection was accepted.
    pub fn opened(&mut self, from: IpAddr, connection: T) -> Ticket {
        self.slots.add(Client::of_address(from), connection)
    }

    /// Call this when a connection has ended.
    pub fn closed(&mut self, ticket: Ticket) {
        self.slots.remove(&ticket);
    }

    /// Chooses the connection to close to make room for a new one, or returns `None` if no connection is idle.
    ///
    /// Among the addresses with an idle connection, the one with the most connections loses its oldest idle one.
    pub fn to_close(&self, is_idle: impl Fn(&T) -> bool) -> Option<&T> {
        let mut chosen: Option<IdleConnection<'_, T>> = None;
        for slots in self.slots.clients.values() {
            // This address cannot be chosen, so there is no need to search its connections.
            if chosen.as_ref().is_some_and(|chosen| slots.len() < chosen.connections_of_address) {
                continue;
            }
            let Some((&number, connection)) = slots.iter().find(|(_, connection)| is_idle(connection)) else {
                continue;
            };
            let candidate = IdleConnection { connections_of_address: slots.len(), number, connection };
            if chosen.as_ref().is_none_or(|chosen| candidate.closes_before(chosen)) {
                chosen = Some(candidate);
            }
        }
        chosen.map(|chosen| chosen.connection)
    }
}

/// The oldest idle connection of one address.
struct IdleConnection<'a, T> {
    /// This includes the connections that are not idle.
    connections_of_address: usize,
    /// The ticket number. A lower one is older.
    number: u64,
    connection: &'a T,
}

impl<T> IdleConnection<'_, T> {
    const fn closes_before(&self, other: &Self) -> bool {
        if self.connections_of_address == other.connections_of_address {
            self.number < other.number
        } else {
            self.connections_of_address > other.connections_of_address
        }
    }
}

/// The memory for request bodies, in bytes.
///
/// Seven eighths go to whoever asks first. From the last eighth, a client gets memory only if it then holds no more than remains
/// free. Memory is never taken back, because a body that gets none is stored all the same.
#[derive(Debug)]
pub struct MemoryShares {
    clients: BTreeMap<Client, usize>,
    limit_bytes: usize,
    taken_bytes: usize,
}

impl MemoryShares {
    /// Creates a budget of this size.
    #[must_use]
    pub const fn new(limit_bytes: usize) -> Self {
        Self { clients: BTreeMap::new(), limit_bytes, taken_bytes: 0 }
    }

    /// Asks for more memory, and returns whether it is granted.
    ///
    /// `client` is `None` for a body that the server reads from its own store. No client can prolong that read, so only the total
    /// limit applies.
    pub fn take(&mut self, client: Option<&Client>, bytes: usize) -> bool {
        let free_before = self.limit_bytes - self.taken_bytes;
        let Some(free_after) = free_before.checked_sub(bytes) else { return false };
        if let Some(client) = client
            && bytes > 0
        {
            let held_after = self.held_bytes(client) + bytes;
            let is_scarce = free_after < self.limit_bytes / 8;
            if is_scarce && held_after > free_after {
                return false;
            }
            self.clients.insert(client.clone(), held_after);
        }
        self.taken_bytes += bytes;
        true
    }

    /// Gives back memory that was granted to this client.
    ///
    /// # Panics
    /// If this is more than all clients together hold.
    pub fn release(&mut self, client: Option<&Client>, bytes: usize) {
        assert!(bytes <= self.taken_bytes, "only what was taken is given back");
        self.taken_bytes -= bytes;
        if let Some(client) = client
            && let Some(held) = self.clients.get_mut(client)
        {
            *held = held.saturating_sub(bytes);
            if *held == 0 {
                self.clients.remove(client);
            }
        }
    }

    /// The memory in use. It never exceeds the limit.
    #[must_use]
    pub const fn taken_bytes(&self) -> usize {
        self.taken_bytes
    }

    fn held_bytes(&self, client: &Client) -> usize {
        self.clients.get(client).copied().unwrap_or(0)
    }
}
