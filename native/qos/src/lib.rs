//! Quality of service: how users share a node, and how rate limits are kept (fair-shares.md). It does no I/O, and is told the time.
//!
//! ```text
//! limiter         the rate limit of a user or a bucket on this node
//!   token_bucket    one limit of requests or bytes
//! ledger          one core's memory for bodies
//! gate            lets users wait in front of a congested drive or control plane
//!   depth           how many calls that gets at once
//!   semaphore       a capacity that users wait for
//!     fair_queue      the order of all waiting
//! user            whose work it is, and whether several users are active
//! ```

#![forbid(unsafe_code)]

mod depth;
mod fair_queue;
mod gate;
mod ledger;
mod limiter;
mod semaphore;
mod token_bucket;
mod user;

pub use depth::GatePolicy;
pub use fair_queue::FairQueue;
pub use gate::{Gate, Passage};
pub use ledger::{Direction, Entry, Ledger, Progress, STARVING_AFTER};
pub use limiter::{Limiter, RateLimit, Reservation, Unit};
pub use semaphore::{FairSemaphore, Permit};
pub use token_bucket::{Demand, Share};
pub use user::User;
