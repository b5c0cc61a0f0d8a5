//! A single drive: random histories on its public interface, with crashes at any moment, checked against a model of the acceptor.
//!
//! A cluster masks many errors of one drive, as others answer in its place. Here nothing is masked: every answer of the drive must still
//! hold in all its later lives (a life lasts from opening to closing or crash). A seed determines everything: the device, the load, when
//! and how each life ends.

pub mod audit;
pub mod checks;
pub mod device;
pub mod examine;
pub mod key_model;
pub mod model;
pub mod mutants;
mod overwriting;
pub mod payload;
pub mod plan;
pub mod reads;
pub mod requests;
pub mod shift;
pub mod simulation;
pub mod theme;
mod themed;
pub mod worker;
pub mod writes;
