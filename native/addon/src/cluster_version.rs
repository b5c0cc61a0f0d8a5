//! The cluster version, for the control plane.

use crate::Engine;
use crate::queue::Payload;
use napi::Result;
use napi_derive::napi;

#[napi]
impl Engine {
    /// The newest protocol version that every node understands.
    #[napi]
    pub fn cluster_version(&self, call: u32) -> Result<()> {
        self.run(call, async |serving| Ok(Payload::ClusterVersion(serving.storage.cluster_version())))
    }
}
