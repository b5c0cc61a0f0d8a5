//! Identifies slow requests and breaks down their latency.

use crate::message::uri::Address;
use std::fmt;
use std::net::IpAddr;
use std::time::Duration;

/// A request may take this much longer for each MiB of its body.
const PER_MEBIBYTE: Duration = Duration::from_millis(10);

/// The latency breakdown of a request.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct Times {
    pub total: Duration,
    /// Waiting for the client to send more of the body.
    pub receiving: Duration,
    /// Waiting for memory for the body.
    pub memory: Duration,
    /// Waiting for the client to read more of the reply.
    pub sending: Duration,
}

impl Times {
    /// The rest: drives, other nodes, the control plane, and CPU time.
    pub fn storage(&self) -> Duration {
        self.total.saturating_sub(self.receiving + self.memory + self.sending)
    }
    /// Whether the time that the client did not cause is above `limit`; never if that is zero.
    pub(crate) fn are_slow(&self, limit: Duration, body_bytes: u64) -> bool {
        let for_body = PER_MEBIBYTE.saturating_mul(u32::try_from(body_bytes >> 20).unwrap_or(u32::MAX));
        !limit.is_zero() && self.memory + self.storage() >= limit + for_body
    }
}

/// The log record of a slow request. It omits query and headers, which may contain a signature.
#[derive(Clone, Debug)]
pub struct SlowRequest {
    pub operation: String,
    /// Bucket and key, separated by a slash.
    pub object: String,
    pub status: u16,
    /// S3's error code, if it failed.
    pub error: String,
    pub body_bytes: u64,
    pub client: Option<IpAddr>,
    pub times: Times,
    pub request_id: String,
}

/// Bucket and key that a path in path style names; empty if it names none.
pub(crate) fn object_of(path: &str) -> String {
    let Ok(Address { bucket: Some(bucket), key }) = Address::parse(path) else {
        return String::new();
    };
    match key {
        Some(key) => format!("{bucket}/{}", String::from_utf8_lossy(&key)),
        None => bucket,
    }
}

impl fmt::Display for SlowRequest {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        formatter.write_str("slow request: ")?;
        self.write_fields(formatter)
    }
}

impl SlowRequest {
    /// Formats `name=value` pairs. The object is quoted and escaped, so that a key cannot forge a field or a line.
    pub(super) fn write_fields(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        let Times {
            total,
            receiving,
            memory,
            sending,
        } = self.times;
        let storage = self.times.storage();
        write!(
            formatter,
            "operation={} object={:?} status={}",
            self.operation, self.object, self.status
        )?;
        if !self.error.is_empty() {
            write!(formatter, " error={}", self.error)?;
        }
        write!(formatter, " bytes={}", self.body_bytes)?;
        for (name, time) in [
            ("total_ms", total),
            ("receiving_ms", receiving),
            ("memory_ms", memory),
            ("storage_ms", storage),
            ("sending_ms", sending),
        ] {
            write!(formatter, " {name}={}", time.as_millis())?;
        }
        if let Some(client) = self.client {
            write!(formatter, " client={client}")?;
        }
        write!(formatter, " request={}", self.request_id)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn milliseconds(total: u64, receiving: u64, memory: u64, sending: u64) -> Times {
        let [total, receiving, memory, sending] = [total, receiving, memory, sending].map(Duration::from_millis);
        Times {
            total,
            receiving,
            memory,
            sending,
        }
    }

    #[test]
    fn slow_is_who_waits_for_the_node() {
        let limit = Duration::from_secs(1);
        assert!(milliseconds(1000, 0, 0, 0).are_slow(limit, 0));
        assert!(milliseconds(9000, 4000, 1000, 4000).are_slow(limit, 0));
        assert!(!milliseconds(9000, 4000, 500, 4100).are_slow(limit, 0), "the client was");
        assert!(
            !milliseconds(1500, 0, 0, 0).are_slow(limit, 100 << 20),
            "a large body may take longer"
        );
        assert!(!milliseconds(100_000, 0, 0, 0).are_slow(Duration::ZERO, 0), "nobody wants to know");
    }

    #[test]
    fn a_key_cannot_forge_a_line() {
        let request = SlowRequest {
            operation: "GetObject".to_owned(),
            object: "b/a\" status=200\n2026 error\u{202e}ü".to_owned(),
            status: 503,
            error: "SlowDown".to_owned(),
            body_bytes: 7,
            client: Some([10, 0, 0, 7].into()),
            times: milliseconds(1500, 1, 1400, 2),
            request_id: "0A".to_owned(),
        };
        assert_eq!(
            request.to_string(),
            "slow request: operation=GetObject object=\"b/a\\\" status=200\\n2026 error\\u{202e}ü\" status=503 error=SlowDown bytes=7 \
             total_ms=1500 receiving_ms=1 memory_ms=1400 storage_ms=97 sending_ms=2 client=10.0.0.7 request=0A"
        );
    }
}
