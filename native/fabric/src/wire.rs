//! The wire protocols of libfabric. Two endpoints are compatible if they use the same protocol, even with different providers.

/// The provider for RDMA NICs.
pub(crate) const NICS: &str = "verbs;ofi_rxm";

/// A wire protocol, in the only version that exists of each.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub enum Wire {
    /// Over reliable connections of InfiniBand, RoCE or TCP.
    Rxm,
    /// Over TCP, since libfabric 1.18.
    Xnet,
    /// Shared memory of one machine.
    Shm,
}

impl Wire {
    /// Reads a name such as `rxm.1`.
    pub fn parse(name: &str) -> Option<Wire> {
        match name {
            "rxm.1" => Some(Wire::Rxm),
            "xnet.1" => Some(Wire::Xnet),
            "shm.1" => Some(Wire::Shm),
            _ => None,
        }
    }

    /// Its name in tokens.
    pub(crate) fn name(self) -> &'static str {
        match self {
            Wire::Rxm => "rxm.1",
            Wire::Xnet => "xnet.1",
            Wire::Shm => "shm.1",
        }
    }

    /// The providers that implement it, fastest first.
    pub(crate) fn providers(self) -> &'static [&'static str] {
        match self {
            Wire::Rxm => &[NICS, "tcp;ofi_rxm"],
            Wire::Xnet => &["tcp", "net"],
            Wire::Shm => &["shm"],
        }
    }

    /// Its number in libfabric (`FI_PROTO_*`).
    pub(crate) fn protocol(self) -> u32 {
        match self {
            Wire::Rxm => 11,
            Wire::Xnet => 25,
            Wire::Shm => 16,
        }
    }
}
