//! A served folder as the S3 port and the control plane see it, on a real file system.

mod edits;
mod links;
mod lists;
mod model;
mod permissions;
mod reads;
mod support;
mod writes;
