//! A keep-alive connection, which sends signed requests and reads their replies.

pub mod response;

use crate::client::response::{Reply, invalid, receive};
use crate::connection::Connection;
use crate::options::{Endpoint, Payload};
use bytes::Bytes;
use openlake_codec::sign::{Signable, Signer, UNSIGNED_PAYLOAD, digest};
use openlake_fabric::{LocalRegion, OfferedRegion, Offers};
use openlake_io::{AlignedBuffer, Runtime};
use std::io;
use std::ops::Range;
use std::rc::Rc;
use std::time::Duration;

/// A request that takes longer than this has failed.
const REQUEST_TIMEOUT: Duration = Duration::from_secs(60);

/// A connection that is opened with its first request.
pub struct Client {
    runtime: Runtime,
    endpoint: Endpoint,
    connection: Option<Connection>,
    signer: Signer,
    /// Offers memory for the bodies of objects.
    offers: Option<Rc<Offers>>,
}

/// A request to send.
#[derive(Clone)]
pub struct Call<'call> {
    pub method: &'static str,
    pub path: &'call str,
    pub query: &'call str,
    pub body: Bytes,
    pub payload: Payload,
    /// The bytes to read, if not all.
    pub range: Option<Range<u64>>,
    /// Bytes of the object that is asked for or sent; 0: it is no object.
    pub object_bytes: usize,
}

impl<'call> Call<'call> {
    /// A request without a body.
    pub fn new(method: &'static str, path: &'call str, query: &'call str) -> Call<'call> {
        Call {
            method,
            path,
            query,
            body: Bytes::new(),
            payload: Payload::Signed,
            range: None,
            object_bytes: 0,
        }
    }
}

impl Client {
    /// A client of one endpoint.
    pub fn new(runtime: &Runtime, endpoint: &Endpoint, signer: Signer, offers: Option<Rc<Offers>>) -> Client {
        Client {
            runtime: runtime.clone(),
            endpoint: endpoint.clone(),
            connection: None,
            signer,
            offers,
        }
    }
    /// Sends a request and reads its reply. After an error the next call opens a new connection.
    pub async fn call(&mut self, mut call: Call<'_>) -> io::Result<Reply> {
        let region = self.offer(&mut call)?;
        let token = region.as_ref().map(|region| region.remote().token());
        let connection = match self.connection.take() {
            Some(connection) => connection,
            None => Connection::open(&self.runtime, &self.endpoint).await?,
        };
        let request = self.encode(&call, token);
        let exchange = async {
            connection.send(request).await?;
            receive(&connection, call.method, call.object_bytes).await
        };
        let mut reply = match self.runtime.timeout(REQUEST_TIMEOUT, exchange).await {
            Ok(result) => result?,
            Err(_) => {
                return Err(io::Error::new(
                    io::ErrorKind::TimedOut,
                    format!("no response within {REQUEST_TIMEOUT:?}"),
                ));
            }
        };
        if !reply.close {
            self.connection = Some(connection);
        }
        if let Some(region) = region {
            if !reply.moved && reply.status < 300 {
                return Err(invalid("the server declined the RDMA transfer: see x-amz-rdma-detail".to_owned()));
            }
            if call.method == "GET" && reply.moved {
                reply.body = region.bytes(call.object_bytes);
            }
        }
        Ok(reply)
    }

    /// Offers memory for the object of a call, instead of its body.
    fn offer(&self, call: &mut Call<'_>) -> io::Result<Option<OfferedRegion>> {
        let Some(offers) = self.offers.as_ref().filter(|_| call.object_bytes > 0) else {
            return Ok(None);
        };
        let mut memory = AlignedBuffer::with_stale_capacity(call.object_bytes);
        memory.append(&std::mem::take(&mut call.body));
        let region = offers.offer(memory, call.object_bytes);
        region.map(Some).map_err(|error| io::Error::other(error.to_string()))
    }

    /// The signed head and the body of a request. `token`: the memory that it offers for RDMA.
    fn encode(&mut self, call: &Call<'_>, token: Option<String>) -> Vec<Bytes> {
        let Call { method, path, query, .. } = *call;
        let host = &self.endpoint.host;
        let payload = if call.body.is_empty() { Payload::Signed } else { call.payload };
        let mut headers = Vec::new();
        let content_sha256 = match payload {
            Payload::Signed => digest(&call.body),
            Payload::Unsigned => UNSIGNED_PAYLOAD.to_owned(),
            Payload::Chunked => {
                headers.push(("x-amz-decoded-content-length", call.body.len().to_string()));
                "STREAMING-AWS4-HMAC-SHA256-PAYLOAD".to_owned()
            }
        };
        headers.extend(token.map(|token| ("x-amz-rdma-token", token)));
        let request = Signable {
            method,
            host,
            path,
            query,
            content_sha256: &content_sha256,
            headers: &headers,
        };
        let signed = self.signer.sign(&request, self.runtime.wall_ms());
        let mut body = call.body.clone();
        if payload == Payload::Chunked {
            headers.push(("content-encoding", "aws-chunked".to_owned()));
            body = Bytes::from(self.signer.chunks(&signed, &body));
        }
        if let Some(range) = &call.range {
            headers.push(("range", format!("bytes={}-{}", range.start, range.end - 1)));
        }
        let separator = if query.is_empty() { "" } else { "?" };
        let mut head = format!(
            "{method} {path}{separator}{query} HTTP/1.1\r\nhost: {host}\r\nx-amz-date: {}\r\nx-amz-content-sha256: {content_sha256}\r\nauthorization: {}\r\ncontent-length: {}\r\n",
            signed.date,
            signed.authorization,
            body.len()
        );
        for (name, value) in &headers {
            head.extend([name, ": ", value.as_str(), "\r\n"]);
        }
        head.push_str("\r\n");
        [Bytes::from(head), body].into_iter().filter(|part| !part.is_empty()).collect()
    }
}
