//! The integration tests, in one executable so that what they share is compiled once. The test runner runs each module as a job.

mod errors;
mod every_code;
mod fingerprints;
mod format;
mod kernels;
mod rebuild;
