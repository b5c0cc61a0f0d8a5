//! Reads and writes the layout record of an open drive, on the core that owns the drive.

use crate::data_core;
use crate::node::{Done, Node};
use openlake_drive::Drive;

/// Called with a drive's layout record, or `None` if it has none. Dropped instead if the drive's core is gone.
pub type LayoutRead = Box<dyn FnOnce(Result<Option<Vec<u8>>, String>) + Send>;

/// Reads the record of the drive with this index.
pub fn read_layout(node: &Node, index: u32, done: LayoutRead) {
    on_owner(node, index, move || async move {
        let read = async { open_drive(index)?.read_layout().await };
        done(read.await.map(|content| content.map(|bytes| bytes.to_vec())));
    });
}

/// Replaces the record of the drive with this index. Calls for one drive must not overlap.
pub fn write_layout(node: &Node, index: u32, content: Vec<u8>, done: Done) {
    on_owner(node, index, move || async move {
        let write = async { open_drive(index)?.write_layout(&content).await };
        done(write.await);
    });
}

fn on_owner<Task: Future<Output = ()> + 'static>(node: &Node, index: u32, work: impl FnOnce() -> Task + Send + 'static) {
    let (drives, _) = node.drives();
    let core = drives.iter().find(|drive| drive.index == index).map_or(0, |drive| drive.core);
    if let Some(owner) = node.remote(core) {
        owner.post(Box::new(move |runtime| {
            runtime.spawn(work());
        }));
    }
}

fn open_drive(index: u32) -> Result<Drive, String> {
    let owned = data_core::owned_drives().into_iter().find(|owned| owned.index == index);
    owned.map(|owned| owned.drive).ok_or_else(|| format!("drive {index} is not open"))
}
