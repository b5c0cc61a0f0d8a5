//! The integration tests, in one executable so that what they share is compiled once. The test runner runs each module as a job.

mod instructions;
mod kernels;
mod known_values;
