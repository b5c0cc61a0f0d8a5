//! Tables and caches that never block their core for long.

pub mod cache;
pub mod table;
