//! The configuration that a running node can reload. All of it is validated before any of it is applied.

use crate::certificates::{PeerTlsConfig, S3TlsConfig, plan_tls, read_tables};
use crate::config::layout::LayoutConfig;
use crate::config::rebalance::{RebalanceConfig, plan_rebalance};
use crate::config::{decode_secrets, plan_incarnations, plan_layout};
use crate::master_keys::{MasterKeyConfig, plan_master_keys};
use napi_derive::napi;
use openlake_http::Tables;
use openlake_node::Node;
use openlake_object::{MasterKey, RebalanceOptions};
use openlake_peer::{ClusterLayout, IncarnationMap, PeerTls};
use std::sync::Arc;

/// The second argument of `reload`.
#[napi(object)]
pub struct LiveConfig {
    pub s3_tls: Option<S3TlsConfig>,
    pub peer_secrets: Vec<String>,
    pub peer_tls: Option<PeerTlsConfig>,
    pub layout: LayoutConfig,
    /// Absent: not paused, and without a rate limit.
    pub rebalance: Option<RebalanceConfig>,
    pub master_keys: Vec<MasterKeyConfig>,
}

/// A validated `LiveConfig`.
pub struct LivePlan {
    tables: Tables,
    secrets: Vec<Vec<u8>>,
    tls: Option<PeerTls>,
    layout: Arc<ClusterLayout>,
    rebalance: RebalanceOptions,
    incarnations: IncarnationMap,
    master_keys: Vec<MasterKey>,
}

/// The plan, or what is wrong with the configuration.
pub fn plan_live(settings: &str, config: LiveConfig) -> Result<LivePlan, String> {
    Ok(LivePlan {
        tables: read_tables(settings, config.s3_tls)?,
        secrets: decode_secrets(&config.peer_secrets)?,
        tls: plan_tls(config.peer_tls)?,
        layout: Arc::new(plan_layout(&config.layout)?),
        rebalance: plan_rebalance(config.rebalance.as_ref())?,
        incarnations: plan_incarnations(&config.layout),
        master_keys: plan_master_keys(&config.master_keys)?,
    })
}

impl LivePlan {
    /// Applies the plan.
    pub fn apply(self, node: &Node) {
        node.set_master_keys(self.master_keys);
        node.set_tables(self.tables);
        node.set_incarnations(&self.incarnations);
        node.set_rebalance(self.rebalance);
        node.set_peers(self.secrets, self.tls, self.layout);
    }
}
