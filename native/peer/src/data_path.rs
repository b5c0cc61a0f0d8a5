//! The paths that bulk data takes, and a core's byte counts for each.

use std::cell::Cell;

/// The bytes that took one path since the start, with the labels of their metric.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct TransferBytes {
    pub flow: &'static str,
    pub path: &'static str,
    /// Why they did not take a faster path. Empty on the fastest.
    pub reason: &'static str,
    pub bytes: u64,
}

macro_rules! data_paths {
    ($($(#[$doc:meta])* $name:ident => $flow:literal, $path:literal, $reason:literal;)*) => {
        /// How bytes travel between nodes (the flow `peer`), or into the memory of a client (`delivery`).
        #[derive(Clone, Copy, Debug, PartialEq, Eq)]
        pub enum DataPath {
            $($(#[$doc])* $name,)*
        }

        const LABELS: &[[&str; 3]] = &[$([$flow, $path, $reason],)*];
    };
}

data_paths! {
    Rdma => "peer", "rdma", "";
    EncryptedRdma => "peer", "rdma_encrypted", "";
    SmallMessage => "peer", "tcp", "small_message";
    /// This node has no RDMA between nodes.
    NoDevice => "peer", "tcp", "no_device";
    /// The peer has no RDMA or no memory for it, or does not reach this node.
    PeerDeclined => "peer", "tcp", "peer_declined";
    NoEndpoint => "peer", "tcp", "no_endpoint";
    NoMemory => "peer", "tcp", "memory";
    /// The peer occupies its share of the regions with responses that are long overdue.
    SlowPeer => "peer", "tcp", "slow_peer";
    TransferFailed => "peer", "tcp", "transfer_failed";
    /// The node that stores the bytes wrote them.
    Holder => "delivery", "holder", "";
    SmallObject => "delivery", "relayed", "small_object";
    EncryptedObject => "delivery", "relayed", "encrypted_object";
    HolderUnavailable => "delivery", "relayed", "holder_unavailable";
    HolderDeclined => "delivery", "relayed", "holder_declined";
    /// The client's credit is less than a block.
    ClientCredit => "delivery", "relayed", "client_credit";
}

#[derive(Default)]
pub struct PathCounts([Cell<u64>; LABELS.len()]);

impl PathCounts {
    pub fn add(&self, path: DataPath, bytes: u64) {
        self.0[path as usize].update(|sum| sum + bytes);
    }

    /// One entry for each path.
    pub fn all(&self) -> Vec<TransferBytes> {
        let counted = LABELS.iter().zip(self.0.iter().map(Cell::get));
        counted
            .map(|(&[flow, path, reason], bytes)| TransferBytes { flow, path, reason, bytes })
            .collect()
    }
}
