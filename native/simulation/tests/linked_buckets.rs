//! Linked buckets on simulated nodes, against a simulated remote.

mod backlog;
mod checkpoints;
mod node_faults;
mod reads;
mod scene;
mod unrecoverable;
mod uploads;
