//! A small Kvorum client on async-nats: keys, a watch and a lock.

mod client;
mod error;
mod lock;
mod watch;

pub use client::{Entry, Kvorum};
pub use error::{Error, Result};
pub use lock::Lock;
pub use watch::{Change, Watch};
