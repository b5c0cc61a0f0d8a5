//! How a coordinator reaches the slots of an erasure set, wherever they are: drives of this core, of another core, of another node.
//!
//! Links are TCP, over TLS where that is configured, with mutual authentication by a shared secret; one framed binary protocol; a message is
//! sent at most once per link and never replayed. Whatever goes wrong on the way is "no answer", never a refusal.

#![forbid(unsafe_code)]

mod call;
mod cluster;
mod codec;
mod event;
mod flow;
mod handshake;
mod home;
mod link;
mod local;
mod mesh;
mod notify;
mod port;
mod rdma;
mod serve;
mod tls;
mod transport;

pub use call::{CallError, NodeAnswer, NodeRequest, PeerStatus, RdmaCounts};
pub use cluster::clock::{Clock, MAX_SKEW_MS};
pub use cluster::fence::{Fence, Fences, Signer};
pub use cluster::layout::{ClusterLayout, NodeAddress, SetLayout, SlotId, SlotPlace};
pub use event::PeerEvent;
pub use flow::credit::DEFAULT_BUDGET_BYTES;
pub use handshake::Versions;
pub use local::{Answering, LocalDrive, SlotServer};
pub use mesh::{Mesh, MeshOptions};
pub use port::{Grant, GrantCounts, Port, PortStatus, SharedPort, Urgency};
pub use rdma::delivery::{Delivered, DeliveredBlock, Destination};
pub use rdma::remote_memory::RemoteMemory;
pub use tls::{PeerTls, TlsOptions};
