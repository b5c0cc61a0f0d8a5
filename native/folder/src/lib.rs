//! A directory of the machine as a bucket: every file in it is an object, and every object a plain file (docs/operating/serve.md).
//!
//! ```text
//! folder/       what the S3 port (objects) and the control plane (control) call
//!   read          streams a file to a client
//!   uploads/      multipart uploads, until they are objects
//!     write/        new files, deletions, and the folders that are created and removed with them
//!     list/         pages of keys, by reading folders in order
//!       shared        the state that all requests share; finds the file of a key
//!         verified_labels  whether the attributes still match the content
//!         cache/, staging  sorted names of large folders; the folder of files that are being written
//!         attributes    metadata of an object; the ETags of files that were not written through S3
//!           name          the only place that maps a key to file names
//! ```
//!
//! Each request asks the file system; what is cached counts only while the times of its file or folder allow it. All
//! such calls run on threads of their own.

#![forbid(unsafe_code)]

mod attributes;
mod cache;
mod content_type;
mod fault;
mod folder;
mod list;
mod name;
mod read;
mod shared;
mod staging;
mod uploads;
mod verified_labels;
mod write;

pub use folder::Folder;
pub use read::FileReader;
pub use shared::FolderOptions;
