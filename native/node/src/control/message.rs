//! What the data plane sends to the control plane.

use openlake_http::{ControlRequest, KeyUse};
use openlake_object::WantedKey;
use openlake_remote::WantedAccess;

#[derive(Debug)]
pub enum ControlMessage {
    /// The request of a client.
    Request(Box<ControlRequest>),
    /// Asks for the id of the bucket that may receive the cluster's access log.
    LogTarget { bucket: String, prefix: String },
    /// Asks for a key of the key management service.
    ServiceKey(WantedKey),
    /// Asks how to reach the remote of a linked bucket.
    RemoteAccess(WantedAccess),
    /// Its reply is ignored.
    KeyUse(KeyUse),
}
