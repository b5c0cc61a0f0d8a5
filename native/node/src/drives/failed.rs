//! Recovers failed drives: once its device accepts writes again, a drive is closed and then reopened like a missing one.

use crate::data_core::OwnedDrive;
use crate::drives::detach::detach;
use crate::node::Node;
use crate::node::drive_record::DriveRecord;
use openlake_io::Runtime;
use std::sync::Arc;

/// Whether the drive may be closed now. Only one at a time is: if it does not come back, the others can still be read.
fn may_close(drives: &mut [DriveRecord], index: u32) -> bool {
    let is_only_one = !drives.iter().any(|drive| drive.reopening.is_closed);
    for drive in drives.iter_mut().filter(|drive| drive.index == index) {
        drive.reopening.end_and_close(is_only_one);
    }
    is_only_one
}

/// Probes the device of a failed drive of this core when that is due, and closes the drive if it accepts writes again.
pub(crate) fn try_to_close(runtime: &Runtime, node: &Arc<Node>, owned: OwnedDrive, reason: String) {
    let (now, index) = (runtime.now(), owned.index);
    let is_due = |drives: &mut [DriveRecord]| {
        let mut own = drives.iter_mut().filter(|drive| drive.index == index);
        own.any(|drive| drive.reopening.begin(now))
    };
    if !node.change_drives(is_due) {
        return;
    }
    let node = node.clone();
    runtime.spawn(async move {
        if !owned.drive.takes_writes_again().await {
            node.change_drive(index, |drive| drive.reopening.end());
        } else if node.change_drives(|drives| may_close(drives, index)) {
            node.control_plane.log(format!(
                "drive {index} accepts writes again and is being reopened; it had failed: {reason}"
            ));
            detach(&node, &owned, reason, None);
        }
    });
}
