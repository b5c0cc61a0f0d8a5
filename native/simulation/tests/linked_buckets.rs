//! Linked buckets on simulated nodes, against a simulated remote.

mod backlog;
mod cached_parts;
mod checkpoints;
mod consent;
mod damage;
mod expiration;
mod key_faults;
mod lost_remote;
mod node_faults;
mod origins;
mod reads;
mod relinking;
mod room;
mod scene;
mod unrecoverable;
mod uploads;
