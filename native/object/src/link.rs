//! Linked buckets (linked-buckets.md). Each file depends only on those in the rows below it:
//!
//! ```text
//! links                                   starts a core's part; the public API
//! leader   requests   worker   status     a link's background work; clients' requests; jobs of any node; reports
//! round    warm   unlink   flush   read
//! send   import   evict   fetch
//! plan   upload   refresh   change
//! records   context                       changes of a key's record; what a core knows, and its way to other nodes
//! lease  node  job  state  settings  step  window  failure  signal  wire
//! ```

#[macro_use]
mod wire;

mod change;
mod context;
mod evict;
mod failure;
mod fetch;
mod flush;
mod import;
mod job;
mod leader;
mod lease;
pub(crate) mod links;
pub(crate) mod node;
mod plan;
mod read;
mod records;
mod refresh;
mod requests;
mod round;
mod send;
pub(crate) mod settings;
mod signal;
pub(crate) mod state;
pub(crate) mod status;
pub(crate) mod step;
mod stuck;
mod unlink;
mod upload;
mod warm;
mod window;
mod worker;
