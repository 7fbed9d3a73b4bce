//! Limits on the size of messages and on the number of private reply routes per link.

use std::time::Duration;

use lode_core::cluster::bus::BusMessage;

/// The largest body in bytes, for sent and received messages. Messages with larger bodies are dropped and counted.
pub const MAX_BODY_BYTES: usize = 64 * 1024;

/// The largest total size of the names and values of a sent message's headers, in bytes. Larger messages are dropped
/// and counted. AMQP puts all properties of a message in one frame, and a frame that is too large terminates the whole
/// connection.
pub const MAX_HEADERS_BYTES: usize = 16 * 1024;

/// How many private reply routes a link can have at a time. Further queries are dropped and counted.
pub const MAX_PRIVATE_ROUTES: usize = 1024;

/// The largest frame, in bytes. This is enough for the properties of a message with [`MAX_HEADERS_BYTES`] in some
/// thousand headers.
pub(super) const FRAME_BYTES: u32 = 24 * 1024;

/// What a header takes in the frame besides its name and value: their lengths, and the type of the value.
const BYTES_BESIDE_A_HEADER: usize = 6;

/// What the frame contains besides the headers: two short strings, and some fields of fixed length.
const BYTES_BESIDE_THE_HEADERS: usize = 2 * (1 + MAX_SHORT_STRING_BYTES) + 64;

/// How long after its query a private reply route is kept if the command that closes it was lost.
pub(super) const PRIVATE_ROUTE_LIFE: Duration = Duration::from_secs(30);

/// The longest short string in AMQP, in bytes.
const MAX_SHORT_STRING_BYTES: usize = 255;

/// Whether a message is within all limits for sending.
pub(super) fn can_be_sent(message: &BusMessage) -> bool {
    let names_fit = message.headers.keys().all(|name| name.len() <= MAX_SHORT_STRING_BYTES);
    let headers_bytes: usize = message.headers.iter().map(|(name, value)| name.len() + value.len()).sum();
    let correlation_id_fits = message.correlation_id.as_ref().is_none_or(|id| id.len() <= MAX_SHORT_STRING_BYTES);
    let frame_bytes = headers_bytes + message.headers.iter().count() * BYTES_BESIDE_A_HEADER + BYTES_BESIDE_THE_HEADERS;
    let headers_fit =
        headers_bytes <= MAX_HEADERS_BYTES && u32::try_from(frame_bytes).is_ok_and(|it| it <= FRAME_BYTES);
    message.body.len() <= MAX_BODY_BYTES && names_fit && headers_fit && correlation_id_fits
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn each_limit_is_met_exactly() {
        let body = |bytes: usize| BusMessage { body: vec![b'x'; bytes], ..BusMessage::default() };
        assert!(can_be_sent(&body(MAX_BODY_BYTES)));
        assert!(!can_be_sent(&body(MAX_BODY_BYTES + 1)));

        let id = |bytes: usize| BusMessage { correlation_id: Some("x".repeat(bytes).into()), ..BusMessage::default() };
        assert!(can_be_sent(&id(255)));
        assert!(!can_be_sent(&id(256)));

        let header = |name: usize, value: usize| BusMessage {
            headers: [("n".repeat(name), "v".repeat(value))].into(),
            ..BusMessage::default()
        };
        assert!(can_be_sent(&header(255, MAX_HEADERS_BYTES - 255)));
        assert!(!can_be_sent(&header(255, MAX_HEADERS_BYTES - 254)));
        assert!(!can_be_sent(&header(256, 1)));

        // Each header takes a few bytes in the frame besides its name and its value.
        let many = |count: usize| BusMessage {
            headers: (0..count).map(|number| (format!("{number:04}"), "v".to_owned())).collect(),
            ..BusMessage::default()
        };
        assert!(can_be_sent(&many(2000)));
        assert!(!can_be_sent(&many(2500)));
    }
}
