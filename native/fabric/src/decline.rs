//! Why a node declines the RDMA token of a client, in the words that both use: docs/operating/rdma.md, "Writing a client".

/// On a response: why the token was declined. On a request without a token: the decline that it follows, for the node's metrics.
pub const DECLINED_HEADER: &str = "x-openlake-rdma-declined";
/// On a request with a token: the client wants RDMA only in a network that the node's administrator has declared trusted.
pub const IF_TRUSTED_HEADER: &str = "x-openlake-rdma-if-trusted";

#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum Decline {
    /// The node has RDMA disabled, or cannot load libfabric.
    RdmaOff,
    /// The client's address is outside the allowed networks, or these are not trusted.
    NetworkNotAllowed,
    /// A policy allows the request only with TLS.
    TlsRequired,
    UnsupportedToken,
    /// The node cannot connect to the client's endpoint, or avoids it after a failure.
    Unreachable,
    TransferFailed,
    /// The user or the bucket has a limit of bytes per second, by which only relayed bodies are paced.
    RateLimited,
}

impl Decline {
    /// In the order of their numbers.
    pub const ALL: [Decline; 7] = [
        Decline::RdmaOff,
        Decline::NetworkNotAllowed,
        Decline::TlsRequired,
        Decline::UnsupportedToken,
        Decline::Unreachable,
        Decline::TransferFailed,
        Decline::RateLimited,
    ];

    /// Its name in headers and metrics.
    pub fn name(self) -> &'static str {
        match self {
            Decline::RdmaOff => "rdma_off",
            Decline::NetworkNotAllowed => "network_not_allowed",
            Decline::TlsRequired => "tls_required",
            Decline::UnsupportedToken => "unsupported_token",
            Decline::Unreachable => "unreachable",
            Decline::TransferFailed => "transfer_failed",
            Decline::RateLimited => "rate_limited",
        }
    }

    pub fn parse(name: &str) -> Option<Decline> {
        Decline::ALL.into_iter().find(|decline| decline.name() == name)
    }
}
