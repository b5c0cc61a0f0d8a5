//! Linked buckets (linked-buckets.md). Each file depends only on those in the rows below it:
//!
//! ```text
//! links                                                  starts a core's part; the administrator's API
//! linked_store   operations   leader   worker   report   clients' requests; steps; background work; jobs of any node; the status
//! admission   read   round   audit   warm   unlink
//! failed   fetched_parts
//! send   room   verify   import   fetch   flush
//! plan   upload   evict   refresh   conflict   pairs   change
//! look   read_back   receipt   checksum   faults
//! records   findings   context                           changes of a key's record and of the health record; what a core knows
//! lease  node  job  state  health  link_status  settings  step  tally  difference
//! holds  stamp  strikes  stuck  window  failure  stored  wire
//! ```

mod admission;
mod audit;
mod backup_check;
mod change;
mod checksum;
mod conflict;
mod context;
pub(crate) mod difference;
mod evict;
mod failed;
mod failure;
mod faults;
mod fetch;
mod fetched_parts;
mod findings;
mod flush;
mod health;
mod holds;
mod import;
mod job;
mod late_upload;
mod leader;
mod lease;
pub(crate) mod link_status;
pub(crate) mod linked_store;
pub(crate) mod links;
mod look;
pub(crate) mod node;
mod operations;
mod pairs;
mod part_sizes;
mod plan;
mod position;
mod range_checksum;
mod read;
mod read_back;
mod receipt;
mod records;
mod refresh;
pub(crate) mod report;
mod room;
mod round;
mod send;
pub(crate) mod settings;
mod stamp;
mod state;
pub(crate) mod step;
mod stored;
mod strikes;
mod stuck;
mod tally;
mod unlink;
mod upload;
mod verify;
mod warm;
mod window;
mod wire;
mod worker;
