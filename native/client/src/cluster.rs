//! The description of a cluster (docs/reference/batch.md, "Discovery"), and whether a server belongs to it.

use crate::config::Endpoint;
use crate::error::{Error, Kind, Result};
use crate::request::Request;
use crate::response::Response;
use serde_json::Value;
use std::collections::HashMap;

/// The error code for a server that answers the request for a description with something else.
pub(crate) const NOT_OPENLAKE: &str = "NotOpenLake";

#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct ClusterIdentity {
    /// `None`: there is no description yet, so no server belongs to it.
    pub id: Option<String>,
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
        let nodes = || description["nodes"].as_array().into_iter().flatten();
        let address = |url: &Value| Endpoint::parse(url.as_str()?).ok();
        let named = |node: &Value| Some((node["name"].as_str()?.to_owned(), address(&node["endpoint"])?));
        let storage = |node: &Value| Some((address(&node["endpoint"])?, address(&node["storageEndpoint"])?));
        Cluster {
            identity: ClusterIdentity { id },
            nodes: nodes().filter_map(named).collect(),
            storage_addresses: nodes().filter_map(storage).collect(),
        }
    }

    /// Fails unless the server that has described this cluster belongs to the `expected` one.
    pub(crate) fn check(&self, expected: &ClusterIdentity) -> Result<()> {
        if expected.id.is_some() && self.identity == *expected {
            return Ok(());
        }
        let [found, expected] = [&self.identity, expected].map(|identity| identity.id.as_deref().unwrap_or("none"));
        Err(Error::wrong_cluster(&format!("its cluster ID is {found}, expected {expected}")))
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

    #[test]
    fn a_node_belongs_only_to_the_cluster_with_its_id() {
        let described = |id: Option<&str>| Cluster::of(&json!({"clusterId": id}));
        for (node, endpoint, belongs) in [
            (Some("a"), Some("a"), true),
            (Some("b"), Some("a"), false),
            (None, Some("a"), false),
            (Some("a"), None, false),
            (None, None, false),
        ] {
            let checked = described(node).check(&described(endpoint).identity);
            assert_eq!(checked.is_ok(), belongs, "{node:?} {endpoint:?}");
        }
    }
}
