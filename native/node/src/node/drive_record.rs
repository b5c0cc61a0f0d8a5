//! What the node knows of each of its drives, open or not.

use crate::node::reopening::Reopening;
use openlake_drive::{Drive, MountCheck};
use openlake_io::Instant;
use openlake_peer::SlotId;

/// One drive of the node.
#[derive(Clone)]
pub struct DriveRecord {
    pub index: u32,
    /// Where it was found, which may not be where it is configured.
    pub path: String,
    pub slot: SlotId,
    pub core: usize,
    pub(crate) mount_check: MountCheck,
    /// The drive, or why it is not open.
    pub(crate) result: Result<DriveIdentity, String>,
    /// It was open since the node started, and is not any more.
    pub(crate) was_open: bool,
    /// It is being opened right now.
    pub(crate) is_opening: bool,
    /// Since when it has been failed or missing.
    pub(crate) failed_at: Option<Instant>,
    pub(crate) pause: Option<Pause>,
    pub(crate) reopening: Reopening,
}

/// Until when the node does not try to open a drive again.
#[derive(Clone, Copy)]
pub(crate) struct Pause {
    pub until: Instant,
    /// The drive that was found in its place. If another one appears there, it is tried immediately.
    pub found: Option<[u8; 16]>,
}

/// What the other cores have to know of an open drive.
#[derive(Clone, Copy)]
pub(crate) struct DriveIdentity {
    pub boot: u32,
    pub drive: [u8; 16],
    pub generation: u32,
}

impl DriveIdentity {
    pub(crate) fn of(drive: &Drive) -> DriveIdentity {
        let identity = drive.identity();
        DriveIdentity {
            boot: drive.boot(),
            drive: identity.drive,
            generation: identity.generation,
        }
    }
}
