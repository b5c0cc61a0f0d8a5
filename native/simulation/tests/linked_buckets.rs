//! Linked buckets on simulated nodes, against a simulated remote.

mod backlog;
mod checkpoints;
mod reads;
mod scene;
mod uploads;
