//! The structures of libibverbs' 64-bit ABI, which has been stable since 2006. Data path calls go through the driver's function table in
//! each open context.

use std::ffi::{c_int, c_void};

/// A discovered NIC. It is opaque, like all structures without fields here.
#[repr(C)]
pub(crate) struct Device {
    opaque: [u8; 0],
}

#[repr(C)]
pub(crate) struct ProtectionDomain {
    opaque: [u8; 0],
}

type Poll = unsafe extern "C" fn(*mut CompletionQueue, c_int, *mut Completion) -> c_int;
type Notify = unsafe extern "C" fn(*mut CompletionQueue, c_int) -> c_int;
type PostSend = unsafe extern "C" fn(*mut QueuePair, *mut SendRequest, *mut *mut SendRequest) -> c_int;
type PostReceive = unsafe extern "C" fn(*mut QueuePair, *mut ReceiveRequest, *mut *mut ReceiveRequest) -> c_int;

/// An open NIC.
#[repr(C)]
pub(crate) struct Context {
    device: *mut Device,
    others: [usize; 11],
    pub(crate) poll: Poll,
    pub(crate) notify: Notify,
    more: [usize; 12],
    pub(crate) post_send: PostSend,
    pub(crate) post_receive: PostReceive,
}

#[repr(C)]
pub(crate) struct CompletionChannel {
    context: *mut Context,
    pub(crate) descriptor: c_int,
}

#[repr(C)]
pub(crate) struct CompletionQueue {
    context: *mut Context,
}

#[repr(C)]
pub(crate) struct QueuePair {
    context: *mut Context,
    others: [usize; 5],
    handle: u32,
    pub(crate) number: u32,
}

#[repr(C)]
pub(crate) struct MemoryRegion {
    context: *mut Context,
    others: [usize; 3],
    handle: u32,
    pub(crate) local_key: u32,
    pub(crate) remote_key: u32,
}

pub(crate) const PORT_ACTIVE: c_int = 4;
pub(crate) const LINK_ETHERNET: u8 = 2;

/// The older layout of these attributes, which the library still fills, with padding.
#[repr(C)]
#[derive(Default)]
pub(crate) struct PortAttributes {
    pub(crate) state: c_int,
    most_mtu: c_int,
    /// A step: 1 is 256 bytes, and each further one twice as much.
    pub(crate) mtu: c_int,
    others: [u32; 5],
    keys: u16,
    pub(crate) lid: u16,
    more: [u8; 10],
    pub(crate) link: u8,
    room: [u8; 17],
}

pub(crate) const GID_INFINIBAND: u32 = 0;
pub(crate) const GID_ROCE_2: u32 = 2;

/// An address of a port.
#[repr(C, align(8))]
#[derive(Clone, Copy, Default)]
pub(crate) struct GidEntry {
    pub(crate) gid: [u8; 16],
    pub(crate) index: u32,
    pub(crate) port: u32,
    pub(crate) kind: u32,
    /// The number of its network interface; 0 for InfiniBand.
    pub(crate) interface: u32,
}

pub(crate) const RELIABLE_CONNECTION: c_int = 2;

#[repr(C)]
#[derive(Clone, Copy, Default)]
pub(crate) struct Capabilities {
    pub(crate) sends: u32,
    pub(crate) receives: u32,
    pub(crate) send_pieces: u32,
    pub(crate) receive_pieces: u32,
    pub(crate) inline_bytes: u32,
}

#[repr(C)]
pub(crate) struct NewQueuePair {
    pub(crate) context: *mut c_void,
    pub(crate) send_queue: *mut CompletionQueue,
    pub(crate) receive_queue: *mut CompletionQueue,
    pub(crate) shared_receives: *mut c_void,
    pub(crate) capabilities: Capabilities,
    pub(crate) kind: c_int,
    pub(crate) completes_all: c_int,
}

pub(crate) const STATE_INIT: c_int = 1;
pub(crate) const STATE_READY_TO_RECEIVE: c_int = 2;
pub(crate) const STATE_READY_TO_SEND: c_int = 3;

pub(crate) const REMOTE_WRITE: c_int = 1 << 1;
pub(crate) const LOCAL_WRITE: c_int = 1;

/// Which attributes a change is about.
pub(crate) const SET_STATE: c_int = 1;
pub(crate) const SET_ACCESS: c_int = 1 << 3;
pub(crate) const SET_KEY_INDEX: c_int = 1 << 4;
pub(crate) const SET_PORT: c_int = 1 << 5;
pub(crate) const SET_ROUTE: c_int = 1 << 7;
pub(crate) const SET_MTU: c_int = 1 << 8;
pub(crate) const SET_TIMEOUT: c_int = 1 << 9;
pub(crate) const SET_RETRIES: c_int = 1 << 10;
pub(crate) const SET_UNREADY_RETRIES: c_int = 1 << 11;
pub(crate) const SET_RECEIVE_PACKET: c_int = 1 << 12;
pub(crate) const SET_READS: c_int = 1 << 13;
pub(crate) const SET_UNREADY_PAUSE: c_int = 1 << 15;
pub(crate) const SET_SEND_PACKET: c_int = 1 << 16;
pub(crate) const SET_PEER_READS: c_int = 1 << 17;
pub(crate) const SET_PEER: c_int = 1 << 20;

/// The address vector for the peer.
#[repr(C, align(8))]
#[derive(Clone, Copy, Default)]
pub(crate) struct Route {
    pub(crate) gid: [u8; 16],
    pub(crate) flow: u32,
    pub(crate) own_gid_index: u8,
    pub(crate) hops: u8,
    pub(crate) class: u8,
    pub(crate) lid: u16,
    pub(crate) level: u8,
    pub(crate) path: u8,
    pub(crate) rate: u8,
    pub(crate) has_gid: u8,
    pub(crate) port: u8,
}

#[repr(C)]
#[derive(Default)]
pub(crate) struct PairAttributes {
    pub(crate) state: c_int,
    pub(crate) earlier_state: c_int,
    pub(crate) mtu: c_int,
    pub(crate) migration: c_int,
    pub(crate) group_key: u32,
    pub(crate) receive_packet: u32,
    pub(crate) send_packet: u32,
    pub(crate) peer: u32,
    pub(crate) access: c_int,
    pub(crate) capabilities: Capabilities,
    pub(crate) route: Route,
    pub(crate) other_route: Route,
    pub(crate) key_index: u16,
    pub(crate) other_key_index: u16,
    pub(crate) drains: [u8; 2],
    pub(crate) reads: u8,
    pub(crate) peer_reads: u8,
    pub(crate) unready_pause: u8,
    pub(crate) port: u8,
    pub(crate) timeout: u8,
    pub(crate) retries: u8,
    pub(crate) unready_retries: u8,
    pub(crate) other_port: [u8; 2],
    pub(crate) rate: u32,
}

#[repr(C)]
pub(crate) struct Piece {
    pub(crate) address: u64,
    pub(crate) length: u32,
    pub(crate) key: u32,
}

pub(crate) const WRITE: c_int = 0;
pub(crate) const WRITE_WITH_MARK: c_int = 1;
pub(crate) const SIGNALED: c_int = 1 << 1;

#[repr(C)]
pub(crate) struct SendRequest {
    pub(crate) id: u64,
    pub(crate) next: *mut SendRequest,
    pub(crate) pieces: *mut Piece,
    pub(crate) piece_count: c_int,
    pub(crate) operation: c_int,
    pub(crate) flags: c_int,
    /// In network byte order.
    pub(crate) mark: u32,
    pub(crate) remote_address: u64,
    pub(crate) remote_key: u32,
    pub(crate) others: [u64; 9],
}

#[repr(C)]
pub(crate) struct ReceiveRequest {
    pub(crate) id: u64,
    pub(crate) next: *mut ReceiveRequest,
    pub(crate) pieces: *mut Piece,
    pub(crate) piece_count: c_int,
}

pub(crate) const RECEIVED_WITH_MARK: c_int = 129;

#[repr(C)]
#[derive(Default)]
pub(crate) struct Completion {
    id: u64,
    /// 0, or why it failed.
    pub(crate) status: c_int,
    pub(crate) operation: c_int,
    vendor_error: u32,
    pub(crate) bytes: u32,
    /// In network byte order.
    pub(crate) mark: u32,
    others: [u32; 5],
}

const _: () = {
    use std::mem::offset_of;
    assert!(offset_of!(Context, poll) == 96 && offset_of!(Context, notify) == 104);
    assert!(offset_of!(Context, post_send) == 208 && offset_of!(Context, post_receive) == 216);
    assert!(offset_of!(QueuePair, number) == 52);
    assert!(offset_of!(MemoryRegion, local_key) == 36 && offset_of!(MemoryRegion, remote_key) == 40);
    assert!(offset_of!(PortAttributes, lid) == 34 && offset_of!(PortAttributes, link) == 46);
    assert!(size_of::<GidEntry>() == 32 && size_of::<Route>() == 32 && offset_of!(Route, port) == 30);
    assert!(size_of::<NewQueuePair>() == 64 && offset_of!(NewQueuePair, kind) == 52);
    assert!(size_of::<PairAttributes>() == 144 && offset_of!(PairAttributes, route) == 56);
    assert!(offset_of!(PairAttributes, reads) == 126 && offset_of!(PairAttributes, unready_retries) == 132);
    assert!(size_of::<SendRequest>() == 128 && offset_of!(SendRequest, remote_address) == 40);
    assert!(size_of::<ReceiveRequest>() == 32 && size_of::<Piece>() == 16);
    assert!(size_of::<Completion>() == 48 && offset_of!(Completion, bytes) == 20);
};
