//! Sends and receives frames over one connection, with or without TLS.

pub mod incoming;
pub mod outgoing;
pub mod stream;
