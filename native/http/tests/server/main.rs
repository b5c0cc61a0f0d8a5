//! The S3 port over real sockets on 127.0.0.1, under both I/O engines, with TLS and without. Objects are kept in memory. Where a test needs minutes, it has a
//! simulated world instead.

#![forbid(unsafe_code)]

mod aborts;
mod access;
mod access_log;
mod batches;
mod bucket_logs;
mod bulk_turns;
mod caches;
mod certificate;
mod client;
mod conditions;
mod connections;
mod control;
mod copies;
mod cross_origin;
mod dialects;
mod drain;
mod errors;
mod etags;
mod forms;
mod heads;
mod identities;
mod memory;
mod memory_shares;
mod memory_waits;
mod objects;
mod overwritten_parts;
mod probes;
mod rate_limits;
mod rdma;
mod rdma_declines;
mod rdma_leases;
mod slow;
mod slow_clients;
mod streaming;
mod tls;
mod uploads;
mod versions;
mod websites;
mod world;
