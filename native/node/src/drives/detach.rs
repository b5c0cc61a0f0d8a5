//! Releases a drive while the node runs, so that its disk can be unmounted, wiped or replaced.

use crate::data_core::{self, OwnedDrive};
use crate::node::Node;
use crate::node::drive_record::Pause;

/// Closes a drive of the calling core for `reason`. `pause`: until when it is not opened again.
pub(crate) fn detach(node: &Node, owned: &OwnedDrive, reason: String, pause: Option<Pause>) {
    let slot = owned.slot;
    node.each_serving(move |serving| {
        if let Some(mesh) = serving.mesh {
            mesh.remove_drive(slot);
        }
    });
    if let Some(store) = data_core::serving().as_ref().and_then(|serving| serving.storage.store()) {
        store.drives.remove_drive(slot);
    }
    data_core::remove_drive(owned.index);
    node.change_drive(owned.index, |drive| {
        drive.result = Err(reason);
        drive.was_open = true;
        drive.pause = pause;
    });
}
