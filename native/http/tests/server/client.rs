//! A client that signs requests and can send exactly the bytes that a test wants.

use crate::certificate::NAME;
use bytes::{Bytes, BytesMut};
pub use openlake_checksum::hex;
use openlake_checksum::sha256::{digest, hmac};
use openlake_io::{AlignedBuffer, Runtime, Socket};
use openlake_tls::{Room, Session};
use rustls::{ClientConfig, ClientConnection, Connection};
use std::cell::RefCell;
use std::net::SocketAddr;
use std::sync::Arc;
use std::time::Duration;

pub const ACCESS_KEY: &str = "test-key";
pub const SECRET_KEY: &str = "test-secret";
pub const REGION: &str = "us-east-1";

/// The signing key of a day.
#[derive(Clone)]
pub struct Signer {
    pub access_key: &'static str,
    pub timestamp: String,
    pub scope: String,
    key: [u8; 32],
}

impl Signer {
    pub fn at(wall_ms: u64) -> Signer {
        Signer::of_region(wall_ms, REGION)
    }
    /// The same with other keys.
    pub fn of(self, access_key: &'static str, secret_key: &str) -> Signer {
        let mut key = hmac(format!("AWS4{secret_key}").as_bytes(), &self.timestamp.as_bytes()[..8]);
        for part in [REGION, "s3", "aws4_request"] {
            key = hmac(&key, part.as_bytes());
        }
        Signer { access_key, key, ..self }
    }
    /// The same for another service than S3.
    pub fn for_service(self, service: &str, secret_key: &str) -> Signer {
        let mut key = hmac(format!("AWS4{secret_key}").as_bytes(), &self.timestamp.as_bytes()[..8]);
        for part in [REGION, service, "aws4_request"] {
            key = hmac(&key, part.as_bytes());
        }
        let scope = self.scope.replace("/s3/", &format!("/{service}/"));
        Signer { scope, key, ..self }
    }
    pub fn of_region(wall_ms: u64, region: &str) -> Signer {
        let seconds = wall_ms / 1000;
        let (mut days, mut year) = (seconds / 86_400, 1970);
        let leap = |year: u64| year.is_multiple_of(4) && (!year.is_multiple_of(100) || year.is_multiple_of(400));
        while days >= 365 + u64::from(leap(year)) {
            days -= 365 + u64::from(leap(year));
            year += 1;
        }
        let lengths = [31, 28 + u64::from(leap(year)), 31, 30, 31, 30, 31, 31, 30, 31, 30, 31];
        let mut month = 0;
        while days >= lengths[month] {
            days -= lengths[month];
            month += 1;
        }
        let date = format!("{year:04}{:02}{:02}", month + 1, days + 1);
        let timestamp = format!("{date}T{:02}{:02}{:02}Z", seconds / 3600 % 24, seconds / 60 % 60, seconds % 60);
        let mut key = hmac(format!("AWS4{SECRET_KEY}").as_bytes(), date.as_bytes());
        for part in [region, "s3", "aws4_request"] {
            key = hmac(&key, part.as_bytes());
        }
        Signer {
            access_key: ACCESS_KEY,
            timestamp,
            scope: format!("{date}/{region}/s3/aws4_request"),
            key,
        }
    }
    pub fn sign(&self, text: &str) -> String {
        hex(&hmac(&self.key, text.as_bytes()))
    }
    /// The signature of a chunk or a trailer.
    pub fn sign_chunk(&self, purpose: &str, previous: &str, middle: &str, bytes: &[u8]) -> String {
        self.sign(&format!(
            "AWS4-HMAC-SHA256-{purpose}\n{}\n{}\n{previous}\n{middle}{}",
            self.timestamp,
            self.scope,
            hex(&digest(bytes))
        ))
    }
}

/// A request to be signed. The target must be in canonical form.
pub struct Ask {
    pub method: &'static str,
    pub target: String,
    pub headers: Vec<(String, String)>,
    pub body: Vec<u8>,
    /// `x-amz-content-sha256`; if empty, the hash of the body.
    pub payload: String,
}

impl Ask {
    pub fn new(method: &'static str, target: &str) -> Ask {
        Ask {
            method,
            target: target.to_owned(),
            headers: Vec::new(),
            body: Vec::new(),
            payload: String::new(),
        }
    }
    pub fn header(mut self, name: &str, value: &str) -> Ask {
        self.headers.push((name.to_owned(), value.to_owned()));
        self
    }
    pub fn body(mut self, body: &[u8]) -> Ask {
        self.body = body.to_vec();
        self
    }
    pub fn payload(mut self, payload: &str) -> Ask {
        self.payload = payload.to_owned();
        self
    }
    /// The signed head, and its signature.
    pub fn head(&self, signer: &Signer) -> (String, String) {
        let payload = if self.payload.is_empty() {
            hex(&digest(&self.body))
        } else {
            self.payload.clone()
        };
        let mut headers = self.headers.clone();
        headers.push(("host".to_owned(), "localhost".to_owned()));
        headers.push(("x-amz-date".to_owned(), signer.timestamp.clone()));
        headers.push(("x-amz-content-sha256".to_owned(), payload.clone()));
        headers.sort();
        let names = headers.iter().map(|(name, _)| name.as_str()).collect::<Vec<_>>().join(";");
        let lines: String = headers.iter().map(|(name, value)| format!("{name}:{}\n", value.trim())).collect();
        let (path, query) = self.target.split_once('?').unwrap_or((&self.target, ""));
        let mut pairs: Vec<String> = query
            .split('&')
            .filter(|pair| !pair.is_empty())
            .map(|pair| if pair.contains('=') { pair.to_owned() } else { format!("{pair}=") })
            .collect();
        pairs.sort();
        let canonical = format!("{}\n{path}\n{}\n{lines}\n{names}\n{payload}", self.method, pairs.join("&"));
        let signature = signer.sign(&format!(
            "AWS4-HMAC-SHA256\n{}\n{}\n{}",
            signer.timestamp,
            signer.scope,
            hex(&digest(canonical.as_bytes()))
        ));
        let mut head = format!("{} {} HTTP/1.1\r\n", self.method, self.target);
        for (name, value) in &headers {
            head.push_str(&format!("{name}: {value}\r\n"));
        }
        let (access_key, scope) = (signer.access_key, &signer.scope);
        head.push_str(&format!(
            "authorization: AWS4-HMAC-SHA256 Credential={access_key}/{scope}, SignedHeaders={names}, Signature={signature}\r\n"
        ));
        let framed = self
            .headers
            .iter()
            .any(|(name, _)| name == "content-length" || name == "transfer-encoding");
        if !framed && (self.method == "PUT" || self.method == "POST" || !self.body.is_empty()) {
            head.push_str(&format!("content-length: {}\r\n", self.body.len()));
        }
        (head + "\r\n", signature)
    }
    /// The whole request.
    pub fn bytes(&self, signer: &Signer) -> Vec<u8> {
        [self.head(signer).0.as_bytes(), &self.body].concat()
    }
}

/// A reply.
#[derive(Debug)]
pub struct Answer {
    pub status: u16,
    pub headers: Vec<(String, String)>,
    pub body: Vec<u8>,
}

impl Answer {
    pub fn header(&self, name: &str) -> Option<&str> {
        self.headers
            .iter()
            .find(|(known, _)| known == name)
            .map(|(_, value)| value.as_str())
    }
    pub fn text(&self) -> String {
        String::from_utf8_lossy(&self.body).into_owned()
    }
    /// Status and error code.
    pub fn error(&self) -> (u16, String) {
        let text = self.text();
        let code = text
            .split_once("<Code>")
            .and_then(|(_, rest)| rest.split_once("</Code>"))
            .map(|(code, _)| code.to_owned());
        (self.status, code.unwrap_or_default())
    }
}

thread_local! {
    /// Set while clients of this thread use TLS.
    pub static TLS: RefCell<Option<Arc<ClientConfig>>> = const { RefCell::new(None) };
}

/// The URL scheme in replies to the clients of this thread.
pub fn scheme() -> &'static str {
    if TLS.with_borrow(Option::is_some) { "https" } else { "http" }
}

/// One connection.
pub struct Client {
    pub socket: Socket,
    pub session: Option<Session>,
    held: BytesMut,
    runtime: Runtime,
}

impl Client {
    pub async fn connect(runtime: &Runtime, address: SocketAddr) -> Client {
        let config = TLS.with_borrow(Clone::clone);
        Client::connect_with(runtime, address, config).await.expect("the server listens")
    }
    /// With TLS or without.
    pub async fn connect_with(runtime: &Runtime, address: SocketAddr, tls: Option<Arc<ClientConfig>>) -> Result<Client, String> {
        let socket = runtime.connect(address).await.map_err(|error| error.to_string())?;
        let session = match tls {
            None => None,
            Some(config) => {
                let name = NAME.try_into().expect("a name");
                let connection = Connection::Client(ClientConnection::new(config, name).expect("a sound configuration"));
                let room = Room {
                    quiet_bytes: 4096,
                    busy_bytes: 100_000,
                };
                let session = Session::shake_hands(&socket, connection, Bytes::new(), room).await;
                Some(session.map_err(|reason| format!("{reason:?}"))?)
            }
        };
        Ok(Client {
            socket,
            session,
            held: BytesMut::new(),
            runtime: runtime.clone(),
        })
    }
    pub fn signer(&self) -> Signer {
        Signer::at(self.runtime.wall_ms())
    }
    pub async fn send(&self, bytes: impl Into<Vec<u8>>) {
        let parts = vec![Bytes::from(bytes.into())];
        let sent = match &self.session {
            None => self.socket.send(parts).await,
            Some(session) => session.send(&self.socket, parts).await,
        };
        sent.expect("the server takes bytes");
    }
    /// Receives more; false at the end of the connection.
    async fn receive(&mut self) -> bool {
        let buffer = AlignedBuffer::with_capacity(64 * 1024);
        let received = match &self.session {
            None => self.socket.receive(buffer).await,
            Some(session) => session.receive(&self.socket, buffer).await,
        };
        match received {
            Ok((buffer, length)) if length > 0 => {
                self.held.extend_from_slice(buffer.as_slice());
                true
            }
            _ => false,
        }
    }
    /// Whether the server closed the connection without sending more.
    pub async fn is_closed(&mut self) -> bool {
        self.held.is_empty() && !self.receive().await
    }
    /// The head of a reply.
    pub async fn read_head(&mut self) -> String {
        loop {
            if let Some(end) = self.held.windows(4).position(|window| window == b"\r\n\r\n") {
                return String::from_utf8(self.held.split_to(end + 4).to_vec()).unwrap();
            }
            assert!(self.receive().await, "the server closed inside a head: {:?}", self.held);
        }
    }
    /// A whole reply. `bodiless`: to a HEAD.
    pub async fn read(&mut self, bodiless: bool) -> Answer {
        self.read_pausing(bodiless, usize::MAX, Duration::ZERO).await
    }
    /// A whole reply, with a pause after each `bytes` or a little more.
    pub async fn read_with_pauses(&mut self, bytes: usize, pause: Duration) -> Answer {
        self.read_pausing(false, bytes, pause).await
    }
    async fn read_pausing(&mut self, bodiless: bool, bytes: usize, pause: Duration) -> Answer {
        let head = self.read_head().await;
        let mut lines = head.trim_end().split("\r\n");
        let status: u16 = lines
            .next()
            .and_then(|line| line.split(' ').nth(1))
            .and_then(|status| status.parse().ok())
            .unwrap();
        let headers: Vec<(String, String)> = lines
            .map(|line| {
                line.split_once(": ")
                    .map(|(name, value)| (name.to_owned(), value.to_owned()))
                    .unwrap()
            })
            .collect();
        let mut answer = Answer {
            status,
            headers,
            body: Vec::new(),
        };
        let length: usize = answer.header("content-length").map_or(0, |length| length.parse().unwrap());
        let mut next_pause = bytes;
        while !bodiless && answer.body.len() < length {
            if answer.body.len() >= next_pause {
                self.runtime.sleep(pause).await;
                next_pause = answer.body.len().saturating_add(bytes);
            }
            if self.held.is_empty() && !self.receive().await {
                break;
            }
            let missing = length - answer.body.len();
            let taken = self.held.split_to(self.held.len().min(missing));
            answer.body.extend_from_slice(&taken);
        }
        answer
    }
    /// The chunks of a body whose head was read. `None`: the connection ended before the last one.
    pub async fn read_chunks(&mut self) -> Option<Vec<Vec<u8>>> {
        let mut chunks = Vec::new();
        loop {
            let mut line = Vec::new();
            while !line.ends_with(b"\r\n") {
                line.extend(self.take(1).await?);
            }
            let length = usize::from_str_radix(std::str::from_utf8(&line).unwrap().trim_end(), 16).unwrap();
            let chunk = self.take(length).await?;
            assert_eq!(self.take(2).await?, b"\r\n");
            if length == 0 {
                return Some(chunks);
            }
            chunks.push(chunk);
        }
    }
    /// All bytes until the server closes the connection.
    pub async fn read_to_end(&mut self) -> Vec<u8> {
        while self.receive().await {}
        self.held.split().to_vec()
    }
    async fn take(&mut self, length: usize) -> Option<Vec<u8>> {
        while self.held.len() < length {
            self.receive().await.then_some(())?;
        }
        Some(self.held.split_to(length).to_vec())
    }
    /// Sends a signed request and reads the reply.
    pub async fn ask(&mut self, ask: Ask) -> Answer {
        self.send(ask.bytes(&self.signer())).await;
        self.read(ask.method == "HEAD").await
    }
}
