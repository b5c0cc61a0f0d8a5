//! A server that follows a script, and a control plane that points to it.

use bytes::{Buf, Bytes};
use futures_util::future::LocalBoxFuture;
use openlake_io::{AlignedBuffer, Runtime, SimOptions, SimWorld, Socket, http_date};
use openlake_remote::{AccessReply, AccessSource, Call, Content, Fault, HttpRemotes, Mode, Payload, RemoteBucket, RemoteError};
use openlake_remote::{ListedPage, Remotes, Target, WantedAccess};
use openlake_tls::{Room, Session};
use std::cell::{Cell, RefCell};
use std::collections::{HashMap, VecDeque};
use std::net::SocketAddr;
use std::ops::Range;
use std::rc::Rc;
use std::sync::Arc;
use std::time::Duration;

pub const SECOND: Duration = Duration::from_secs(1);
/// The time of the examples in the S3 documentation.
pub const START_MS: u64 = 1_369_353_600_000;

/// What the server does after it has read the head of a request.
pub enum Step {
    ReadBody,
    Send(Bytes),
    Wait(Duration),
    Close,
    /// As the far end of a tunnel.
    StartTls(Arc<rustls::ServerConfig>),
}

pub struct Seen {
    pub head: String,
    pub body: Vec<u8>,
    /// The number of the connection, from 1.
    pub connection: usize,
}

pub struct Bench {
    pub runtime: Runtime,
    pub address: SocketAddr,
    /// The steps for each request. HeadBucket needs none.
    pub scripts: RefCell<VecDeque<Vec<Step>>>,
    pub seen: RefCell<Vec<Seen>>,
    pub open_connections: Cell<usize>,
    pub tls: RefCell<Option<Arc<rustls::ServerConfig>>>,
    /// How far the server's clock is ahead. It refuses signatures that are not valid by it.
    pub skew_ms: Cell<i64>,
    /// The control plane's reply. Status 0: it is silent.
    pub status: Cell<u16>,
    pub fields: RefCell<HashMap<&'static str, String>>,
    pub ca: RefCell<String>,
    pub asked: Cell<usize>,
    pub heard_of_expiry: Cell<bool>,
    pub target: RefCell<Target>,
    remotes: RefCell<Option<HttpRemotes>>,
}

/// Runs a test in simulated time.
pub fn simulate(test: impl AsyncFnOnce(Rc<Bench>) + 'static) {
    let options = SimOptions {
        start_wall_ms: START_MS,
        ..SimOptions::default()
    };
    let world = SimWorld::new(1, options);
    let runtime = world.start_node(0, [10, 0, 0, 1].into());
    let bench = Bench::start(&runtime, "10.0.0.1:9000");
    world.run(&runtime, async { test(bench).await }, 3600 * SECOND);
}

/// A success gets a header of a store, unless it has one of a proxy.
pub fn send(text: impl Into<Bytes>) -> Step {
    let text = text.into();
    let is_of_store = text.starts_with(b"HTTP/1.1 2") && !text.windows(9).any(|name| name == b"x-amz-cf-");
    match text.windows(2).position(|end| end == b"\r\n").filter(|_| is_of_store) {
        Some(end) => Step::Send([&text[..end], b"\r\nx-amz-request-id: 1", &text[end..]].concat().into()),
        None => Step::Send(text),
    }
}

/// `headers`: lines that end in CRLF.
pub fn response(status: u16, headers: &str, body: &str) -> Step {
    send(format!(
        "HTTP/1.1 {status} X\r\n{headers}content-length: {}\r\n\r\n{body}",
        body.len()
    ))
}

pub fn error(status: u16, code: &str, message: &str) -> Step {
    response(
        status,
        "",
        &format!("<Error><Code>{code}</Code><Message>{message}</Message></Error>"),
    )
}

pub const LAST: &str = "<IsTruncated>false</IsTruncated><EncodingType>url</EncodingType>";

/// A listing. `end`: its other elements.
pub fn document(keys: &[&str], end: &str) -> String {
    let attributes = "<LastModified>2013-05-24T00:00:01.500Z</LastModified><ETag>&quot;e&quot;</ETag><Size>5</Size>";
    let entries: String = keys
        .iter()
        .flat_map(|key| ["<Contents><Key>", key, "</Key>", attributes, "</Contents>"])
        .collect();
    format!("<ListBucketResult xmlns=\"http://s3.amazonaws.com/doc/2006-03-01/\">{entries}{end}</ListBucketResult>")
}

/// The response to a PutObject.
pub fn stored() -> Step {
    response(200, "etag: e\r\n", "")
}

pub fn page(keys: &[&str], end: &str) -> Step {
    response(200, "", &document(keys, end))
}

pub fn keys(page: &ListedPage) -> Vec<&str> {
    page.objects.iter().map(|listed| &*listed.key).collect()
}

/// The fault of a failed call, and whether it is in doubt.
#[track_caller]
pub fn failure<T>(result: Result<T, RemoteError>) -> (Fault, bool) {
    let error = result.err().expect("the call fails");
    (error.fault, error.is_in_doubt)
}

pub struct Pieces(pub VecDeque<Result<Bytes, RemoteError>>);

impl Content for Pieces {
    fn next(&mut self) -> Call<'_, Option<Bytes>> {
        Box::pin(async { self.0.pop_front().transpose() })
    }
}

impl Pieces {
    pub fn of(bytes: &[u8]) -> Pieces {
        Pieces(bytes.chunks(100_000).map(|piece| Ok(Bytes::copy_from_slice(piece))).collect())
    }
    pub fn payload(&mut self, length: usize) -> Payload<'_> {
        Payload {
            length: length as u64,
            md5: [0; 16],
            content: self,
        }
    }
}

impl Bench {
    pub fn start(runtime: &Runtime, address: &str) -> Rc<Bench> {
        let listener = runtime.listen(address.parse().unwrap(), false).unwrap();
        let address = listener.local_address().unwrap();
        let fields = [
            ("service", "1"),
            ("addresses", &address.to_string()),
            ("endpoint", "http://s3.test"),
            ("signature", "Query"),
            ("host", "s3.test"),
            ("bucket-path", "/corp"),
            ("region", "us-east-1"),
            ("accept-encoding", "identity"),
            ("timeout-ms", "30000"),
            ("max-requests", "8"),
            ("access-key", "AKIAIOSFODNN7EXAMPLE"),
            ("secret-key", "wJalrXUtnFEMI/K7MDENG/bPxRfiCYEXAMPLEKEY"),
        ];
        let bench = Rc::new(Bench {
            runtime: runtime.clone(),
            address,
            scripts: RefCell::default(),
            seen: RefCell::default(),
            open_connections: Cell::new(0),
            tls: RefCell::default(),
            skew_ms: Cell::new(0),
            status: Cell::new(200),
            fields: RefCell::new(fields.into_iter().map(|(name, value)| (name, value.to_owned())).collect()),
            ca: RefCell::default(),
            asked: Cell::new(0),
            heard_of_expiry: Cell::new(false),
            target: RefCell::new(Target {
                remote: "origin".to_owned(),
                bucket: "corp".to_owned(),
                prefix: "p/".to_owned(),
                mode: Mode::WriteBack,
            }),
            remotes: RefCell::default(),
        });
        bench.forget();
        let server = bench.clone();
        runtime.spawn(async move {
            for number in 1.. {
                let ((socket, _), bench) = (listener.accept().await.unwrap(), server.clone());
                server.runtime.spawn(async move {
                    bench.open_connections.update(|count| count + 1);
                    bench.serve(socket, number).await;
                    bench.open_connections.update(|count| count - 1);
                });
            }
        });
        bench
    }

    /// Replaces the client by one that has cached nothing.
    pub fn forget(self: &Rc<Bench>) {
        self.remotes.replace(Some(HttpRemotes::new(&self.runtime, self.clone())));
    }
    pub fn set(&self, field: &'static str, value: impl ToString) {
        self.fields.borrow_mut().insert(field, value.to_string());
    }
    pub fn script(&self, steps: impl IntoIterator<Item = Step>) {
        self.scripts.borrow_mut().push_back(steps.into_iter().collect());
    }
    /// One response for each of the next requests.
    pub fn answer(&self, steps: impl IntoIterator<Item = Step>) {
        steps.into_iter().for_each(|step| self.script([Step::ReadBody, step]));
    }
    /// The methods of the requests since the last call, which must have used all scripts.
    #[track_caller]
    pub fn methods(&self) -> String {
        assert_eq!(self.scripts.borrow().len(), 0, "unused scripts");
        let seen = self.seen.take();
        seen.iter()
            .filter_map(|seen| seen.head.split(' ').next())
            .collect::<Vec<_>>()
            .join(" ")
    }
    pub fn last_head(&self) -> String {
        self.seen.borrow().last().unwrap().head.clone()
    }
    pub async fn try_open(&self) -> Result<Rc<dyn RemoteBucket>, RemoteError> {
        let (remotes, target) = (self.remotes.borrow().clone().unwrap(), self.target.borrow().clone());
        remotes.open("local", &target).await
    }
    pub async fn open(&self) -> Rc<dyn RemoteBucket> {
        self.try_open().await.unwrap()
    }
    pub async fn put(&self, bytes: &[u8]) -> Result<String, RemoteError> {
        self.open().await.put("k", &[], Pieces::of(bytes).payload(bytes.len())).await
    }
    /// Reads the object with the ETag `e`.
    pub async fn get(&self, range: Option<Range<u64>>) -> Result<Vec<u8>, RemoteError> {
        let (mut download, mut bytes) = (self.open().await.get("k", "e", range).await?, Vec::new());
        while let Some(piece) = download.content.next().await? {
            bytes.extend_from_slice(&piece);
        }
        Ok(bytes)
    }

    async fn serve(&self, socket: Socket, connection: usize) -> Option<()> {
        let room = Room {
            quiet_bytes: 16 << 10,
            busy_bytes: 128 << 10,
        };
        let config = self.tls.borrow().clone();
        let start_tls = async |config| {
            let server = rustls::ServerConnection::new(config).unwrap();
            Session::shake_hands(&socket, server.into(), Bytes::new(), room).await.ok()
        };
        let mut tls = match config {
            Some(config) => Some(start_tls(config).await?),
            None => None,
        };
        let mut unread = Bytes::new();
        let mut take = async |tls: &Option<Session>, most: usize| {
            if !unread.has_remaining() {
                let buffer = AlignedBuffer::with_capacity(64 << 10);
                let received = match tls {
                    Some(tls) => tls.receive(&socket, buffer).await,
                    None => socket.receive(buffer).await,
                };
                unread = received.ok().filter(|(_, count)| *count > 0)?.0.freeze();
            }
            Some(unread.split_to(most.min(unread.len())))
        };
        loop {
            let mut head = Vec::new();
            while !head.ends_with(b"\r\n\r\n") {
                head.extend(take(&tls, 1).await?);
            }
            let (head, place) = (String::from_utf8(head).unwrap(), self.seen.borrow().len());
            let length = between(&head, "content-length: ", '\r').map_or(0, |text| text.parse().unwrap());
            let steps = self.own_answer(&head).unwrap_or_else(|| {
                let body = Vec::new();
                self.seen.borrow_mut().push(Seen { head, body, connection });
                self.scripts.borrow_mut().pop_front().expect("a script for each request")
            });
            for step in steps {
                match (step, &tls) {
                    (Step::ReadBody, _) => {
                        let mut left: usize = length;
                        while left > 0 {
                            let piece = take(&tls, left).await?;
                            left -= piece.len();
                            self.seen.borrow_mut()[place].body.extend_from_slice(&piece);
                        }
                    }
                    (Step::Send(bytes), Some(tls)) => tls.send(&socket, vec![bytes]).await.ok()?,
                    (Step::Send(bytes), None) => socket.send(vec![bytes]).await.ok()?,
                    (Step::Wait(time), _) => self.runtime.sleep(time).await,
                    (Step::Close, _) => return None,
                    (Step::StartTls(config), _) => tls = Some(start_tls(config).await?),
                }
            }
        }
    }

    /// To HeadBucket, and to a request whose signature has expired or lasts for more than a day.
    fn own_answer(&self, head: &str) -> Option<Vec<Step>> {
        let now = self.runtime.wall_ms().saturating_add_signed(self.skew_ms.get()) / 1000;
        let is_valid = expiry_of(head).is_none_or(|expiry| expiry >= now && expiry <= now + 86_400);
        let line = head.replacen("http://s3.test", "", 1);
        let is_head_bucket = line.starts_with("HEAD /corp?") || line.starts_with("HEAD /corp ");
        let date = format!("date: {}\r\n", http_date::http_date(now));
        (!is_valid || is_head_bucket).then(|| vec![response(if is_valid { 200 } else { 403 }, &date, "")])
    }
}

/// In seconds since 1970.
pub fn expiry_of(head: &str) -> Option<u64> {
    if let Some(date) = between(head, "x-amz-date: ", '\r') {
        return Some(http_date::parse_basic(date).unwrap() + 15 * 60);
    }
    let seconds: u64 = between(head, "X-Amz-Expires=", '&')?.parse().unwrap();
    Some(http_date::parse_basic(between(head, "X-Amz-Date=", '&')?).unwrap() + seconds)
}

fn between<'a>(text: &'a str, start: &str, end: char) -> Option<&'a str> {
    text.split_once(start)?.1.split(end).next()
}

impl AccessSource for Bench {
    fn ask(&self, wanted: WantedAccess) -> LocalBoxFuture<'_, Option<AccessReply>> {
        Box::pin(async move {
            self.asked.update(|count| count + 1);
            self.heard_of_expiry.set(wanted.are_keys_expired);
            self.runtime
                .sleep(if self.status.get() == 0 { 5 * SECOND } else { SECOND / 1000 })
                .await;
            let fields = self.fields.borrow();
            let is_known = wanted.known_service == fields["service"];
            (self.status.get() != 0).then(|| AccessReply {
                status: self.status.get(),
                fields: fields.iter().map(|(name, value)| (name.to_string(), value.clone())).collect(),
                body: if is_known { Bytes::new() } else { self.ca.borrow().clone().into() },
            })
        })
    }
}
