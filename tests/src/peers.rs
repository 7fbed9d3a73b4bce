//! The programs that Lode talks to. This floor uses `base`.

pub mod broker;
pub mod curl;
pub mod postgres;
pub mod proxy;
pub mod python;
