//! A directory of the machine as a bucket: every file in it is an object, and every object a plain file (docs/operating/serve.md).
//!
//! ```text
//! objects       what the S3 port calls
//!   read          bytes of a file on their way to a client
//!   control       what the control plane calls
//!     uploads/      multipart uploads, until they are objects
//!     write/        new files, deletions, folders that come and go with them
//!     list/         pages of keys, by reading folders in order
//!       folder        opens the folder and what is in it
//!         verified_labels  whether the attributes still fit the content
//!         attributes    what an object has besides its bytes; the ETags of files that nobody put by S3
//!           name          the only place that turns a key into names of files
//! ```
//!
//! Each request asks the file system; what is cached counts only while the times of its file or folder allow it. All
//! such calls run on threads of their own.

#![forbid(unsafe_code)]

mod attributes;
mod content_type;
mod control;
mod fault;
mod folder;
mod list;
mod name;
mod objects;
mod read;
mod uploads;
mod verified_labels;
mod write;

pub use folder::{Folder, FolderOptions};
pub use read::FileReader;
