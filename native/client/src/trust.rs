//! RDMA is not encrypted. With an HTTPS endpoint, `auto` uses it only in the networks that the cluster's administrator has declared
//! trusted: docs/operating/rdma.md, "Jobs under TLS".

use crate::stats::reason::{NETWORK_NOT_TRUSTED, UNSUPPORTED_SERVER};
use openlake_arena::{Decline, Obstacle};
use openlake_policy::Network;
use serde_json::Value;
use std::net::IpAddr;

const NOT_ENCRYPTED: &str = "the endpoint uses TLS, and RDMA is not encrypted";

/// What the description of the cluster says.
#[derive(Clone, Default)]
pub(crate) enum Trust {
    /// There is no description yet, or the server is not an OpenLake cluster.
    #[default]
    Unknown,
    RdmaOff,
    Networks(Vec<String>),
}

impl Trust {
    pub(crate) fn of(description: &Value) -> Trust {
        match description["rdma"]["trustedNetworks"].as_array() {
            Some(networks) => Trust::Networks(networks.iter().filter_map(Value::as_str).map(str::to_owned).collect()),
            None if !description.is_null() && description["rdma"].is_null() => Trust::RdmaOff,
            None => Trust::Unknown,
        }
    }

    pub(crate) fn has(&self, address: IpAddr) -> bool {
        let has = |network: &String| Network::parse(network).is_some_and(|network| network.has(address));
        matches!(self, Trust::Networks(networks) if networks.iter().any(has))
    }

    /// Why no NIC may be used, whatever its address.
    pub(crate) fn obstacle(&self) -> Option<Obstacle> {
        let (reason, message) = match self {
            Trust::Networks(networks) if !networks.is_empty() => return None,
            Trust::Networks(_) => (
                NETWORK_NOT_TRUSTED,
                format!(
                    "{NOT_ENCRYPTED}; to accept that, set network.rdmaClientNetworks and network.rdmaClientNetworksTrusted of the \
                     cluster, or pass transport='verbs'"
                ),
            ),
            Trust::Unknown => (
                UNSUPPORTED_SERVER,
                format!("{NOT_ENCRYPTED}; pass transport='verbs' to accept that"),
            ),
            Trust::RdmaOff => (Decline::RdmaOff.name(), "the server has RDMA disabled".to_owned()),
        };
        Some(Obstacle { reason, message })
    }

    /// For a host whose NICs have none of its addresses.
    pub(crate) fn excludes(&self, addresses: &[IpAddr]) -> Obstacle {
        let networks = if let Trust::Networks(networks) = self {
            networks.join(", ")
        } else {
            String::new()
        };
        let addresses = addresses.iter().map(IpAddr::to_string).collect::<Vec<_>>().join(", ");
        let (reason, remedy) = (NETWORK_NOT_TRUSTED, "add their network to network.rdmaClientNetworks");
        let message = format!("{NOT_ENCRYPTED}; the cluster trusts {networks}, but the NICs have {addresses}: {remedy}");
        Obstacle { reason, message }
    }
}
