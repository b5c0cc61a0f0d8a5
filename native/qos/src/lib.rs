//! Quality of service: how users share a node, and how rate limits are kept (fair-shares.md). It does no I/O, and is told the time.
//!
//! ```text
//! limiter         the rate limit of a user or a bucket on this node
//!   token_bucket    one limit of requests or bytes
//! semaphore       a capacity that users wait for
//!   fair_queue      the order of all waiting
//! depth           how many calls a drive gets at once while users compete
//! user            whose work it is, and whether several users are active
//! ```

#![forbid(unsafe_code)]

mod depth;
mod fair_queue;
mod limiter;
mod semaphore;
mod token_bucket;
mod user;

pub use depth::DepthControl;
pub use fair_queue::FairQueue;
pub use limiter::{Limiter, RateLimit, Reservation, Unit};
pub use semaphore::{FairSemaphore, Permit};
pub use token_bucket::{Demand, Share};
pub use user::{Contention, User};
