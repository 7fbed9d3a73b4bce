//! Carries the core's bus messages over RabbitMQ.

use lapin::message::Delivery;
use lapin::options::{
    BasicConsumeOptions, BasicPublishOptions, ExchangeDeclareOptions, QueueBindOptions, QueueDeclareOptions,
};
use lapin::types::{AMQPValue, FieldTable, ShortString};
use lapin::{BasicProperties, Channel, Connection, ConnectionProperties, Consumer, ExchangeKind};
use lode_core::cluster::bus::{BusCommand, BusMessage, Headers, ReplyTo};
use smol::channel::Sender;
use smol::stream::StreamExt as _;

use super::node::{Error, Event};

/// Each exchange is named after the servers that listen to it.
const HEARTBEAT_EXCHANGE: &str = "apiServers";
const QUERY_EXCHANGE: &str = "dataServers";
/// AMQP's default exchange delivers a message to the queue that its routing key names.
const DEFAULT_EXCHANGE: &str = "";

pub(crate) struct Bus {
    _connection: Connection,
    channel: Channel,
    /// One queue receives everything: heartbeats, queries, and the answers to our own queries.
    queue: ShortString,
    consumer: Consumer,
}

impl Bus {
    pub(crate) async fn connect(url: &str) -> Result<Self, Error> {
        let connection = Connection::connect(url, ConnectionProperties::default()).await?;
        let channel = connection.create_channel().await?;

        // The broker names this queue, and deletes it when the connection ends.
        let temporary = QueueDeclareOptions { exclusive: true, auto_delete: true, ..QueueDeclareOptions::default() };
        let queue = channel.queue_declare("".into(), temporary, FieldTable::default()).await?.name().clone();
        for exchange in [HEARTBEAT_EXCHANGE, QUERY_EXCHANGE] {
            // All servers must declare the exchanges with the same options, or the broker refuses.
            let durable = ExchangeDeclareOptions { durable: true, ..ExchangeDeclareOptions::default() };
            channel.exchange_declare(exchange.into(), ExchangeKind::Fanout, durable, FieldTable::default()).await?;
            let options = QueueBindOptions::default();
            channel.queue_bind(queue.clone(), exchange.into(), "".into(), options, FieldTable::default()).await?;
        }

        // The protocol tolerates lost messages, so it needs no acknowledgements.
        let no_ack = BasicConsumeOptions { no_ack: true, ..BasicConsumeOptions::default() };
        let consumer = channel.basic_consume(queue.clone(), "".into(), no_ack, FieldTable::default()).await?;
        Ok(Self { _connection: connection, channel, queue, consumer })
    }

    /// Passes each message to the event loop, until the connection fails.
    pub(crate) async fn receive(&self, events: &Sender<Event>) -> Result<(), Error> {
        let mut deliveries = self.consumer.clone();
        while let Some(delivery) = deliveries.try_next().await? {
            let event = match delivery.exchange.as_str() {
                HEARTBEAT_EXCHANGE => Event::Heartbeat(decode(delivery)),
                QUERY_EXCHANGE => Event::Query(decode(delivery)),
                _ => Event::Answer(decode(delivery)),
            };
            events.send(event).await?;
        }
        Err("the broker has closed the queue".into())
    }

    pub(crate) async fn publish(&self, command: BusCommand) -> Result<(), Error> {
        match command {
            BusCommand::Heartbeat(message) => self.send(HEARTBEAT_EXCHANGE, "", &message).await,
            BusCommand::Query { message, .. } => self.send(QUERY_EXCHANGE, "", &message).await,
            BusCommand::Answer { to, message } => self.send(DEFAULT_EXCHANGE, to.as_str(), &message).await,
            // This node opens no queue for a single query, so it has none to close.
            BusCommand::CloseRoute(_) => Ok(()),
        }
    }

    async fn send(&self, exchange: &str, routing_key: &str, message: &BusMessage) -> Result<(), Error> {
        let mut headers = FieldTable::default();
        for (name, value) in message.headers.iter() {
            headers.insert(name.into(), AMQPValue::LongString(value.into()));
        }
        let mut properties = BasicProperties::default().with_headers(headers).with_reply_to(self.queue.clone());
        if let Some(id) = message.correlation_id.as_deref() {
            properties = properties.with_correlation_id(id.into());
        }
        let options = BasicPublishOptions::default();
        let publishing =
            self.channel.basic_publish(exchange.into(), routing_key.into(), options, &message.body, properties);
        let confirmation = publishing.await?;
        confirmation.await?;
        Ok(())
    }
}

fn decode(delivery: Delivery) -> BusMessage {
    let properties = &delivery.properties;
    let mut headers = Headers::default();
    for (name, value) in properties.headers().iter().flatten() {
        // Lode sends all headers as strings.
        if let AMQPValue::LongString(text) = value {
            headers.insert(name.to_string(), text.to_string());
        }
    }
    BusMessage {
        reply_to: properties.reply_to().as_ref().and_then(|queue| ReplyTo::new(queue.to_string())),
        correlation_id: properties.correlation_id().as_ref().map(|id| id.as_str().into()),
        headers,
        body: delivery.data,
    }
}
