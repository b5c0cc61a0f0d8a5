//! Access log entries for IAM operations on the admin port.

use napi_derive::napi;
use openlake_http::{SlowRequest, Times};
use std::time::Duration;

/// An IAM operation on the admin port, for the access log.
#[napi(object)]
pub struct AdminRequest {
    pub request_id: String,
    /// An IP address.
    pub client: String,
    pub operation: String,
    /// The subjects of the operation, one line with name and value each.
    pub about: String,
    pub status: u32,
    /// Empty on success.
    pub error: String,
    pub milliseconds: f64,
}

/// The log entry and its subjects.
pub fn admin_request(entry: AdminRequest) -> (SlowRequest, String) {
    let request = SlowRequest {
        operation: entry.operation,
        object: String::new(),
        status: u16::try_from(entry.status).unwrap_or(500),
        error: entry.error,
        body_bytes: 0,
        client: entry.client.parse().ok(),
        times: Times {
            total: Duration::try_from_secs_f64(entry.milliseconds / 1000.0).unwrap_or_default(),
            ..Times::default()
        },
        request_id: entry.request_id,
    };
    (request, entry.about)
}
