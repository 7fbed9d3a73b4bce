//! How client and server of a connection prove to each other that they know the cluster key.
//!
//! Before its first request on a new connection, the client asks for [`HANDSHAKE_TARGET`]. The exchange costs one round
//! trip. All later requests on the connection are free.
//!
//! | | message | headers |
//! |---|---|---|
//! | 1 | client: `HEAD /handshake` | `lode-nonce`: the client's challenge |
//! | 2 | server: 200 | `lode-nonce`: its challenge; `lode-address`: its address; `lode-proof`: a code over all three |
//! | 3 | client: its first request | `lode-proof`: another code over the same |
//!
//! - Both challenges are new for each connection, so a recorded handshake is worthless. No clocks are compared.
//! - The client sends its proof, and its request, only after the server has proven itself. So a stranger that has taken
//!   over an address is sent nothing else, unless it can pass the handshake on to the server that had the address.
//! - The codes cover the address under which the server is known. A server cannot pass on the challenge of another one
//!   and then use that connection: the client notices that it has called a different address.
//! - With TLS, the codes also cover the connection itself ([`Channel`]). Nobody in between can pass on the handshake,
//!   not even with a certificate that the client accepts.
//! - A server without a key, or of an earlier release, answers 404. See [`KeyMode::Offer`](super::KeyMode::Offer).

use alloc::boxed::Box;
use alloc::string::{String, ToString as _};

use super::{ClusterGuard, Nonce, Proof, Purpose};
use crate::base::address::ServerAddress;

/// The path of the handshake on data servers.
pub const HANDSHAKE_TARGET: &str = "/handshake";
/// The header with a challenge.
pub const NONCE_HEADER: &str = "lode-nonce";
/// The header with the address under which a server is known.
pub const ADDRESS_HEADER: &str = "lode-address";
/// The header with a proof.
pub const PROOF_HEADER: &str = "lode-proof";

/// The connection on which client and server prove that they know the key.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Default)]
pub enum Channel {
    /// A connection without TLS. It has nothing that only its two ends know.
    #[default]
    Plain,
    /// A connection with TLS, and its channel binding `tls-exporter` (RFC 9266). Only its two ends can compute this.
    Tls([u8; 32]),
}

impl Channel {
    /// The label with which TLS exports the binding, without a context.
    pub const TLS_LABEL: &str = "EXPORTER-Channel-Binding";

    fn part(&self) -> Option<&[u8]> {
        match self {
            Self::Plain => None,
            Self::Tls(binding) => Some(binding),
        }
    }
}

/// What both proofs of a connection cover.
#[derive(Debug, Clone, PartialEq, Eq)]
struct Terms {
    client: Nonce,
    server: Nonce,
    address: ServerAddress,
    channel: Channel,
}

impl Terms {
    /// Without TLS these are the three parts that earlier releases know.
    fn parts(&self) -> impl Iterator<Item = &[u8]> + Clone {
        let parts: [&[u8]; 3] = [&self.client.0, &self.server.0, self.address.as_str().as_bytes()];
        parts.into_iter().chain(self.channel.part())
    }
}

/// What the client of one connection has proven to the server.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub enum Visitor {
    /// Nothing.
    #[default]
    Stranger,
    /// It has been sent a challenge.
    Challenged(Box<Challenge>),
    /// It knows the cluster key.
    Known,
}

/// A challenge that was sent to a client.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Challenge(Terms);

impl Visitor {
    /// Like [`challenge_on`](Self::challenge_on), for a connection without TLS.
    pub fn challenge(&mut self, guard: &ClusterGuard, client: Nonce, own: Nonce, address: &ServerAddress) -> Proof {
        self.challenge_on(Channel::Plain, guard, client, own, address)
    }

    /// Answers the challenge of a client on this connection with a proof and a challenge. `own` is new, and `address` the
    /// one under which this server is known. An earlier challenge on the same connection is void.
    pub fn challenge_on(
        &mut self,
        channel: Channel,
        guard: &ClusterGuard,
        client: Nonce,
        own: Nonce,
        address: &ServerAddress,
    ) -> Proof {
        let terms = Terms { client, server: own, address: address.clone(), channel };
        let proof = guard.keys().sign(Purpose::ServerOfConnection, terms.parts());
        *self = Self::Challenged(Box::new(Challenge(terms)));
        proof
    }

    /// Whether to serve a request on this connection. `proof` returns the value of its [`PROOF_HEADER`]. It is only
    /// called, and a code only computed, before the client has proven that it knows the key. A challenge can be met
    /// only once.
    pub fn may_enter<'a>(&mut self, guard: &ClusterGuard, proof: impl FnOnce() -> Option<&'a str>) -> bool {
        if !guard.is_strict() || matches!(self, Self::Known) {
            return true;
        }
        let Self::Challenged(challenge) = core::mem::take(self) else { return false };
        let Challenge(terms) = *challenge;
        let proof: Option<Proof> = proof().and_then(|proof| proof.parse().ok());
        let is_proven =
            proof.is_some_and(|proof| guard.keys().verify(Purpose::ClientOfConnection, terms.parts(), &proof));
        if is_proven {
            *self = Self::Known;
        }
        is_proven
    }
}

/// What a server answered to [`HANDSHAKE_TARGET`].
#[derive(Debug, Clone, Copy, Default)]
pub struct ServerReply<'a> {
    /// The value of [`NONCE_HEADER`].
    pub nonce: Option<&'a str>,
    /// The value of [`ADDRESS_HEADER`].
    pub address: Option<&'a str>,
    /// The value of [`PROOF_HEADER`].
    pub proof: Option<&'a str>,
}

/// Why a client that insists on the cluster key sends nothing to a server.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
pub enum ServerRefused {
    /// The server has no key, or runs an earlier release.
    #[error("it has not proven that it knows the cluster key: it runs without --cluster-key, or is not a Lode server")]
    Silent,
    /// The server has another key.
    #[error("it does not know the cluster key: its own --cluster-key is a different one")]
    OtherKey,
    /// The server is known under another address.
    #[error("the server there is known as {known_as}: use this address")]
    OtherAddress {
        /// The address that the server advertises.
        known_as: ServerAddress,
    },
}

/// Like [`judge_server_on`], for a connection without TLS.
///
/// # Errors
/// As [`judge_server_on`].
pub fn judge_server(
    guard: &ClusterGuard,
    own: Nonce,
    called: &ServerAddress,
    reply: ServerReply<'_>,
) -> Result<Option<String>, ServerRefused> {
    judge_server_on(Channel::Plain, guard, own, called, reply)
}

/// Judges the reply on this connection of a server that the client has called at `called`, with the challenge `own`.
/// Returns the value of the [`PROOF_HEADER`] for the first request, or `None` if the request is to be sent without it.
///
/// # Errors
/// If the server has not proven that it knows the key, and the client insists on that.
pub fn judge_server_on(
    channel: Channel,
    guard: &ClusterGuard,
    own: Nonce,
    called: &ServerAddress,
    reply: ServerReply<'_>,
) -> Result<Option<String>, ServerRefused> {
    match prove_to(channel, guard, own, called, reply) {
        Ok(proof) => Ok(Some(proof.to_string())),
        Err(refused) if guard.is_strict() => Err(refused),
        Err(_) => Ok(None),
    }
}

fn prove_to(
    channel: Channel,
    guard: &ClusterGuard,
    own: Nonce,
    called: &ServerAddress,
    reply: ServerReply<'_>,
) -> Result<Proof, ServerRefused> {
    let (server, address, proof) = read(reply).ok_or(ServerRefused::Silent)?;
    let terms = Terms { client: own, server, address, channel };
    if !guard.keys().verify(Purpose::ServerOfConnection, terms.parts(), &proof) {
        return Err(ServerRefused::OtherKey);
    }
    if terms.address != *called {
        return Err(ServerRefused::OtherAddress { known_as: terms.address });
    }
    Ok(guard.keys().sign(Purpose::ClientOfConnection, terms.parts()))
}

fn read(reply: ServerReply<'_>) -> Option<(Nonce, ServerAddress, Proof)> {
    Some((reply.nonce?.parse().ok()?, reply.address?.parse().ok()?, reply.proof?.parse().ok()?))
}

#[cfg(test)]
mod tests {
    use proptest::prelude::*;

    use super::*;
    use crate::cluster::cluster_key::tests::guard;
    use crate::cluster::cluster_key::{ClusterKey, KeyMode};

    const ADDRESS: &str = "127.29.1.1:22345";

    /// Shakes hands as the runtime does. Returns what the client concludes, and the state of the server.
    fn shake(
        client: &ClusterGuard,
        server: &ClusterGuard,
        called: &str,
    ) -> (Result<Option<String>, ServerRefused>, Visitor) {
        shake_on([Channel::Plain; 2], client, server, called)
    }

    /// Both sides see a connection of their own if somebody passes on what they send.
    fn shake_on(
        [of_client, of_server]: [Channel; 2],
        client: &ClusterGuard,
        server: &ClusterGuard,
        called: &str,
    ) -> (Result<Option<String>, ServerRefused>, Visitor) {
        let random = ClusterKey::new([9; 32]);
        let (own, mut visitor) = (random.nonce(0), Visitor::default());
        let address = ADDRESS.parse().unwrap();
        let proof = visitor.challenge_on(of_server, server, own, random.nonce(1), &address).to_string();
        let nonce = random.nonce(1).to_string();
        let reply = ServerReply { nonce: Some(&nonce), address: Some(ADDRESS), proof: Some(&proof) };
        (judge_server_on(of_client, client, own, &called.parse().unwrap(), reply), visitor)
    }

    #[test]
    fn with_tls_a_handshake_cannot_be_passed_on() {
        let strict = guard(1, KeyMode::Require);
        let [one, other] = [1, 2].map(|byte| Channel::Tls([byte; 32]));
        let (proof, mut visitor) = shake_on([one, one], &strict, &strict, ADDRESS);
        let proof = proof.unwrap().unwrap();
        assert!(visitor.may_enter(&strict, || Some(&proof)));
        for channels in [[one, other], [one, Channel::Plain], [Channel::Plain, one]] {
            assert_eq!(shake_on(channels, &strict, &strict, ADDRESS).0, Err(ServerRefused::OtherKey));
        }
    }

    /// The codes that the release before TLS computes.
    #[test]
    fn without_tls_the_codes_are_those_of_earlier_releases() {
        let strict = guard(1, KeyMode::Require);
        let [client, server] = [[2; 32], [3; 32]].map(Nonce);
        let proof = Visitor::default().challenge(&strict, client, server, &ADDRESS.parse().unwrap());
        let parts: [&[u8]; 3] = [&[2; 32], &[3; 32], ADDRESS.as_bytes()];
        let earlier = strict.keys().sign(Purpose::ServerOfConnection, parts);
        assert_eq!(proof.to_string(), earlier.to_string());
    }

    #[test]
    fn who_knows_the_key_enters_and_needs_no_further_proof() {
        let strict = guard(1, KeyMode::Require);
        let (proof, mut visitor) = shake(&strict, &strict, ADDRESS);
        let proof = proof.unwrap().unwrap();
        assert!(visitor.may_enter(&strict, || Some(&proof)));
        assert!(visitor.may_enter(&strict, || panic!("it is known")));
    }

    #[test]
    fn a_stranger_stays_outside() {
        let strict = guard(1, KeyMode::Require);
        assert!(!Visitor::default().may_enter(&strict, || None));
        assert!(!Visitor::default().may_enter(&strict, || Some("0")));
        let (_, visitor) = shake(&strict, &strict, ADDRESS);
        for proof in [None, Some(""), Some("0000000000000000000000000000000000000000000000000000000000000000")] {
            assert!(!visitor.clone().may_enter(&strict, || proof));
        }
    }

    #[test]
    fn a_recorded_proof_opens_no_other_connection_and_the_same_one_only_once() {
        let strict = guard(1, KeyMode::Require);
        let (proof, mut visitor) = shake(&strict, &strict, ADDRESS);
        let proof = proof.unwrap().unwrap();
        let random = ClusterKey::new([9; 32]);
        let mut later = Visitor::default();
        later.challenge(&strict, random.nonce(0), random.nonce(2), &ADDRESS.parse().unwrap());
        assert!(!later.may_enter(&strict, || Some(&proof)));
        assert!(!visitor.may_enter(&strict, || None));
        assert!(!visitor.may_enter(&strict, || Some(&proof)), "the challenge is used up");
    }

    #[test]
    fn a_server_that_does_not_know_the_key_is_sent_nothing() {
        let (strict, other) = (guard(1, KeyMode::Require), guard(2, KeyMode::Require));
        assert_eq!(shake(&strict, &other, ADDRESS).0, Err(ServerRefused::OtherKey));
        let own = ClusterKey::new([9; 32]).nonce(0);
        let silent = judge_server(&strict, own, &ADDRESS.parse().unwrap(), ServerReply::default());
        assert_eq!(silent, Err(ServerRefused::Silent));
    }

    #[test]
    fn a_challenge_that_was_passed_on_is_noticed() {
        let strict = guard(1, KeyMode::Require);
        let (refused, _) = shake(&strict, &strict, "127.29.1.2:22345");
        assert_eq!(refused, Err(ServerRefused::OtherAddress { known_as: ADDRESS.parse().unwrap() }));
    }

    #[test]
    fn during_the_upgrade_everybody_is_accepted_and_the_key_is_proven_where_it_is_known() {
        let (strict, offers) = (guard(1, KeyMode::Require), guard(1, KeyMode::Offer));
        let (proof, mut visitor) = shake(&offers, &strict, ADDRESS);
        let proof = proof.unwrap().unwrap();
        assert!(visitor.may_enter(&strict, || Some(&proof)));
        assert!(Visitor::default().may_enter(&offers, || None));
        let own = ClusterKey::new([9; 32]).nonce(0);
        assert_eq!(judge_server(&offers, own, &ADDRESS.parse().unwrap(), ServerReply::default()), Ok(None));
        assert_eq!(shake(&offers, &guard(2, KeyMode::Require), ADDRESS).0, Ok(None));
    }

    proptest! {
        #[test]
        fn nothing_that_a_stranger_sends_opens_or_panics(nonce: String, address: String, proof: String) {
            let strict = guard(1, KeyMode::Require);
            let own = ClusterKey::new([9; 32]).nonce(0);
            let reply = ServerReply { nonce: Some(&nonce), address: Some(&address), proof: Some(&proof) };
            prop_assert!(judge_server(&strict, own, &ADDRESS.parse().unwrap(), reply).is_err());
            let (_, mut visitor) = shake(&strict, &strict, ADDRESS);
            prop_assert!(!visitor.may_enter(&strict, || Some(&proof)));
        }
    }
}
