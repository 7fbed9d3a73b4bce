//! Heartbeats as any peer may send them.

use lode_core::cluster::bus::BusMessage;
use lode_core::cluster::cluster_key::{ClusterGuard, ClusterKey, ClusterKeys, KeyMode};
use lode_core::cluster::wire::seal::Sealed;
use lode_core::cluster::wire::{FolderName, Heartbeat, Whereabouts, decode_text};
use lode_core::redundancy::placement::hardware::Hardware;

use crate::input::message;

/// A heartbeat that is accepted can be sent on without changes and agrees with its body. It is either from the seed or
/// complete.
pub fn heartbeat(data: &[u8]) {
    let message = message::read(data);
    check_seal(&message);
    let Ok(heartbeat) = Heartbeat::parse(&message) else { return };
    let address = heartbeat.address.as_str();
    assert_eq!(decode_text(&message.body).as_deref(), Ok(address), "the sender is the address in the body");
    check_address(&heartbeat.address);
    let of_the_seed = !message.headers.keys().any(|header| OURS.contains(&header));
    assert_eq!(heartbeat.details.is_none(), of_the_seed, "a node of the seed is one that says nothing of itself");
    let (mut sent, hardware) = (heartbeat.to_message(), Hardware::told_by(&message));
    hardware.iter().for_each(|hardware| hardware.tell(&mut sent));
    assert_eq!(Hardware::told_by(&sent), hardware);
    let whereabouts = Whereabouts::told_by(&message);
    if let Some(whereabouts) = &whereabouts {
        check_whereabouts(whereabouts);
        whereabouts.tell(&mut sent);
    }
    assert_eq!(Whereabouts::told_by(&sent), whereabouts);
    assert_eq!(sent.body, format!("\"{address}\"").into_bytes(), "byte for byte as the seed writes it");
    assert_eq!(Heartbeat::parse(&sent), Ok(heartbeat));
}

/// An endpoint can be dialled, and a folder can be printed.
fn check_whereabouts(whereabouts: &Whereabouts) {
    check_address(&whereabouts.endpoint);
    assert_eq!(whereabouts.endpoint.disk(), None);
    let folder = whereabouts.folder.as_str();
    assert!(folder.len() <= FolderName::MAX_BYTES && !folder.contains(char::is_control), "{folder:?}");
}

/// Nobody can guess the code of a cluster key, and every message can be sealed with it.
fn check_seal(message: &BusMessage) {
    let keys = ClusterKeys::new(ClusterKey::new([7; 32]), None);
    let guard = ClusterGuard::new(keys, KeyMode::Require);
    assert!(!guard.accepts(Sealed::Heartbeat, message));
    // Computing codes is slow, so most inputs do without.
    if message.headers.get("lode-mac").is_none() {
        return;
    }
    let mut sealed = message.clone();
    guard.seal_heartbeat(&mut sealed, 1);
    assert!(guard.accepts(Sealed::Heartbeat, &sealed));
    assert!(!guard.accepts(Sealed::Answer, &sealed));
}

/// An accepted server address can be dialled or is the id of a disk. It can be put into a URL, a log and a message
/// unchanged.
pub(crate) fn check_address(address: &lode_core::base::address::ServerAddress) {
    let text = address.as_str();
    let harmless = |byte: u8| byte.is_ascii_alphanumeric() || b".-_:[]".contains(&byte);
    assert!(text.bytes().all(harmless), "{text:?}");
    assert_eq!(address.port() == 0, address.disk().is_some());
    assert!(!address.host().is_empty() && !address.host().starts_with('['), "{text:?}");
    assert_eq!(text.parse().as_ref(), Ok(address));
}

const OURS: [&str; 5] =
    ["lode-incarnation", "lode-free-bytes", "lode-total-bytes", "lode-accepts-writes", "lode-software"];
