//! The S3 port of a node: HTTP/1.1, signatures, and the operations that move object bytes. All other operations are passed up to the
//! control plane.
//!
//! ```text
//! server/       accepts connections, and reads, dispatches and counts requests
//! rdma/         GET and PUT with the body in the client's memory, on top of the operations
//! direct/       shards that clients with a grant read and write at their holder
//!   operations/   one file each; forward.rs calls the control plane
//!     access/       authorization
//!     request/      what the request asks for: route, conditions, range, headers to store
//!       body/         its body: decoded, hashed, compared with the hashes that the client sent
//!         auth/         its signature
//!         transport/    bytes from and to the socket, with timeouts
//!           message/      HTTP's own text: heads, URIs, headers, chunks, replies
//! ```
//!
//! `state` is shared by the connections of a core, `metrics` and `logs` record requests, `load` counts and limits them by user and bucket, and `errors` lists the S3 errors of the data
//! plane. `objects`, `control`, `tables` and `tls` are the crate's inputs: the object layer, the control plane, its settings and a
//! certificate. Error bodies come from a template in the tables.

#![forbid(unsafe_code)]

mod access;
mod auth;
mod body;
mod control;
mod direct;
mod errors;
mod load;
mod logs;
mod message;
mod metrics;
mod objects;
mod operations;
mod rdma;
mod request;
mod server;
mod state;
mod tables;
mod tls;
mod transport;

pub use body::offload::DigestCores;
pub use control::terms::{AccessTerms, Evaluation, Permission};
pub use control::{Control, ControlReply, ControlRequest, KeyUse, NoReply};
pub use errors::{describe, error_codes, unknown_outcome};
pub use load::ledger::{LoadLedger, RateDemand, RateShare, SubjectId};
pub use load::subject::SubjectKind;
pub use load::tally::Load;
pub use logs::collector::LogCollector;
pub use metrics::aborts::{AbortCause, AbortCounters, AbortedResponse};
pub use metrics::counters::ServerCounters;
pub use metrics::direct::DirectCounters;
pub use metrics::latency::{LATENCY_BOUNDS_US, Latency};
pub use metrics::paths::PathCounters;
pub use metrics::rdma::RdmaCounters;
pub use metrics::slow::{SlowRequest, Times};
pub use objects::{ObjectReader, Objects};
pub use openlake_policy::Decision;
pub use request::attributes::read_attributes;
pub use request::encryption::read_encryption;
pub use request::object_lock::read_lock;
pub use request::version_id::read_version;
pub use server::{Server, ServerOptions};
pub use state::transfer_cores::TransferCores;
pub use tables::{AccessLog, ErrorText, HeaderRule, Identity, Limits, Tables};
pub use tls::{ClientTls, TlsOptions};
