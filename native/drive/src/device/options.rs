//! Options for opening a drive.

use std::path::PathBuf;

/// Whether the path must be a mount of its own.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum MountCheck {
    Strict,
    Directory,
}

/// What to do with a blank drive.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Adoption {
    /// Refuse it: the slot had a drive before, and the configuration does not ask for a replacement.
    Refuse,
    /// Format it as generation 1, clean: the cluster is being bootstrapped.
    FormatNew,
    /// Format it without a generation: it replaces a drive that is lost, and answers nothing before it is adopted (protocol.md, "Blank
    /// drives").
    Replace,
}

/// How to open a drive.
#[derive(Clone, Debug)]
pub struct DriveOptions {
    /// A directory on XFS or ext4, or a block device.
    pub path: PathBuf,
    pub cluster: [u8; 16],
    pub set: u32,
    pub slot: u32,
    pub set_epoch: u32,
    pub mount_check: MountCheck,
    pub adoption: Adoption,
    /// Bytes the drive may use; `None`: free space less max(5 %, 1 GiB).
    pub capacity_bytes: Option<u64>,
    /// Budget of the cache of inline payloads.
    pub cache_bytes: u64,
    /// Budget of the index in memory: rows in use, filters and fences, cached blocks.
    pub index_bytes: u64,
    /// The node's boot number is max(stored + 1, this).
    pub boot_at_least: u32,
}

/// Sizes that tests make small.
#[derive(Clone, Copy, Debug, Default)]
pub struct Tuning {
    /// Segment size of a drive to be formatted, instead of the one that its capacity asks for.
    pub segment_bytes: Option<u32>,
    /// The cleaner works without pause and whatever it gains.
    pub clean_always: Option<bool>,
    /// A checkpoint is made when this much log was written since the one before.
    pub log_bytes_between_checkpoints: Option<u64>,
    /// Coordinators are answered at once, also on contended keys: then every answer follows from the requests before it alone.
    pub without_contention_queue: Option<bool>,
    /// How long after a handoff its keys are purged.
    pub purge_delay: Option<std::time::Duration>,
}
