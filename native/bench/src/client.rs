//! A keep-alive connection, which sends signed requests and reads their replies.

use crate::connection::Connection;
use crate::options::Endpoint;
use crate::sign::{Signable, Signer};
use bytes::Bytes;
use openlake_fabric::{LocalRegion, OfferedRegion, Offers};
use openlake_io::{AlignedBuffer, Runtime};
use std::io;
use std::rc::Rc;
use std::time::Duration;

/// A request that takes longer than this has failed.
const REQUEST_TIMEOUT: Duration = Duration::from_secs(60);
/// Most bytes received at once.
const RECEIVE_BYTES: usize = 256 * 1024;

/// A reply.
pub struct Reply {
    pub status: u16,
    /// What the server sent, or wrote into the memory region.
    pub body: Bytes,
}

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
pub struct Call<'call> {
    pub method: &'static str,
    pub path: &'call str,
    pub query: &'call str,
    pub body: Bytes,
    /// Bytes of the object that is asked for or sent; 0: it is no object.
    pub object_bytes: usize,
}

/// The parsed head of a response.
struct ReplyHead {
    length: usize,
    status: u16,
    body_bytes: usize,
    /// The body was transferred by RDMA.
    moved: bool,
    close: bool,
}

fn invalid(message: String) -> io::Error {
    io::Error::new(io::ErrorKind::InvalidData, message)
}

fn parse_head(bytes: &[u8], method: &str) -> io::Result<Option<ReplyHead>> {
    let mut headers = [httparse::EMPTY_HEADER; 64];
    let mut response = httparse::Response::new(&mut headers);
    let length = match response
        .parse(bytes)
        .map_err(|error| invalid(format!("malformed response header: {error}")))?
    {
        httparse::Status::Partial => return Ok(None),
        httparse::Status::Complete(length) => length,
    };
    let value = |name: &str| {
        let found = response.headers.iter().find(|header| header.name.eq_ignore_ascii_case(name));
        found.and_then(|header| std::str::from_utf8(header.value).ok())
    };
    let status = response.code.unwrap_or(0);
    let bodiless = method == "HEAD" || status == 204 || status == 304;
    let body_bytes = match value("content-length") {
        _ if bodiless => 0,
        Some(text) => text
            .parse()
            .map_err(|_| invalid(format!("content-length is '{text}', expected a number")))?,
        None => return Err(invalid(format!("a response with status {status} has no content-length"))),
    };
    let close = value("connection").is_some_and(|text| text.eq_ignore_ascii_case("close"));
    let moved = value("x-amz-rdma-reply").is_some_and(|reply| reply != "501");
    Ok(Some(ReplyHead {
        length,
        status,
        body_bytes,
        moved,
        close,
    }))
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
        let token = region.as_ref().map(|region| region.remote().token()).unwrap_or_default();
        let connection = match self.connection.take() {
            Some(connection) => connection,
            None => Connection::open(&self.runtime, &self.endpoint).await?,
        };
        let exchange = exchange(&connection, self.head(&call, &token), &call);
        let (mut reply, moved, close) = match self.runtime.timeout(REQUEST_TIMEOUT, exchange).await {
            Ok(result) => result?,
            Err(_) => {
                return Err(io::Error::new(
                    io::ErrorKind::TimedOut,
                    format!("no response within {REQUEST_TIMEOUT:?}"),
                ));
            }
        };
        if !close {
            self.connection = Some(connection);
        }
        if let Some(region) = region {
            if !moved && reply.status < 300 {
                return Err(invalid("the server declined the RDMA transfer: see x-amz-rdma-detail".to_owned()));
            }
            if call.method == "GET" && moved {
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

    fn head(&mut self, call: &Call<'_>, token: &str) -> Bytes {
        let host = &self.endpoint.host;
        let request = Signable {
            method: call.method,
            host,
            path: call.path,
            query: call.query,
            body: &call.body,
            token,
        };
        let signed = self.signer.sign(&request, self.runtime.wall_ms());
        let token = match token {
            "" => String::new(),
            token => format!("x-amz-rdma-token: {token}\r\n"),
        };
        let separator = if call.query.is_empty() { "" } else { "?" };
        let text = format!(
            "{} {}{separator}{} HTTP/1.1\r\nhost: {host}\r\nx-amz-date: {}\r\nx-amz-content-sha256: {}\r\nauthorization: {}\r\n{token}content-length: {}\r\n\r\n",
            call.method,
            call.path,
            call.query,
            signed.date,
            signed.content_sha256,
            signed.authorization,
            call.body.len()
        );
        Bytes::from(text)
    }
}

async fn exchange(connection: &Connection, head: Bytes, call: &Call<'_>) -> io::Result<(Reply, bool, bool)> {
    let mut buffers = vec![head];
    if !call.body.is_empty() {
        buffers.push(call.body.clone());
    }
    connection.send(buffers).await?;
    let mut received = Vec::new();
    let mut buffer = AlignedBuffer::with_capacity(RECEIVE_BYTES);
    let mut head = None;
    loop {
        if head.is_none() {
            head = parse_head(&received, call.method)?;
        }
        if let Some(head) = &head {
            let end = head.length + head.body_bytes;
            if received.len() >= end {
                received.truncate(end);
                let body = Bytes::from(received.split_off(head.length));
                return Ok((Reply { status: head.status, body }, head.moved, head.close));
            }
            received.reserve(end - received.len());
        }
        buffer.set_len(0);
        let (filled, count) = connection.receive(buffer).await?;
        if count == 0 {
            return Err(io::Error::new(
                io::ErrorKind::UnexpectedEof,
                format!("the server closed the connection after {} bytes of a response", received.len()),
            ));
        }
        received.extend_from_slice(filled.as_slice());
        buffer = filled;
    }
}
