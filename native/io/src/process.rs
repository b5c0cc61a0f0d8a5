//! Resources of the process: CPUs, threads, limits, resident memory.

pub mod affinity;
pub(crate) mod calls;
pub(crate) mod cpu;
pub(crate) mod limits;
pub(crate) mod line_output;
pub(crate) mod link_speed;
pub mod numa;
pub mod residency;
pub(crate) mod route;
pub(crate) mod skip;
pub mod topology;
pub(crate) mod workers;
