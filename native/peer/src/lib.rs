//! Gives a coordinator access to every slot of an erasure set, whether its drive belongs to this core, another core or another node.
//!
//! Links use a framed binary protocol over TCP, with optional mTLS and mutual authentication by a shared secret. Delivery is at most once:
//! a message is never replayed. A transport failure is reported as a missing response, never as a rejection.
//!
//! ```text
//! mesh/                 routes a request to a local or remote slot
//!   link/, serve/         the connection to one peer; requests from peers
//!     core_state            what both share on a core
//!       shard_grant           a client's permission to transfer a shard
//!         handshake/            mutual authentication, and the choice of a protocol version
//!           transport/            sends and receives frames
//!             flow/, rdma/          flow control; transfers into remote memory
//!               local                 calls the drives of this node
//!                 codec/                the wire format
//!                   cluster/, port/, tls/   layout, clock and fences; pacing; certificates
//!                   call, event, data_path  the types of calls and log events; byte counts by path
//! ```

#![forbid(unsafe_code)]

mod call;
mod cluster;
#[macro_use]
mod codec;
mod core_state;
mod data_path;
mod event;
mod flow;
mod handshake;
mod link;
mod local;
mod mesh;
mod port;
mod rdma;
mod serve;
mod shard_grant;
mod tls;
mod transport;

pub use call::{CallError, JobHandler, NodeAnswer, NodeRequest, PeerStatus, RdmaCounts};
pub use cluster::clock::{Clock, MAX_SKEW_MS};
pub use cluster::fence::{Fence, Fences, Signer};
pub use cluster::incarnations::{IncarnationMap, Incarnations};
pub use cluster::layout::{ClusterLayout, NodeAddress, SetLayout, SlotId, SlotPlace, WriteOff};
pub use cluster::read_mostly::{CoreCache, ReadMostly};
pub use codec::{Cursor, DecodeError, Wire, Writer, decode_all, encode_all};
pub use data_path::{DataPath, TransferBytes};
pub use event::PeerEvent;
pub use flow::credit::DEFAULT_BUDGET_BYTES;
pub use handshake::Versions;
pub use local::{Answering, LocalDrive, SlotServer};
pub use mesh::{Mesh, MeshOptions};
pub use openlake_qos::User;
pub use port::{Grant, GrantCounts, Port, PortStatus, SharedPort, Urgency};
pub use rdma::client_credit::{AddressCredits, ClientCredit};
pub use rdma::client_region::{CLIENT_KEEPALIVE_TIMEOUT, ClientRegion, RDMA_QUARANTINE};
pub use rdma::delivery::{BlockPlace, Delivered, DeliveredBlock, Holders};
pub use rdma::remote_memory::RemoteMemory;
pub use shard_grant::{Bearer, Protection, ShardGrant};
pub use tls::{PeerTls, TlsOptions};
