//! The client against a scripted server.

#![forbid(unsafe_code)]

mod access;
mod accounts;
mod attributes;
mod listings;
mod names;
mod reads;
mod support;
mod transport;
mod writes;
