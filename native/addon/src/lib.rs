//! The Node-API interface of the data plane. It converts and calls, and has no logic. `npm run generate` turns the `#[napi]` items of this
//! crate into `node/engine/addon.generated.ts`.
//!
//! JavaScript starts a [`engine::NativeEngine`]. Calls carry an ID and return immediately. Their results arrive in batches: the engine calls
//! `wake`, and JavaScript calls `take`. Control requests and notices arrive the same way. Errors are strings; no panic reaches JavaScript.
//!
//! ```text
//! engine/                      the class that JavaScript calls
//!   start, places, convert       starts the node; converts arguments and results
//!   versions, primitives         the store operations behind the calls
//!     message, queue               what travels to JavaScript
//!     config/                      turns the configuration into a node's plan
//!       status/, usage, list_page    results in the form that JavaScript reads
//! tools/                       exports that need no running node
//! ```

// In a test build the export macros do nothing, so everything that only JavaScript calls would count as unused.
#![cfg_attr(test, allow(dead_code))]

mod access;
mod admin_request;
mod allocator;
mod cache;
mod certificates;
mod config;
mod convert;
mod engine;
mod hex;
mod link_status;
mod list_page;
mod master_keys;
mod message;
mod places;
mod primitives;
mod queue;
mod start;
mod status;
mod tools;
mod usage;
mod version_page;
mod versions;
