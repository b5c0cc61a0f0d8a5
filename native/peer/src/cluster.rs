//! A node's view of the cluster: layout, incarnations, revision fences and clocks.

pub mod clock;
pub mod fence;
pub mod incarnations;
pub mod layout;
pub mod read_mostly;
pub mod skew;

#[cfg(test)]
mod tests;
