//! The options of a run.

use openlake_client::CaBundle;
use std::net::{IpAddr, SocketAddr};
use std::sync::atomic::AtomicBool;
use std::time::Duration;

/// A server.
#[derive(Clone, Debug)]
pub struct Endpoint {
    pub address: SocketAddr,
    /// Value of the Host header, as the server expects it.
    pub host: String,
    /// Who vouches for it; `None`: without TLS.
    pub ca_bundle: Option<CaBundle>,
}

/// The operations of a run, as weights.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct OperationMix {
    pub put: u32,
    pub get: u32,
    pub head: u32,
    pub delete: u32,
    pub list: u32,
}

impl OperationMix {
    /// The mix for a name: `put`, `get`, `head`, `delete`, `list`, `prepare` (writes every object once and ends), or `mixed` (45 % get, 30
    /// % put, 15 % head, 5 % delete, 5 % list).
    pub fn named(name: &str) -> Option<OperationMix> {
        let mix = |put, get, head, delete, list| {
            Some(OperationMix {
                put,
                get,
                head,
                delete,
                list,
            })
        };
        match name {
            "put" => mix(1, 0, 0, 0, 0),
            "get" => mix(0, 1, 0, 0, 0),
            "head" => mix(0, 0, 1, 0, 0),
            "delete" => mix(0, 0, 0, 1, 0),
            "list" => mix(0, 0, 0, 0, 1),
            "prepare" => mix(0, 0, 0, 0, 0),
            "mixed" => mix(30, 45, 15, 5, 5),
            _ => None,
        }
    }
    /// Whether objects must exist before the run begins.
    pub fn needs_objects(&self) -> bool {
        self.put == 0 || self.is_mixed()
    }
    /// Whether anything is measured after the objects were written.
    pub fn is_measured(&self) -> bool {
        self.put + self.get + self.head + self.delete + self.list > 0
    }
    fn is_mixed(&self) -> bool {
        self.get + self.head + self.delete + self.list > 0
    }
}

/// Where servers reach the memory of this process.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Rdma {
    /// Shared memory of one machine.
    Memory,
    /// The address of a network interface.
    Address(IpAddr),
}

/// How the signature covers the body of an upload.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Payload {
    /// With one SHA-256 of the whole body.
    Signed,
    /// Not at all: `UNSIGNED-PAYLOAD`.
    Unsigned,
    /// With a signature for each chunk: `STREAMING-AWS4-HMAC-SHA256-PAYLOAD`.
    Chunked,
}

/// What a run of checkpoints needs besides [`BenchOptions`], whose `size_bytes` and `count` are those of the checkpoints.
#[derive(Clone, Copy, Debug)]
pub struct Checkpoint {
    /// Size of each part and range, except the last.
    pub part_bytes: u64,
    pub save: bool,
    pub restore: bool,
    /// Once set, no further part begins, and the run cleans up.
    pub interrupted: &'static AtomicBool,
}

/// What a run of random ranges needs besides [`BenchOptions`], whose `size_bytes` and `objects` are those of the large objects.
#[derive(Clone, Copy, Debug)]
pub struct Ranges {
    pub range_bytes: u64,
    /// Each request is a batch read of this many ranges of one object. `None`: it is a GET of one.
    pub batch_ranges: Option<u32>,
    /// The objects are multipart uploads with parts of this size. `None`: each is one PUT.
    pub part_bytes: Option<u64>,
    /// Once set, no further request begins, and the run cleans up.
    pub interrupted: &'static AtomicBool,
}

/// A run.
#[derive(Clone, Debug)]
pub struct BenchOptions {
    pub endpoints: Vec<Endpoint>,
    pub access_key: String,
    pub secret_key: String,
    pub region: String,
    /// Created if missing.
    pub bucket: String,
    /// Keys are `prefix` and a number.
    pub prefix: String,
    /// If not 0: the number of keys per folder; listings then use a delimiter.
    pub keys_per_folder: u64,
    pub mix: OperationMix,
    pub payload: Payload,
    /// Body size of every object, in bytes.
    pub size_bytes: u64,
    /// How many objects there are.
    pub objects: u64,
    /// Connections, over all threads and servers.
    pub concurrency: u32,
    pub threads: u32,
    /// How long to run; absent if `count` is given.
    pub duration: Option<Duration>,
    /// How many operations to run; absent if `duration` is given.
    pub count: Option<u64>,
    /// An earlier run with the same prefix, sizes, concurrency and seed has written the objects.
    pub prepared: bool,
    /// Compare every body with what was written.
    pub verify: bool,
    pub seed: u64,
    /// How often a request is repeated after a 5xx or a broken connection.
    pub retries: u32,
    /// Objects go through memory of this process by RDMA instead of through bodies.
    pub rdma: Option<Rdma>,
    /// Delete the objects at the end.
    pub cleanup: bool,
}
