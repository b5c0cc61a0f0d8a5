//! The S3 client behind the Python package. `native/codec` signs its requests and parses the responses.
//!
//! Every operation blocks, and borrows the caller's memory only until it returns. A single request runs on the calling thread, and parallel
//! requests run on threads that end with the operation: docs/internals/decisions/0057-client-library.md.
//!
//! ```text
//! client                         the public operations
//!   digests                      the MD5 of many files, for a comparison with their ETags
//!   custom                       requests that the caller composes
//!   read, write, many, list      split an operation into requests
//!     gather                     collects short ranges in batches
//!     download, upload           move the bytes of one range or part: the place where a transport is chosen
//!       direct                   reads and writes shards at their holders
//!         stagger                keeps its reads out of step
//!       discovery, batch, rdma   OpenLake's other extensions to S3
//!       cause                    finds the error that a failed HEAD stands for
//!         session                signs a request, selects a node, and retries
//!           rate_limit           tells a paced body from a node that hangs
//!           nodes, holders       health and idle connections of nodes, and of drives
//!             own_link           whether the client's link is what delays the holders
//!           exchange             a request, and the interim responses to it
//!           response, body       HTTP framing
//!           cluster              whether a server belongs to the endpoint's cluster
//!           transports           the rails of `native/arena`, opened on first use
//!             trust              the networks in which `auto` uses RDMA with an HTTPS endpoint
//!             connection         TCP and TLS
//!               descriptors      the limits of connections for a client and for its process
//! ```

#![forbid(unsafe_code)]

mod batch;
mod body;
mod call;
mod cause;
mod client;
mod cluster;
mod config;
mod connection;
mod custom;
mod descriptors;
mod digests;
mod direct;
mod discovery;
mod download;
mod error;
mod exchange;
mod gather;
mod holders;
mod list;
mod many;
mod nodes;
mod object;
mod own_link;
mod pieces;
mod pool;
mod rate_limit;
mod rdma;
mod read;
mod request;
mod response;
mod session;
mod stagger;
mod stats;
mod transports;
mod trust;
mod upload;
mod write;
mod xml;

pub use call::{Call, Throttling};
pub use client::Client;
pub use cluster::{Cluster, ClusterIdentity};
pub use config::{Config, Credentials, Endpoint, Transport};
pub use custom::{Custom, Reply};
pub use digests::md5_of_each;
pub use download::Sink;
pub use error::{Error, Kind, Result};
pub use gather::ObjectRanges;
pub use list::{Listing, Page};
pub use object::{Allocator, Described, ObjectInfo, Pairs};
pub use openlake_arena::engine::copy;
pub use openlake_arena::{
    ArenaError, Buffer, BufferMut, DeviceMemory, DeviceSpan, Fence, Gpu, HostMemory, RailStats, RelaxedCapture, is_accessible,
};
pub use openlake_checksum::{combine as combine_crc64, crc64};
pub use openlake_tls::CaBundle;
pub use stats::{Fallbacks, NodeStats, Stats};
pub use write::{Existing, NewObject};
