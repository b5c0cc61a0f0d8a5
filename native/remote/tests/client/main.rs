//! The client against a scripted server.

#![forbid(unsafe_code)]

mod access;
mod listings;
mod reads;
mod support;
mod transport;
mod writes;
