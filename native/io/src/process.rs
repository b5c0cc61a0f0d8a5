//! Resources of the process: CPUs, threads, limits.

pub(crate) mod calls;
pub(crate) mod cpu;
pub(crate) mod limits;
pub(crate) mod line_output;
pub(crate) mod skip;
pub(crate) mod workers;
