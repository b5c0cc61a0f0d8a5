//! Detects drives of one node that share a failure domain: one filesystem or one disk.

use crate::device::options::MountCheck;
use openlake_io::StorageInfo;

/// A drive and its underlying storage.
#[derive(Clone, Copy)]
pub struct Neighbor<'a> {
    pub path: &'a str,
    pub storage: &'a StorageInfo,
    pub mount_check: MountCheck,
}

/// Warnings about what `drive` shares with other drives of its node; all affected drives get the same text. Plain directories, which are
/// for evaluation, share a disk on purpose.
pub fn shared_storage(drive: &Neighbor<'_>, all: &[Neighbor<'_>]) -> Vec<String> {
    let is_for_trials = |neighbor: &Neighbor<'_>| neighbor.mount_check == MountCheck::Directory;
    let others = all
        .iter()
        .filter(|other| other.path != drive.path && !(is_for_trials(drive) && is_for_trials(other)));
    let near: Vec<_> = others.clone().filter(|other| has_common_disk(drive, other)).collect();
    let on_filesystem: Vec<_> = others.filter(|other| is_on_filesystem_of(drive, other)).collect();
    let is_disk_reported = near.iter().any(|other| !is_on_filesystem_of(drive, other));
    let warn = |with: &[&Neighbor<'_>], what: &str, how: &str| {
        let is_with = |one: &&Neighbor<'_>| one.path == drive.path || with.iter().any(|other| other.path == one.path);
        let paths: Vec<_> = all.iter().filter(is_with).map(|one| one.path).collect();
        let is_common = |disk: &&String| with.iter().any(|other| other.storage.disks.contains(disk));
        let disks: Vec<_> = drive.storage.disks.iter().filter(is_common).map(String::as_str).collect();
        let on = if disks.is_empty() {
            String::new()
        } else {
            format!(" ({})", disks.join(", "))
        };
        format!("{} share one {what}{on}: they {how} together", paths.join(" and "))
    };
    let filesystem = (!on_filesystem.is_empty()).then(|| warn(&on_filesystem, "filesystem", "fill up and fail"));
    let disk = is_disk_reported.then(|| warn(&near, "disk", "fail"));
    filesystem.into_iter().chain(disk).collect()
}

fn has_common_disk(one: &Neighbor<'_>, other: &Neighbor<'_>) -> bool {
    one.storage.disks.iter().any(|disk| other.storage.disks.contains(disk))
}

fn is_on_filesystem_of(one: &Neighbor<'_>, other: &Neighbor<'_>) -> bool {
    let number = |neighbor: &Neighbor<'_>| neighbor.storage.filesystem.as_ref().map(|filesystem| filesystem.number);
    number(one).is_some() && number(one) == number(other)
}
