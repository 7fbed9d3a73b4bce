//! A small world for the state machines: few names and few servers, with properties that the fuzzer chooses.

use lode_core::base::address::{DiskId, ServerAddress};
use lode_core::base::checksum::Checksum;
use lode_core::base::id::Incarnation;
use lode_core::base::name::ObjectName;
use lode_core::cluster::bus::{BusMessage, ReplyTo};
use lode_core::cluster::wire::{FolderName, Heartbeat, HeartbeatDetails, SoftwareVersion, Whereabouts, encode_text};
use lode_core::http::conditions::Conditions;
use lode_core::http::range::ByteRange;
use lode_core::http::select::Selection;
use lode_core::http::transfer::TransferFailure;
use lode_core::object::etag::ETag;
use lode_core::redundancy::space::Space;

use crate::input::reader::Reader;

/// The number of servers, which is more than the state machines are configured to remember.
pub(crate) const SERVERS: usize = 6;

pub(crate) fn server(reader: &mut Reader<'_>) -> ServerAddress {
    match reader.below(SERVERS) + 1 {
        SERVERS => DiskId::new(7).into(),
        number => format!("127.0.0.{number}:7501").parse().expect("an address"),
    }
}

pub(crate) fn name(reader: &mut Reader<'_>) -> ObjectName {
    ObjectName::from_message(reader.one_of(&["a", "b%2Fc"])).expect("a name")
}

/// Sizes around every limit.
pub(crate) fn size_bytes(reader: &mut Reader<'_>) -> u64 {
    reader.one_of(&[0, 1, 2, 99, 100, 101, 1 << 40, u64::MAX])
}

pub(crate) fn maybe<T>(reader: &mut Reader<'_>, value: impl FnOnce(&mut Reader<'_>) -> T) -> Option<T> {
    reader.flag().then(|| value(reader))
}

pub(crate) fn checksum(reader: &mut Reader<'_>) -> Checksum {
    Checksum::new([reader.one_of(&[0, 0xab]); 32])
}

pub(crate) fn etag(reader: &mut Reader<'_>) -> ETag {
    ETag::new(checksum(reader))
}

pub(crate) fn heartbeat(reader: &mut Reader<'_>) -> BusMessage {
    let address = server(reader);
    let details = maybe(reader, |reader| HeartbeatDetails {
        incarnation: Incarnation::new(u64::from(reader.byte())),
        space: Space { free_bytes: size_bytes(reader), total_bytes: size_bytes(reader) },
        accepts_writes: !reader.flag(),
        zone: None,
        draining: false,
        damaged_blobs: u64::from(reader.byte()),
        software: SoftwareVersion::of_this_crate(),
    });
    // A disk moves with each restart.
    let machine = details.as_ref().map_or_else(|| "0".to_owned(), |details| details.incarnation.to_string());
    let is_disk = address.disk().is_some();
    let mut message = Heartbeat { address, details }.to_message();
    if is_disk {
        let endpoint = format!("machine-{machine}:9002").parse().expect("an address");
        Whereabouts::new(endpoint, FolderName::new(b"/d1")).tell(&mut message);
    }
    message
}

/// Messages that no state machine can understand. Some are almost valid.
pub(crate) fn malformed_message(reader: &mut Reader<'_>) -> BusMessage {
    let mut message = BusMessage { body: reader.short_bytes().to_vec(), ..BusMessage::default() };
    if reader.flag() {
        message.body = encode_text(&String::from_utf8_lossy(&message.body));
    }
    message.reply_to = maybe(reader, |_| ReplyTo::new("q".into())).flatten();
    message.correlation_id = maybe(reader, |_| "not one of ours".into());
    let header = reader.one_of(&["lode-held", "lode-negative-answers", "lode-incarnation", "lode-zone"]);
    let value = reader.one_of(&["no", "yes", "", "0000000000000001"]);
    message.headers.insert(header.into(), value.into());
    message
}

pub(crate) fn selection(reader: &mut Reader<'_>) -> Selection {
    let range = maybe(reader, |reader| {
        let (one, other) = (size_bytes(reader), size_bytes(reader));
        let between = ByteRange::between(one, other).unwrap_or(ByteRange::last_bytes(one));
        reader.one_of(&[between, ByteRange::starting_at(one), ByteRange::last_bytes(other)])
    });
    let tag = etag(reader).to_string();
    let header = maybe(reader, |reader| reader.one_of(&["if-match", "if-none-match", "if-range"]));
    let conditions = Conditions::from_headers(header.map(|header| (header, tag.as_str()))).expect("a tag of ours");
    Selection { conditions, range, head_only: reader.flag() }
}

pub(crate) fn transfer_failure(reader: &mut Reader<'_>) -> TransferFailure {
    match reader.below(6) {
        0 => TransferFailure::Unreachable { reason: "refused".into() },
        1 => TransferFailure::BrokenOff { reason: "reset".into() },
        2 => TransferFailure::TimedOut,
        3 => TransferFailure::Full,
        4 => TransferFailure::Distrusted { reason: "its certificate has expired".into() },
        _ => TransferFailure::Refused { status: 500 },
    }
}
