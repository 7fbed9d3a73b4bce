//! The RabbitMQ bus of `lode-smol` on a real broker: what it delivers, that it leaves nothing behind, and how it
//! handles every way in which a broker can fail.

pub(crate) mod carrying;
pub(crate) mod losing;
mod raw;
pub(crate) mod server;
