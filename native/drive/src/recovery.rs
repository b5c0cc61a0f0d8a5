//! Recovery: from the bytes on the device to a drive that serves.

pub mod format_blank;
pub mod manifests;
pub mod open;
pub mod rebuild;
pub mod recover;
pub mod replay;
pub mod walk;
