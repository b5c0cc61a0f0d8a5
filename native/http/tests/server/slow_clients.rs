//! Slow and idle clients do not close a server to others. In simulated time, over a real coordinator and its memory for bodies.

#[allow(dead_code, reason = "these tests use only the simulated drives")]
#[path = "../../../object/tests/support/mod.rs"]
mod support;

use crate::client::{Answer, Ask, Client};
use crate::world::{Recorder, tables};
use futures_util::future::join_all;
use openlake_http::{Limits, Server, ServerOptions};
use openlake_io::Runtime;
use openlake_object::{Condition, LinkedStore, Store};
use std::cell::RefCell;
use std::rc::Rc;
use std::time::Duration;
use support::body::pattern;
use support::upload::{KEY, metadata, part};

const LIVE: &str = "GET /-/live HTTP/1.1\r\nhost: a\r\n\r\n";
const SECOND: Duration = Duration::from_secs(1);
const KIB: usize = 1024;

/// A server with a bucket called `bucket`.
#[derive(Clone)]
pub struct Node {
    pub runtime: Runtime,
    pub server: Server,
    pub control: Rc<Recorder>,
    pub store: Store,
    pub world: Rc<support::world::World>,
}

impl Node {
    pub async fn client(&self) -> Client {
        Client::connect(&self.runtime, self.server.local_address()).await
    }
    pub async fn ask(&self, ask: Ask) -> Answer {
        self.client().await.ask(ask).await
    }
    /// Asks for an object, and reads nothing of the reply yet.
    pub async fn start_download(&self, target: &'static str) -> Client {
        let client = self.client().await;
        client.send(Ask::new("GET", target).bytes(&client.signer())).await;
        client
    }
    async fn probe(&self) -> u16 {
        let mut client = self.client().await;
        client.send(LIVE).await;
        client.read(false).await.status
    }
    /// Sends an upload at `bytes` per second from a separate task, and returns the response.
    fn upload_slowly(&self, form: Form, bytes: usize) -> Rc<RefCell<Option<Answer>>> {
        let answer = Rc::new(RefCell::new(None));
        let (node, told) = (self.clone(), answer.clone());
        self.runtime.spawn(async move {
            let mut client = node.client().await;
            client.send(form.head(&client)).await;
            let socket = client.socket.clone();
            let sender = node.runtime.clone();
            node.runtime.spawn(async move {
                while socket.send(vec![vec![b'x'; bytes].into()]).await.is_ok() {
                    sender.sleep(SECOND).await;
                }
            });
            told.replace(Some(client.read(false).await));
        });
        answer
    }
}

/// How an upload declares its length.
#[derive(Clone, Copy, Debug)]
enum Form {
    ContentLength,
    Chunked,
    /// A document for the control plane.
    Document,
    /// The same without a length.
    ChunkedDocument,
}

impl Form {
    /// Of 300 KiB.
    fn head(self, client: &Client) -> String {
        let put = Ask::new("PUT", "/bucket/slow");
        let length = (300 * KIB).to_string();
        match self {
            Form::ContentLength => {
                put.header("content-length", &length)
                    .payload("UNSIGNED-PAYLOAD")
                    .head(&client.signer())
                    .0
            }
            Form::Chunked => {
                let put = put
                    .header("transfer-encoding", "chunked")
                    .header("x-amz-decoded-content-length", &length);
                let head = put.payload("STREAMING-UNSIGNED-PAYLOAD-TRAILER").head(&client.signer()).0;
                format!("{head}50000\r\n{:x}\r\n", 300 * KIB)
            }
            Form::Document => {
                let post = Ask::new("POST", "/bucket?delete").header("content-length", &length);
                post.payload("UNSIGNED-PAYLOAD").head(&client.signer()).0
            }
            Form::ChunkedDocument => {
                let post = Ask::new("POST", "/bucket?delete").header("transfer-encoding", "chunked");
                let head = post.payload("UNSIGNED-PAYLOAD").head(&client.signer()).0;
                format!("{head}{:x}\r\n{}\r\n{:x}\r\n", 100 * KIB, "x".repeat(100 * KIB), 200 * KIB)
            }
        }
    }
}

/// Runs a test in simulated time. `body_bytes`: the memory for bodies.
pub fn with_node(connections: u32, body_bytes: usize, test: impl AsyncFnOnce(Node) + 'static) {
    with_node_of((2, 2), connections, body_bytes, test);
}

/// The same with an erasure set of these data and parity shards.
pub fn with_node_of((data, parity): (u8, u8), connections: u32, body_bytes: usize, test: impl AsyncFnOnce(Node) + 'static) {
    support::run(async move |runtime| {
        let world = support::world::World::new(&runtime, 1, 1, data, parity);
        world.body_bytes.set(body_bytes);
        world.deadline.set(5 * SECOND);
        let store = world.store(0);
        store.catalog.create_bucket("bucket").await.expect("create");
        let limits = Limits {
            connections,
            ..Limits::default()
        };
        let options = ServerOptions {
            listen: ([127, 0, 0, 1], 0).into(),
            tables: tables(limits),
            logs: std::sync::Arc::default(),
            load: std::sync::Arc::default(),
        };
        let control = Rc::new(Recorder::default());
        let server = Server::start(&runtime, &LinkedStore::without_links(store.clone()), control.clone(), options).expect("binds");
        server.open();
        test(Node {
            runtime,
            server,
            control,
            store,
            world,
        })
        .await;
    });
}

#[test]
fn idle_connections_block_no_new_ones() {
    with_node(100, 64 << 20, async |node| {
        let mut idle = join_all((0..100).map(|_| node.client())).await;
        node.runtime.sleep(SECOND).await;
        // These two are used once more, so they are not the ones that have been idle longest.
        for client in &mut idle[..2] {
            assert_eq!(client.ask(Ask::new("GET", "/bucket/k")).await.error().1, "NoSuchKey");
        }
        let mut others = Vec::new();
        for _ in 0..50 {
            let mut client = node.client().await;
            assert_eq!(client.ask(Ask::new("GET", "/bucket/k")).await.error().1, "NoSuchKey");
            others.push(client);
        }
        node.runtime.sleep(SECOND).await;
        assert_eq!(node.server.counters().connections, 100);
        for client in idle[..2].iter_mut().chain(&mut others) {
            assert_eq!(client.ask(Ask::new("GET", "/bucket/k")).await.error().1, "NoSuchKey");
        }
        let closed = join_all(idle[2..].iter_mut().map(async |client| {
            let closed = node.runtime.timeout(SECOND, client.is_closed()).await;
            usize::from(closed.is_ok())
        }));
        assert_eq!(closed.await.iter().sum::<usize>(), 50);
    });
}

#[test]
fn if_all_connections_are_busy_new_ones_get_an_error_and_probes_are_answered() {
    with_node(20, 64 << 20, async |node| {
        let uploads: Vec<_> = (0..20).map(|_| node.upload_slowly(Form::ContentLength, 4096)).collect();
        node.runtime.sleep(SECOND).await;
        let answer = node.ask(Ask::new("GET", "/bucket/k")).await;
        assert_eq!(answer.error(), (503, "SlowDown".to_owned()));
        assert_eq!(
            (answer.header("retry-after"), answer.header("connection")),
            (Some("1"), Some("close"))
        );
        // More silent connections than are served beyond the limit.
        let mut silent = join_all((0..200).map(|_| node.client())).await;
        assert_eq!(node.probe().await, 200);
        node.runtime.sleep(SECOND / 10).await;
        let open = node.server.counters().connections;
        assert!((21..100).contains(&open), "{open} connections: only the oldest had to go");
        node.runtime.sleep(SECOND * 14 / 10).await;
        assert_eq!(node.server.counters().connections, 20, "they had a second to ask");
        assert!(silent[199].is_closed().await);
        // The 300 KiB take 75 seconds.
        node.runtime.sleep(SECOND * 80).await;
        assert!(
            uploads
                .iter()
                .all(|upload| upload.borrow().as_ref().is_some_and(|answer| answer.status == 200))
        );
        assert_eq!(node.ask(Ask::new("GET", "/bucket/slow")).await.body.len(), 300 * KIB);
    });
}

#[test]
fn slow_uploads_give_way_where_others_wait_for_memory() {
    for form in [Form::ContentLength, Form::Chunked, Form::Document] {
        with_node(4096, 10 << 20, async move |node| {
            let uploads: Vec<_> = (0..45).map(|_| node.upload_slowly(form, 1)).collect();
            node.runtime.sleep(SECOND / 10).await;
            for number in 0..5 {
                let began = node.runtime.now();
                let bytes = pattern(number, 300 * KIB);
                assert_eq!(node.ask(Ask::new("PUT", "/bucket/k").body(&bytes)).await.status, 200, "{form:?}");
                let waited = node.runtime.now().since(began);
                assert!(waited < SECOND * 4, "{form:?}: {waited:?}");
                assert!(node.ask(Ask::new("GET", "/bucket/k")).await.body == bytes);
            }
            let gone: Vec<_> = uploads.iter().filter_map(|upload| upload.borrow_mut().take()).collect();
            assert!(!gone.is_empty(), "{form:?}");
            for answer in gone {
                assert_eq!(answer.error(), (503, "SlowDown".to_owned()), "{}", answer.text());
                assert_eq!(answer.header("retry-after"), Some("1"));
            }
        });
    }
}

#[test]
fn documents_without_a_length_wait_for_memory_too() {
    with_node(4096, 10 << 20, async |node| {
        let documents: Vec<_> = (0..45).map(|_| node.upload_slowly(Form::ChunkedDocument, 1)).collect();
        node.runtime.sleep(SECOND * 10).await;
        let refused: Vec<_> = documents.iter().filter_map(|document| document.borrow_mut().take()).collect();
        assert!(refused.len() > 30, "{} were refused", refused.len());
        assert!(refused.iter().all(|answer| answer.error() == (503, "SlowDown".to_owned())));
    });
}

#[test]
fn an_upload_may_be_slow_but_not_endless() {
    for form in [Form::ContentLength, Form::Chunked] {
        with_node(4096, 10 << 20, async move |node| {
            let [steady, drop_by_drop] = [3000, 1].map(|bytes| node.upload_slowly(form, bytes));
            node.runtime.sleep(SECOND * 59).await;
            assert!(drop_by_drop.borrow().is_none());
            node.runtime.sleep(SECOND * 3).await;
            let answer = drop_by_drop.take().expect("it ended");
            assert_eq!(answer.error(), (400, "RequestTimeout".to_owned()));
            assert!(answer.text().contains("of the body in 60 s"), "{}", answer.text());
            assert!(steady.borrow().is_none(), "{form:?}");
            node.runtime.sleep(SECOND * 60).await;
            let answer = steady.take().expect("it ended");
            match form {
                Form::ContentLength => assert_eq!(answer.status, 200),
                // It has no proper end.
                _ => assert_eq!(answer.status, 400, "{}", answer.text()),
            }
        });
    }
}

#[test]
fn a_reader_may_pause_for_minutes() {
    with_node(4096, 10 << 20, async |node| {
        let bytes = pattern(1, 8 << 20);
        assert_eq!(node.ask(Ask::new("PUT", "/bucket/big").body(&bytes)).await.status, 200);
        let mut readers = join_all((0..10).map(|_| node.start_download("/bucket/big"))).await;
        for _ in 0..9 {
            node.runtime.sleep(SECOND * 60).await;
            // What was read ahead for them was dropped, so there is memory for others.
            let small = pattern(2, 300 * KIB);
            let began = node.runtime.now();
            let puts = join_all((0..20).map(|_| node.ask(Ask::new("PUT", "/bucket/k").body(&small)))).await;
            assert!(puts.iter().all(|answer| answer.status == 200) && node.runtime.now().since(began) < SECOND / 2);
        }
        for client in &mut readers {
            assert!(client.read(false).await.body == bytes);
        }
    });
}

#[test]
fn paused_downloads_hold_no_memory() {
    // There is memory for 30 of them.
    with_node(4096, 10 << 20, async |node| {
        let bytes = pattern(1, 8 << 20);
        assert_eq!(node.ask(Ask::new("PUT", "/bucket/big").body(&bytes)).await.status, 200);
        let mut readers = Vec::new();
        for _ in 0..4 {
            readers.extend(join_all((0..25).map(|_| node.start_download("/bucket/big"))).await);
            // Unlike the Linux kernel, the simulated network accepts the last bytes of its receive window one by one.
            node.runtime.sleep(SECOND * 30).await;
        }
        let small = pattern(2, 300 * KIB);
        let began = node.runtime.now();
        for _ in 0..3 {
            let puts = join_all((0..20).map(|_| node.ask(Ask::new("PUT", "/bucket/k").body(&small)))).await;
            assert!(puts.iter().all(|answer| answer.status == 200));
            assert!(node.ask(Ask::new("GET", "/bucket/k")).await.body == small);
        }
        let waited = node.runtime.now().since(began);
        assert!(waited < SECOND / 2, "{waited:?}");
        for client in &mut readers {
            assert!(client.read(false).await.body == bytes);
        }
    });
}

#[test]
fn a_download_of_a_multipart_object_resumes_where_it_paused() {
    with_node(4096, 10 << 20, async |node| {
        let bucket = node.store.bucket("bucket").await.expect("a bucket");
        let upload = node.store.create_upload(bucket, &KEY, metadata()).await.expect("an upload");
        // The last one is shorter than what is sent at once.
        let parts = [(1, 5 << 20), (2, (5 << 20) + 12_345), (3, 70_001)].map(|(seed, length)| pattern(seed, length));
        let mut done = Vec::new();
        for (number, bytes) in (1..).zip(&parts) {
            done.push(part(&node.store, bucket, upload, number, bytes).await.expect("a part"));
        }
        let complete = node.store.complete_upload(bucket, &KEY, upload, &done, Condition::None);
        complete.await.expect("complete");
        let mut client = node.start_download("/bucket/videos/long.mp4").await;
        let answer = client.read_with_pauses(200 * KIB, SECOND * 2).await;
        assert!(answer.body == parts.concat(), "{} bytes", answer.body.len());
    });
}

#[test]
fn a_paused_download_of_a_replaced_object_ends_or_resumes_but_mixes_no_versions() {
    with_node(4096, 10 << 20, async |node| {
        let [old, new] = [1, 2].map(|seed| pattern(seed, 8 << 20));
        assert_eq!(node.ask(Ask::new("PUT", "/bucket/big").body(&old)).await.status, 200);
        let mut client = node.start_download("/bucket/big").await;
        node.runtime.sleep(SECOND * 2).await;
        assert_eq!(node.ask(Ask::new("PUT", "/bucket/big").body(&new)).await.status, 200);
        node.runtime.sleep(SECOND * 300).await;
        let answer = client.read(false).await;
        assert!(!answer.body.is_empty() && old.starts_with(&answer.body));
        assert!(answer.body.len() == old.len() || client.is_closed().await);
        assert!(node.ask(Ask::new("GET", "/bucket/big")).await.body == new);
    });
}
