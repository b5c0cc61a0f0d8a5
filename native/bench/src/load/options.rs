//! What a node sends during one step.

use crate::content;
use openlake_client::{Credentials, Transport};
use std::net::SocketAddr;
use std::time::Duration;

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Work {
    /// GETs of random objects, with many connections on each thread.
    Get,
    /// Batch reads of this many random objects.
    Batch(usize),
    /// Reads of random objects into a buffer.
    Read,
    /// Reads of random parts of the first object, which has `objects` parts, into a buffer.
    Ranges,
    /// Each stream lists all objects page by page, again and again.
    List,
    /// Writes the objects in order, until all exist or the time is over.
    Write,
    /// Each stream saves one multipart object. Together they upload `objects` parts, or fewer if the time is over.
    Checkpoint,
}

pub struct Load {
    pub work: Work,
    /// With `Get`, connection `i` uses endpoint `i` modulo their number. All other work discovers the nodes from the first.
    pub endpoints: Vec<SocketAddr>,
    /// SHA-256 of each server certificate to accept, in hexadecimal. None: without TLS.
    pub certificate_digests: Vec<String>,
    pub credentials: Credentials,
    pub region: String,
    pub bucket: String,
    pub prefix: String,
    pub transport: Transport,
    /// Of each object or part.
    pub size_bytes: u64,
    pub objects: u64,
    /// Requests in flight.
    pub streams: u32,
    /// Only for `Get`. All other work has a thread for each stream.
    pub threads: u32,
    /// On this machine's clock.
    pub start_wall_ms: u64,
    pub warm_up: Duration,
    /// After the warm-up.
    pub duration: Duration,
}

impl Load {
    /// `BUCKET/KEY`.
    pub(crate) fn location(&self, number: u64) -> String {
        format!("{}/{}{number:010}", self.bucket, self.prefix)
    }

    /// An endless series of object numbers. It differs between streams and between steps.
    pub(crate) fn random_objects(&self, stream: u32) -> impl FnMut() -> u64 + use<> {
        let (mut state, objects) = (content::mix(self.start_wall_ms ^ content::mix(u64::from(stream))), self.objects);
        move || {
            state = content::mix(state);
            state % objects
        }
    }
}
