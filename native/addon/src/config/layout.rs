//! The layout as JavaScript sends it.

use napi_derive::napi;

/// The erasure sets, and the addresses of all nodes.
#[napi(object)]
pub struct LayoutConfig {
    pub epoch: u32,
    /// Only the first 32 hex digits are used.
    pub hash: String,
    pub write_offs: Vec<WriteOffConfig>,
    /// The epoch in which weights or moves last changed. Absent: they never have.
    pub placement_epoch: Option<u32>,
    /// The unfinished moves, oldest first.
    pub moves: Option<Vec<MoveConfig>>,
    pub sets: Vec<SetConfig>,
    pub nodes: Vec<PeerConfig>,
}

/// Sets that were given up as lost, with the epoch of that change.
#[napi(object)]
pub struct WriteOffConfig {
    pub epoch: u32,
    pub sets: Vec<u32>,
}

/// An erasure set.
#[napi(object)]
pub struct SetConfig {
    pub id: u32,
    pub data: u32,
    pub parity: u32,
    /// Absent: the default for its coding.
    pub write_quorum: Option<u32>,
    pub weight: u32,
    pub slots: Vec<SlotConfig>,
}

/// The drive that fills a slot.
#[napi(object)]
pub struct SlotConfig {
    pub node: u32,
    pub drive: u32,
}

/// The address at which other nodes reach a node.
#[napi(object)]
pub struct PeerConfig {
    pub id: u32,
    pub address: String,
    /// The incarnation of its current machine. Absent: 0.
    pub incarnation: Option<u32>,
}

/// An unfinished change of weights.
#[napi(object)]
pub struct MoveConfig {
    /// The layout epoch that added it.
    pub epoch: u32,
    /// The weights before it, one for each of the layout's sets, in their order.
    pub weights: Vec<u32>,
}
