//! The load generator behind `openlake bench`, for any S3 server, and a benchmark of a single drive.
//!
//! It runs on several threads, with keep-alive connections and a SigV4 signature for each request. With `verify`, it also tests: every body
//! follows from its key, version and seed, and is compared byte by byte when it is read.
//!
//! ```text
//! run                a complete run against one server
//!   worker             the loop of one connection, verified by `plan` and `content`
//! load/              one node's share of a cluster benchmark
//!     client             signed requests over a `connection`
//!     report             rates and latencies, from a `histogram`
//! drive/             the benchmark of a drive, without a network
//! responder          a server that stores nothing
//! ```

#![forbid(unsafe_code)]

mod client;
mod connection;
mod content;
mod drive;
mod histogram;
mod load;
mod options;
mod plan;
mod report;
mod responder;
mod run;
mod worker;

pub use drive::phase::{DriveBenchOptions, DrivePhase};
pub use drive::{DriveReport, run_drive};
pub use load::meter::Meter;
pub use load::options::{Load, Work};
pub use load::run_load;
pub use openlake_client::{CaBundle, Credentials, Transport};
pub use options::{BenchOptions, Checkpoint, Endpoint, OperationMix, Payload, Ranges, Rdma};
pub use report::{OperationReport, Report};
pub use responder::respond;
pub use run::checkpoint::run_checkpoint;
pub use run::ranges::run_ranges;
pub use run::run;
pub use run::threads::Progress;
