//! Locate queries, which ask who holds an object, and the answers to them.
//!
//! An API server sends a [`LocateQuery`]. A data server parses it as a [`ReceivedQuery`], because it may come from a
//! seed API server, and answers with [`ReceivedQuery::answer`]. The API server parses the reply as a [`LocateAnswer`].

use alloc::string::ToString as _;
use alloc::sync::Arc;

use super::error::{MAX_CORRELATION_ID_BYTES, WireError};
use super::header;
use super::text::{encode_text, read_text};
use crate::base::address::ServerAddress;
use crate::base::checksum::Checksum;
use crate::base::id::{Incarnation, OperationId};
use crate::base::name::ObjectName;
use crate::cluster::bus::{BusCommand, BusMessage, ReplyTo};

/// A query as we send it. It has an id, which its answers repeat, and says that we understand negative answers.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct LocateQuery {
    pub id: OperationId,
    /// The object to locate.
    pub name: ObjectName,
}

impl LocateQuery {
    /// The query as a bus message. The driver must fill in `reply_to`.
    #[must_use]
    pub fn to_message(&self) -> BusMessage {
        let mut message = BusMessage {
            correlation_id: Some(self.id.to_text()),
            body: encode_text(self.name.as_str()),
            ..BusMessage::default()
        };
        header::set_yes_or_no(&mut message, header::NEGATIVE_ANSWERS, true);
        message
    }
}

/// The `correlation_id` of a query, to be sent back unchanged. Only the sender of the query knows its meaning.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Echo(Arc<str>);

impl Echo {
    /// The maximum length that AMQP 0-9-1 allows, in bytes.
    pub const MAX_BYTES: usize = MAX_CORRELATION_ID_BYTES;

    /// The `correlation_id`, unchanged.
    #[must_use]
    pub fn as_str(&self) -> &str {
        &self.0
    }

    fn parse(message: &BusMessage) -> Result<Option<Self>, WireError> {
        match &message.correlation_id {
            Some(id) if id.len() > Self::MAX_BYTES => Err(WireError::LongCorrelationId),
            id => Ok(id.clone().map(Self)),
        }
    }
}

/// A query as a data server receives it, from our API servers or from the seed's.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct ReceivedQuery {
    /// Where to send the answer.
    pub reply_to: ReplyTo,
    /// The `correlation_id` that the answer must repeat; `None` if the query came from a seed API server.
    pub echo: Option<Echo>,
    /// The object to locate.
    pub name: ObjectName,
    /// Whether the sender wants a negative answer. A seed API server would take one for an address.
    pub understands_negative: bool,
}

impl ReceivedQuery {
    /// Parses a query.
    ///
    /// # Errors
    /// If the body is not an escaped name, the query has no `reply_to`, or one of our headers is malformed.
    pub fn parse(message: &BusMessage) -> Result<Self, WireError> {
        let name = ObjectName::from_message(&read_text(&message.body)?)?;
        let understands_negative = header::yes_or_no(message, header::NEGATIVE_ANSWERS)?.unwrap_or(false);
        let reply_to = message.reply_to.clone().ok_or(WireError::NoReplyTo)?;
        Ok(Self { reply_to, echo: Echo::parse(message)?, name, understands_negative })
    }

    /// The answer of a data server. `None` if the server does not hold the object and the sender does not understand
    /// negative answers. Silence is then the answer.
    #[must_use]
    pub fn answer(self, answerer: &Answerer, held: &Held) -> Option<BusCommand> {
        let mut message = match held {
            Held::Yes { size_bytes, checksum } => answerer.yes(*size_bytes, *checksum),
            Held::No if self.understands_negative => answerer.no.clone(),
            Held::No => return None,
        };
        message.correlation_id = self.echo.map(|Echo(id)| id);
        Some(BusCommand::Answer { to: self.reply_to, message })
    }
}

/// Builds the answers of one run of a data server. The parts that all answers share are built only once. A data server
/// is asked about every object that anyone looks for, and mostly answers no.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Answerer {
    yes: BusMessage,
    no: BusMessage,
}

impl Answerer {
    /// Builds answers for the data server `address` in its run `incarnation`.
    #[must_use]
    pub fn new(address: &ServerAddress, incarnation: Incarnation) -> Self {
        let mut yes = BusMessage { body: encode_text(address.as_str()), ..BusMessage::default() };
        header::set(&mut yes, header::INCARNATION, incarnation.to_text());
        header::set_yes_or_no(&mut yes, header::HELD, true);
        let mut no = BusMessage { body: encode_text(""), ..BusMessage::default() };
        header::set(&mut no, header::INCARNATION, incarnation.to_text());
        header::set_yes_or_no(&mut no, header::HELD, false);
        header::set(&mut no, header::ADDRESS, address.as_str().to_string());
        Self { yes, no }
    }

    fn yes(&self, size_bytes: Option<u64>, checksum: Option<Checksum>) -> BusMessage {
        let mut message = self.yes.clone();
        if let Some(size_bytes) = size_bytes {
            header::set(&mut message, header::SIZE_BYTES, size_bytes.to_string());
        }
        if let Some(checksum) = checksum {
            header::set(&mut message, header::CHECKSUM, checksum.to_string());
        }
        message
    }
}

/// Whether a data server holds an object.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Held {
    /// The server holds the object.
    Yes {
        /// The size of the object, if the sender included it.
        size_bytes: Option<u64>,
        /// The checksum of the object, if the sender included it.
        checksum: Option<Checksum>,
    },
    /// The server does not hold the object.
    No,
}

/// An answer as the API server receives it.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct LocateAnswer {
    /// The query that this answers. `None` if the answer does not say, as with the seed's data servers. Then only the
    /// queue on which it arrived identifies the query.
    pub query: Option<OperationId>,
    /// The data server that answered.
    pub address: ServerAddress,
    /// The run of that server; `None` for a seed data server.
    pub incarnation: Option<Incarnation>,
    /// Whether it holds the object.
    pub held: Held,
}

impl LocateAnswer {
    /// Parses an answer.
    ///
    /// # Errors
    /// If the address is missing, one of our headers is malformed, or the `correlation_id` is not one of ours.
    pub fn parse(message: &BusMessage) -> Result<Self, WireError> {
        Self::parse_rest(Self::query_of(message)?, message)
    }

    /// The query that an answer belongs to. This is enough to drop the answer unparsed when the query has already
    /// ended.
    pub(crate) fn query_of(message: &BusMessage) -> Result<Option<OperationId>, WireError> {
        let id = message.correlation_id.as_ref();
        id.map(|id| id.parse().map_err(|_| WireError::ForeignCorrelationId)).transpose()
    }

    /// Parses the rest of the answer.
    pub(crate) fn parse_rest(query: Option<OperationId>, message: &BusMessage) -> Result<Self, WireError> {
        let incarnation = header::parsed(message, header::INCARNATION, "16 hexadecimal digits")?;
        let body = read_text(&message.body)?;
        let (address, held) = if header::yes_or_no(message, header::HELD)?.unwrap_or(true) {
            let size_bytes = header::number(message, header::SIZE_BYTES)?;
            let checksum = header::parsed(message, header::CHECKSUM, "64 lower-case hexadecimal digits")?;
            (body.parse()?, Held::Yes { size_bytes, checksum })
        } else if body.is_empty() {
            let address = header::text(message, header::ADDRESS);
            (header::required(address, header::ADDRESS)?.parse()?, Held::No)
        } else {
            return Err(WireError::Contradiction);
        };
        Ok(Self { query, address, incarnation, held })
    }
}

#[cfg(test)]
mod tests;
