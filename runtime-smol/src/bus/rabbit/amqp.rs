//! Common parts of a session: converts messages to and from AMQP; declares, binds, consumes and publishes; defines the
//! errors.

use std::sync::Arc;
use std::time::Duration;

use futures::StreamExt as _;
use lapin::message::Delivery;
use lapin::options::{BasicConsumeOptions, BasicPublishOptions, QueueBindOptions, QueueDeclareOptions};
use lapin::types::{AMQPValue, FieldTable, LongString, ShortString};
use lapin::{BasicProperties, Channel, Consumer};
use lode_core::cluster::bus::{BusEvent, BusMessage, Headers, ReplyTo};

use crate::bus::link::{DropReason, LinkEnd};
use crate::bus::{HEARTBEAT_EXCHANGE, MAX_BODY_BYTES, QUERY_EXCHANGE, Role};

/// AMQP's delivery mode for messages that the broker does not write to disk.
const NON_PERSISTENT: u8 = 1;

/// With this reply queue, RabbitMQ delivers the answer directly to the requesting channel. Only a channel that consumes
/// such answers may send it.
const DIRECT_REPLY_TO: &str = "amq.rabbitmq.reply-to";

/// AMQP's codes `ACCESS_REFUSED` and `NOT_ALLOWED`.
const REFUSALS: [u16; 2] = [403, 530];

/// After this many messages in a row, the receiver yields to the other parts of the session.
const TURN: usize = 64;

/// Why a session ended or could not be opened.
#[derive(Debug, thiserror::Error)]
pub(super) enum SessionError {
    /// An error from lapin or the broker.
    #[error(transparent)]
    Amqp(lapin::Error),
    /// The broker does not accept the user, or the user lacks a right.
    #[error("{}, because the broker says: {}", remedy_for(.0), .0)]
    Refused(String),
    /// The server at this address does not speak AMQP, or the broker requires TLS.
    #[error("the server there does not speak AMQP 0-9-1: check the port, and whether the URL must begin with amqps://")]
    NotAmqp,
    /// There was no AMQP connection in time, although TCP may have connected.
    #[error("no AMQP connection within {} s", limit.as_secs())]
    NoHandshake { limit: Duration },
    /// The broker does not answer a request.
    #[error("the broker does not answer")]
    NoAnswer,
    /// The broker accepts no messages, because it is short of memory or disk space.
    #[error(
        "the broker accepts no messages ({reason}): give it more memory or disk space; until then servers communicate \
         over HTTP"
    )]
    Blocked { reason: String },
    /// The broker has cancelled one of our consumers.
    #[error("the broker has cancelled a consumer")]
    ConsumerEnded,
}

impl From<lapin::Error> for SessionError {
    fn from(error: lapin::Error) -> Self {
        if let lapin::ErrorKind::ProtocolError(said) = error.kind()
            && REFUSALS.contains(&said.get_id())
        {
            return Self::Refused(said.get_message().to_string());
        }
        Self::Amqp(error)
    }
}

fn remedy_for(refusal: &str) -> &'static str {
    if refusal.contains("Login was refused") {
        "correct the user and the password"
    } else if refusal.contains("amq.default") {
        "give the user permission to write to the exchange amq.default (rabbitmqctl set_permissions)"
    } else {
        "check the vhost, and the user's permissions (rabbitmqctl set_permissions)"
    }
}

/// Declares a queue that the broker names. The broker deletes it when this connection ends, so nothing is ever left
/// behind.
pub(super) async fn declare_queue(channel: &Channel, arguments: FieldTable) -> Result<ShortString, lapin::Error> {
    let options =
        QueueDeclareOptions { exclusive: true, auto_delete: true, durable: false, passive: false, nowait: false };
    Ok(channel.queue_declare("".into(), options, arguments).await?.name().clone())
}

/// The exchange that this role listens to.
pub(super) const fn exchange_of(role: Role) -> &'static str {
    match role {
        Role::Api => HEARTBEAT_EXCHANGE,
        Role::Data => QUERY_EXCHANGE,
    }
}

/// Binds a queue to the exchange for this role.
pub(super) async fn bind(channel: &Channel, queue: &ShortString, role: Role) -> Result<(), lapin::Error> {
    let options = QueueBindOptions { nowait: false };
    channel.queue_bind(queue.clone(), exchange_of(role).into(), "".into(), options, FieldTable::default()).await
}

pub(super) async fn consume(channel: &Channel, queue: ShortString) -> Result<Consumer, lapin::Error> {
    let options = BasicConsumeOptions { no_ack: true, ..BasicConsumeOptions::default() };
    channel.basic_consume(queue, "".into(), options, FieldTable::default()).await
}

/// Delivers everything that `consumer` receives, until it ends. Returns the reason.
pub(super) async fn receive(
    mut consumer: Consumer,
    event: impl Fn(Arc<BusMessage>) -> BusEvent,
    end: &LinkEnd,
) -> SessionError {
    let mut in_a_row = 0;
    while let Some(delivery) = consumer.next().await {
        match delivery.map(message_of) {
            Ok(Some(message)) => end.events.deliver(event(message.into())),
            Ok(None) => end.drops.count(DropReason::TooLargeToTake),
            Err(error) => return error.into(),
        }
        in_a_row += 1;
        if in_a_row == TURN {
            in_a_row = 0;
            smol::future::yield_now().await;
        }
    }
    SessionError::ConsumerEnded
}

/// Publishes one message and waits until it is written to the socket, or confirmed if the channel has confirms.
pub(super) async fn publish(
    channel: &Channel,
    exchange: &str,
    routing_key: &str,
    message: &BusMessage,
    reply_to: Option<&str>,
) -> Result<(), lapin::Error> {
    let (Some(exchange), Some(routing_key)) = (short(exchange), short(routing_key)) else { return Ok(()) };
    let properties = properties_of(message, reply_to);
    let options = BasicPublishOptions { mandatory: false, immediate: false };
    let written = channel.basic_publish(exchange, routing_key, options, &message.body, properties).await?;
    // Without publisher confirms, this completes immediately. If it were dropped without waiting, lapin would keep
    // it forever.
    written.await?;
    Ok(())
}

/// The AMQP properties of a message, which must be within the limits of `limits::can_be_sent`. `reply_to` overrides the
/// message's own reply queue.
fn properties_of(message: &BusMessage, reply_to: Option<&str>) -> BasicProperties {
    let mut properties = BasicProperties::default().with_delivery_mode(NON_PERSISTENT);
    let own = message.reply_to.as_ref().map(ReplyTo::as_str).filter(|name| *name != DIRECT_REPLY_TO);
    if let Some(name) = reply_to.or(own).and_then(short) {
        properties = properties.with_reply_to(name);
    }
    if let Some(id) = message.correlation_id.as_deref().and_then(short) {
        properties = properties.with_correlation_id(id);
    }
    if !message.headers.is_empty() {
        properties = properties.with_headers(table_of(&message.headers));
    }
    properties
}

/// Converts a delivery, or returns `None` if the body is longer than [`MAX_BODY_BYTES`].
fn message_of(delivery: Delivery) -> Option<BusMessage> {
    if delivery.data.len() > MAX_BODY_BYTES {
        return None;
    }
    let properties = &delivery.properties;
    Some(BusMessage {
        reply_to: properties.reply_to().as_ref().and_then(|name| ReplyTo::new(name.to_string())),
        correlation_id: properties.correlation_id().as_ref().map(|id| id.as_str().into()),
        headers: properties.headers().as_ref().map(texts_of).unwrap_or_default(),
        body: delivery.data,
    })
}

/// Converts a text to an AMQP short string, if it is short enough. lapin's own conversion panics on longer texts.
fn short(text: &str) -> Option<ShortString> {
    ShortString::try_new(text).ok()
}

fn table_of(headers: &Headers) -> FieldTable {
    let mut table = FieldTable::default();
    for (name, value) in headers.iter() {
        if let Some(name) = short(name) {
            table.insert(name, AMQPValue::LongString(LongString::from(value)));
        }
    }
    table
}

fn texts_of(table: &FieldTable) -> Headers {
    table.into_iter().filter_map(|(name, value)| Some((name.to_string(), text_of(value)?))).collect()
}

/// Converts strings and integers. The core does not use other types.
fn text_of(value: &AMQPValue) -> Option<String> {
    match value {
        AMQPValue::ShortString(text) => Some(text.to_string()),
        AMQPValue::LongString(bytes) => str::from_utf8(bytes.as_bytes()).ok().map(str::to_owned),
        AMQPValue::ShortShortInt(number) => Some(number.to_string()),
        AMQPValue::ShortShortUInt(number) => Some(number.to_string()),
        AMQPValue::ShortInt(number) => Some(number.to_string()),
        AMQPValue::ShortUInt(number) => Some(number.to_string()),
        AMQPValue::LongInt(number) => Some(number.to_string()),
        AMQPValue::LongUInt(number) => Some(number.to_string()),
        AMQPValue::LongLongInt(number) => Some(number.to_string()),
        AMQPValue::Timestamp(number) => Some(number.to_string()),
        AMQPValue::Boolean(_)
        | AMQPValue::Float(_)
        | AMQPValue::Double(_)
        | AMQPValue::DecimalValue(_)
        | AMQPValue::FieldArray(_)
        | AMQPValue::FieldTable(_)
        | AMQPValue::ByteArray(_)
        | AMQPValue::Void => None,
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn delivery(properties: BasicProperties, body: Vec<u8>) -> Delivery {
        let mut delivery = Delivery::mock(1, "".into(), "".into(), false, body);
        delivery.properties = properties;
        delivery
    }

    #[test]
    fn a_message_arrives_as_it_was_sent() {
        let message = BusMessage {
            reply_to: ReplyTo::new("amq.gen-1".into()),
            correlation_id: Some("0000000000000001-0000000000000002".into()),
            headers: [("x-free".into(), "123".into()), ("x-unit".into(), "é".into())].into(),
            body: b"\"127.0.0.1:1\"".to_vec(),
        };
        let properties = properties_of(&message, None);
        assert_eq!(properties.delivery_mode(), &Some(1));
        assert_eq!(message_of(delivery(properties, message.body.clone())), Some(message));
    }

    #[test]
    fn the_reply_queue_of_the_session_takes_the_place_of_the_messages_own() {
        let message = BusMessage { reply_to: ReplyTo::new("own".into()), ..BusMessage::default() };
        assert_eq!(properties_of(&message, Some("ours")).reply_to(), &Some("ours".into()));
        let message = BusMessage { reply_to: ReplyTo::new(DIRECT_REPLY_TO.into()), ..BusMessage::default() };
        assert_eq!(properties_of(&message, None).reply_to(), &None);
    }

    #[test]
    fn only_strings_and_whole_numbers_come_through_as_headers() {
        let mut table = FieldTable::default();
        table.insert("long".into(), AMQPValue::LongString("text".into()));
        table.insert("number".into(), AMQPValue::LongLongInt(-7));
        table.insert("time".into(), AMQPValue::Timestamp(7));
        table.insert("bytes".into(), AMQPValue::LongString(vec![0xff, 0xfe].into()));
        table.insert("flag".into(), AMQPValue::Boolean(true));
        table.insert("nothing".into(), AMQPValue::Void);
        table.insert("table".into(), AMQPValue::FieldTable(FieldTable::default()));
        let message = message_of(delivery(BasicProperties::default().with_headers(table), Vec::new())).unwrap();
        let expected = [("long", "text"), ("number", "-7"), ("time", "7")];
        assert_eq!(message.headers, expected.map(|(name, value)| (name.to_owned(), value.to_owned())).into());
    }

    #[test]
    fn an_oversize_body_and_an_empty_reply_queue_are_not_taken() {
        let properties = || BasicProperties::default().with_reply_to("".into());
        assert!(message_of(delivery(properties(), vec![0; MAX_BODY_BYTES + 1])).is_none());
        let taken = message_of(delivery(properties(), vec![0; MAX_BODY_BYTES])).unwrap();
        assert_eq!(taken.reply_to, None);
    }
}
