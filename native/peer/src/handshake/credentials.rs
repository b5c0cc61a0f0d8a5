//! The local inputs of a handshake.

use super::Versions;
use crate::{Incarnations, NodeAddress, PeerTls};
use std::sync::Arc;

/// This node's identity, secrets and layout.
#[derive(Clone)]
pub struct Credentials {
    pub cluster: [u8; 16],
    pub node: u32,
    pub boot: u32,
    pub epoch: u32,
    pub layout_hash: [u8; 16],
    pub versions: Versions,
    /// The first signs as initiator, each is accepted as responder.
    pub secrets: Vec<Vec<u8>>,
    /// Links are made and taken by it; none: without TLS.
    pub tls: Option<PeerTls>,
    /// All nodes of the layout.
    pub nodes: Vec<NodeAddress>,
    /// A handshake reads and raises them.
    pub incarnations: Arc<Incarnations>,
}

/// The boot numbers that are known for a connecting node.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct KnownBoots {
    /// The newest of those with a session here.
    pub newest_session: Option<u32>,
    /// The boot number of the process that currently responds at the node's address in the layout.
    pub at_address: Option<u32>,
}
