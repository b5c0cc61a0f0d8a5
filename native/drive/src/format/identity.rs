//! A drive's identity.

/// Who a drive is; stored in its superblock.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Identity {
    pub cluster: [u8; 16],
    pub drive: [u8; 16],
    pub set: u32,
    pub slot: u32,
    pub generation: u32,
    pub set_epoch: u32,
}
