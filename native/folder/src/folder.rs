//! The public handle of a served folder.

mod control;
mod objects;

use crate::shared::{FolderOptions, Shared};
use std::sync::Arc;
use std::sync::atomic::Ordering;

/// A served folder. Clones are handles to the same one, for any thread.
#[derive(Clone)]
pub struct Folder {
    shared: Arc<Shared>,
}

impl Folder {
    /// Fails if there is no such folder, or it cannot be read.
    pub fn open(options: FolderOptions) -> std::io::Result<Folder> {
        Shared::open(options).map(|shared| Folder { shared: Arc::new(shared) })
    }
    /// How often listings have read all names of a large folder.
    pub fn large_folder_reads(&self) -> u64 {
        self.shared.names.reads.load(Ordering::Relaxed)
    }
}
