//! The description of a cluster (docs/reference/batch.md, "Discovery"), and whether a server belongs to it.

use crate::config::Endpoint;
use crate::error::{Error, Kind, Result};
use crate::request::Request;
use crate::response::Response;
use serde_json::Value;
use std::collections::HashMap;

/// From this cluster version on, every node reports the cluster's ID.
const IDS_SINCE: u64 = 4;
/// The error code for a server that answers the request for a description with something else.
pub(crate) const NOT_OPENLAKE: &str = "NotOpenLake";

#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct ClusterIdentity {
    /// `None`: a node of release 0.2.0 has described the cluster.
    pub id: Option<String>,
    pub is_on_every_node: bool,
}

#[derive(Clone, Default)]
pub struct Cluster {
    pub identity: ClusterIdentity,
    /// The names and addresses of all members.
    pub nodes: Vec<(String, Endpoint)>,
    /// Their addresses on the storage network, by their own.
    pub storage_addresses: HashMap<Endpoint, Endpoint>,
}

impl Cluster {
    /// Without storage addresses, which a client learns with its own discovery.
    pub fn new(identity: ClusterIdentity, nodes: Vec<(String, Endpoint)>) -> Cluster {
        Cluster {
            identity,
            nodes,
            ..Cluster::default()
        }
    }

    pub(crate) fn of(description: &Value) -> Cluster {
        let id = description["clusterId"].as_str().map(str::to_owned);
        let is_on_every_node = id.is_some() && description["clusterVersion"].as_u64() >= Some(IDS_SINCE);
        let nodes = || description["nodes"].as_array().into_iter().flatten();
        let address = |url: &Value| Endpoint::parse(url.as_str()?).ok();
        let named = |node: &Value| Some((node["name"].as_str()?.to_owned(), address(&node["endpoint"])?));
        let storage = |node: &Value| Some((address(&node["endpoint"])?, address(&node["storageEndpoint"])?));
        Cluster {
            identity: ClusterIdentity { id, is_on_every_node },
            nodes: nodes().filter_map(named).collect(),
            storage_addresses: nodes().filter_map(storage).collect(),
        }
    }

    /// Fails unless the server at `address`, which has described this cluster, belongs to the `expected` one.
    pub(crate) fn check(&self, expected: &ClusterIdentity, address: &Endpoint) -> Result<()> {
        let is_same = match (&self.identity.id, &expected.id) {
            (Some(found), Some(expected)) => found == expected,
            _ if self.identity.is_on_every_node || expected.is_on_every_node => false,
            // Without an ID, only a server that has another address, as behind a tunnel, can be told apart.
            _ if self.nodes.iter().any(|(_, own)| own == address) => true,
            _ => return Err(Error::wrong_cluster("it does not list this address")),
        };
        let [found, expected] = [&self.identity, expected].map(|identity| identity.id.as_deref().unwrap_or("none"));
        if is_same {
            Ok(())
        } else {
            Err(Error::wrong_cluster(&format!("its cluster ID is {found}, expected {expected}")))
        }
    }
}

/// The ID in the name of a node.
pub(crate) fn node_id(name: &str) -> Option<u32> {
    name.strip_prefix("node-")?.parse().ok()
}

pub(crate) fn description_request() -> Request<'static> {
    Request::for_bucket("GET", "").query("openlake", "")
}

pub(crate) fn read_description(response: &mut Response<'_>) -> Result<Value> {
    let description: Value = serde_json::from_slice(&response.document()?).unwrap_or_default();
    if description["product"] == "openlake" {
        Ok(description)
    } else {
        Err(Error::new(
            Kind::Other,
            NOT_OPENLAKE,
            "the server does not describe an OpenLake cluster",
        ))
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use serde_json::json;

    const ADDRESS: &str = "http://127.0.0.1:9000";

    fn described(id: Option<&str>, version: Option<u64>, address: &str) -> Cluster {
        Cluster::of(&json!({"clusterId": id, "clusterVersion": version, "nodes": [{"name": "node-0", "endpoint": address}]}))
    }

    #[test]
    fn a_node_without_an_id_belongs_only_to_a_cluster_that_may_have_one() {
        let (old, upgrading, upgraded, other) = ((None, None), (Some("a"), Some(3)), (Some("a"), Some(4)), (Some("b"), Some(3)));
        for (first, second, at_its_address, behind_a_tunnel) in [
            (old, old, true, false),
            (old, upgrading, true, false),
            (old, upgraded, false, false),
            (upgrading, upgraded, true, true),
            (upgraded, upgraded, true, true),
            (upgrading, other, false, false),
        ] {
            for (endpoint, node) in [(first, second), (second, first)] {
                let expected = described(endpoint.0, endpoint.1, ADDRESS).identity;
                let belongs = |own| {
                    described(node.0, node.1, own)
                        .check(&expected, &Endpoint::parse(ADDRESS).unwrap())
                        .is_ok()
                };
                let outcome = (belongs(ADDRESS), belongs("http://127.0.0.2:9000"));
                assert_eq!(outcome, (at_its_address, behind_a_tunnel), "{endpoint:?} {node:?}");
            }
        }
    }
}
