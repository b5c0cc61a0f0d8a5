//! Reads one key: finds the version that may be returned, resolves it if it is in doubt, and reads its bytes.

pub(crate) mod decrypting_reader;
pub(crate) mod find;
pub(crate) mod gather;
pub(crate) mod locate;
pub(crate) mod locate_range;
pub(crate) mod loss;
pub(crate) mod many;
pub(crate) mod moved_version;
pub(crate) mod payload_reader;
pub(crate) mod plan;
pub(crate) mod range_batch;
pub(crate) mod rdma;
pub(crate) mod reconstruct;
pub(crate) mod resolve;
pub(crate) mod restarts;
pub(crate) mod retry;
pub(crate) mod round;
pub(crate) mod route;
pub(crate) mod slices;
pub(crate) mod span;
pub(crate) mod span_workers;
pub(crate) mod stripe_blocks;
pub(crate) mod stripe_reader;
pub(crate) mod version;
pub(crate) mod watch;
