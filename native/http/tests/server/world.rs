//! Runs a test against a server under each I/O engine that this machine has.

use crate::certificate::{Ca, ready};
use crate::client::{ACCESS_KEY, Answer, Ask, Client, REGION, SECRET_KEY, TLS};
use crate::memory::Memory;
use bytes::Bytes;
use futures_util::FutureExt;
use futures_util::future::LocalBoxFuture;
use openlake_http::{
    AbortedResponse, ClientTls, Control, ControlReply, ControlRequest, ErrorText, HeaderRule, Identity, KeyUse, Limits, LoadLedger,
    NoReply, Server, ServerOptions, SlowRequest, Tables,
};
use openlake_io::{EngineKind, Runtime};
use rustls::version::TLS13;
use std::cell::{Cell, RefCell};
use std::rc::Rc;
use std::sync::Arc;
use std::time::Duration;

pub const PROBE: &str = "GET /-/live HTTP/1.1\r\nhost: a\r\n\r\n";
const TEMPLATE: &str = "<Error><Code>{code}</Code><Message>{message}</Message>{elements}<Resource>{resource}</Resource><RequestId>{request_id}</RequestId></Error>";

thread_local! {
    /// What servers of this thread are given.
    static SERVER_TLS: RefCell<Option<ClientTls>> = const { RefCell::new(None) };
}

/// A control plane that records what it is asked.
#[derive(Default)]
pub struct Recorder {
    pub asked: RefCell<Vec<ControlRequest>>,
    pub slow: RefCell<Vec<SlowRequest>>,
    pub aborted: RefCell<Vec<AbortedResponse>>,
    pub uses: RefCell<Vec<KeyUse>>,
    /// Of the access log.
    pub lines: RefCell<Vec<String>>,
    /// Of the node's own log.
    pub notes: RefCell<Vec<String>>,
    /// Why it does not reply.
    pub silence: Cell<Option<NoReply>>,
    /// What it replies instead of `<Answer/>`.
    pub reply: RefCell<Option<ControlReply>>,
}

impl Control for Recorder {
    fn ask_log_target(&self, _bucket: String, _prefix: String) -> LocalBoxFuture<'_, Result<ControlReply, NoReply>> {
        async { self.reply.borrow().clone().ok_or(NoReply::Busy) }.boxed_local()
    }
    fn ask(&self, request: ControlRequest) -> LocalBoxFuture<'_, Result<ControlReply, NoReply>> {
        if let Some(reason) = self.silence.get() {
            return async move { Err(reason) }.boxed_local();
        }
        self.asked.borrow_mut().push(request);
        if let Some(reply) = self.reply.borrow().clone() {
            return async move { Ok(reply) }.boxed_local();
        }
        let headers = vec![
            ("Content-Type".to_owned(), "application/xml".to_owned()),
            ("Content-Length".to_owned(), "999".to_owned()),
        ];
        async move {
            Ok(ControlReply {
                status: 200,
                headers,
                body: Bytes::from_static(b"<Answer/>"),
                operation: "Recorded".to_owned(),
            })
        }
        .boxed_local()
    }
    fn log_access(&self, line: &str) {
        self.lines.borrow_mut().push(line.to_owned());
    }
    fn log(&self, line: String) {
        self.notes.borrow_mut().push(line);
    }
    fn note_use(&self, key: KeyUse) {
        self.uses.borrow_mut().push(key);
    }
    fn note_aborted(&self, response: AbortedResponse) {
        self.aborted.borrow_mut().push(response);
    }
    fn note_slow(&self, request: SlowRequest) {
        self.slow.borrow_mut().push(request);
    }
}

/// A running server and what is behind it.
#[derive(Clone)]
pub struct World {
    pub runtime: Runtime,
    pub server: Server,
    pub memory: Memory,
    pub control: Rc<Recorder>,
    pub load: Arc<LoadLedger>,
}

impl World {
    pub async fn client(&self) -> Client {
        Client::connect(&self.runtime, self.server.local_address()).await
    }
    /// A connection to `server`, which gets `limits` only afterwards. On a busy machine, short timeouts would end the TLS handshake.
    pub async fn established_client(&self, server: &Server, limits: &Limits) -> Client {
        server.set_tables(tables(without_timeouts()));
        let mut client = Client::connect(&self.runtime, server.local_address()).await;
        client.send(PROBE).await;
        assert_eq!(client.read(false).await.status, 200);
        server.set_tables(tables(limits.clone()));
        client
    }
    /// One request on a connection of its own.
    pub async fn ask(&self, ask: Ask) -> Answer {
        self.client().await.ask(ask).await
    }
    /// Polls for a condition.
    pub async fn wait_until(&self, holds: impl Fn() -> bool) {
        while !holds() {
            self.runtime.sleep(Duration::from_millis(1)).await;
        }
    }
    /// Waits until the store is reading the body of the test's first upload.
    pub async fn wait_for_upload(&self) {
        self.wait_until(|| self.memory.0.borrow().started_bodies > 0).await;
    }
    /// Waits until `count` requests have been counted, which happens after their replies are sent.
    pub async fn wait_for_requests(&self, count: u64) {
        let counted = || self.server.counters().operations.iter().map(|(_, row)| row[0]).sum::<u64>();
        self.wait_until(|| counted() >= count).await;
    }
}

/// Every error: the rows of the reference page, which a test holds equal to the control plane's table.
pub fn errors() -> Vec<ErrorText> {
    let rows = include_str!("../../../../docs/reference/errors.md").lines();
    let row = |line: &str| {
        let mut cells = line.strip_prefix("| `")?.strip_suffix(" |")?.splitn(4, " | ");
        let code = cells.next()?.trim_end_matches('`').to_owned();
        Some(ErrorText {
            code,
            status: cells.next()?.parse().ok()?,
            message: cells.next()?.to_owned(),
            varies: cells.next()? == "`Message`",
        })
    };
    rows.filter_map(row).collect()
}

pub fn tables(limits: Limits) -> Arc<Tables> {
    let identities = vec![Identity {
        access_key: ACCESS_KEY.to_owned(),
        secret_key: SECRET_KEY.to_owned(),
    }];
    Arc::new(Tables {
        region: REGION.to_owned(),
        owner: "me".to_owned(),
        account: "123456789012".to_owned(),
        domains: vec!["s3.example.org".to_owned()],
        website_domains: vec!["web.example.org".to_owned()],
        console_hosts: Some(vec!["console.example.org".to_owned(), "[fd00::1]".to_owned()]),
        identities,
        limits,
        errors: errors(),
        error_template: TEMPLATE.to_owned(),
        header_rules: [("x-amz-object-lock-*", vec!["OFF".to_owned()]), ("x-amz-if-match-*", Vec::new())]
            .map(|(name, harmless)| HeaderRule {
                name: name.to_owned(),
                harmless,
                code: "NotImplemented".to_owned(),
                reason: "is not implemented here.".to_owned(),
            })
            .into(),
        tls: SERVER_TLS.with_borrow(Clone::clone),
        ..Tables::default()
    })
}

/// Runs `test` under each engine, first without TLS, then with it. There is a bucket called `bucket`.
pub fn with_limits(limits: Limits, test: impl AsyncFn(World)) {
    under_each_engine(&limits, &test);
    let ca = Ca::new();
    SERVER_TLS.set(ready(&ca.certify(true)));
    TLS.set(Some(ca.client(&[&TLS13])));
    under_each_engine(&limits, &test);
    SERVER_TLS.set(None);
    TLS.set(None);
}

fn under_each_engine(limits: &Limits, test: &impl AsyncFn(World)) {
    for kind in [EngineKind::Poll, EngineKind::Uring] {
        let runtime = match Runtime::new(kind) {
            Ok(runtime) => runtime,
            Err(error) => {
                assert_eq!(kind, EngineKind::Uring, "poll works everywhere: {error}");
                openlake_io::skip_test(&format!("io_uring is unavailable: {error}"));
                continue;
            }
        };
        let memory = Memory::default();
        memory.0.borrow_mut().buckets.insert("bucket".to_owned(), 7);
        let control = Rc::new(Recorder::default());
        let load = Arc::<LoadLedger>::default();
        let options = ServerOptions {
            listen: ([127, 0, 0, 1], 0).into(),
            tables: tables(limits.clone()),
            logs: Arc::default(),
            load: load.clone(),
        };
        let server = Server::start_over(&runtime, memory.clone(), control.clone(), options).expect("binds");
        server.open();
        let world = World {
            runtime: runtime.clone(),
            server,
            memory,
            control,
            load,
        };
        let outcome = runtime.run(runtime.timeout(Duration::from_secs(60), test(world)));
        assert!(outcome.is_ok(), "the test hangs under {kind:?}");
    }
}

/// Timeouts far above the time after which a test counts as hanging. Only a timeout that the test shortens can end a connection.
pub fn without_timeouts() -> Limits {
    Limits {
        head_timeout_ms: 3_600_000,
        idle_timeout_ms: 3_600_000,
        body_timeout_ms: 3_600_000,
        ..Limits::default()
    }
}

/// Like [`with_limits`], with limits that no test reaches.
pub fn with_server(test: impl AsyncFn(World)) {
    with_limits(
        Limits {
            object_bytes: 64 << 20,
            control_body_bytes: 4096,
            ..Limits::default()
        },
        test,
    );
}
