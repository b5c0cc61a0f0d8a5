//! Sends the requests of one connection: retries them on the next server, and records their results.

use crate::client::response::Reply;
use crate::client::{Call, Client};
use crate::options::BenchOptions;
use crate::report::Report;
use openlake_codec::sign::Signer;
use openlake_fabric::Offers;
use openlake_io::Runtime;
use std::io;
use std::rc::Rc;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, AtomicU64, Ordering};
use std::time::Duration;

/// The first pause before a retry. It doubles each time.
const RETRY_PAUSE: Duration = Duration::from_millis(50);
/// Longest pause between retries.
const LONGEST_PAUSE: Duration = Duration::from_secs(2);

/// What the threads of a run share.
#[derive(Debug, Default)]
pub struct Shared {
    /// Operations begun in the measured phase.
    pub begun: AtomicU64,
    /// Operations done and bytes moved so far.
    pub done: AtomicU64,
    pub bytes: AtomicU64,
    pub errors: AtomicU64,
    /// The run is about to end.
    pub stop: AtomicBool,
}

/// The result of a call, after retries.
pub struct Outcome {
    pub reply: Result<Reply, io::Error>,
    /// An earlier try may have taken effect.
    pub doubtful: bool,
}

/// One connection at a time, and its results.
pub struct Caller {
    runtime: Runtime,
    options: Arc<BenchOptions>,
    shared: Arc<Shared>,
    clients: Vec<Client>,
    /// The current server. After a failure it is the next one.
    current: usize,
    pub report: Report,
}

impl Caller {
    /// Connection `number` of a run. `offers`: of its thread, if objects are transferred by RDMA.
    pub fn new(runtime: &Runtime, options: &Arc<BenchOptions>, shared: &Arc<Shared>, number: u64, offers: Option<Rc<Offers>>) -> Caller {
        let signer = || Signer::new(&options.access_key, &options.secret_key, &options.region);
        let clients = options
            .endpoints
            .iter()
            .map(|endpoint| Client::new(runtime, endpoint, signer(), offers.clone()))
            .collect::<Vec<_>>();
        Caller {
            runtime: runtime.clone(),
            options: options.clone(),
            shared: shared.clone(),
            current: number as usize % clients.len().max(1),
            clients,
            report: Report::default(),
        }
    }

    /// Sends a request and counts it under `name`. It is repeated after a 5xx or a broken connection.
    pub async fn call(&mut self, name: &'static str, call: Call<'_>) -> Outcome {
        let started = self.runtime.now();
        let mut doubtful = false;
        let mut pause = RETRY_PAUSE;
        let mut attempt = 0;
        let moved = call.body.len() as u64;
        loop {
            let reply = match self.clients.get_mut(self.current) {
                Some(client) => client.call(call.clone()).await,
                None => Err(io::Error::new(io::ErrorKind::NotConnected, "no endpoint")),
            };
            let good = reply.as_ref().is_ok_and(|reply| reply.status < 500);
            if good || attempt >= self.options.retries {
                let elapsed_ns = self.runtime.now().0 - started.0;
                let declined = reply.as_ref().is_ok_and(|reply| reply.declined);
                let received = reply.as_ref().map_or(0, |reply| reply.body.len() as u64);
                let bytes = if declined { 0 } else { moved + received };
                let figures = self.report.operation(name);
                figures.count += 1;
                figures.bytes += bytes;
                figures.latency.record(elapsed_ns);
                figures.errors += u64::from(!good);
                self.shared.done.fetch_add(1, Ordering::Relaxed);
                self.shared.bytes.fetch_add(bytes, Ordering::Relaxed);
                if !good {
                    self.shared.errors.fetch_add(1, Ordering::Relaxed);
                    let reason = match &reply {
                        Ok(reply) => format!("status {}: {}", reply.status, String::from_utf8_lossy(&reply.body)),
                        Err(error) => error.to_string(),
                    };
                    self.report.failure(format!("{} {}: {reason}", call.method, call.path));
                }
                if declined {
                    self.error(name, format!("{} {}: the cache bucket declined the write", call.method, call.path));
                }
                return Outcome {
                    reply,
                    doubtful: doubtful || !good,
                };
            }
            doubtful = true;
            attempt += 1;
            self.report.operation(name).retries += 1;
            self.current = (self.current + 1) % self.clients.len();
            self.runtime.sleep(pause).await;
            pause = (pause * 2).min(LONGEST_PAUSE);
        }
    }

    /// Like [`Caller::call`], but any status other than 2xx is an error. Returns `None` after it has recorded one.
    pub async fn require(&mut self, name: &'static str, call: Call<'_>) -> Option<Reply> {
        let (method, path) = (call.method, call.path);
        let reply = self.call(name, call).await.reply.ok()?;
        if (300..500).contains(&reply.status) {
            self.error(
                name,
                format!("{method} {path}: status {}: {}", reply.status, String::from_utf8_lossy(&reply.body)),
            );
        }
        (reply.status < 300 && !reply.declined).then_some(reply)
    }

    /// Records that the last request under `name` failed.
    pub fn error(&mut self, name: &'static str, text: String) {
        self.report.operation(name).errors += 1;
        self.shared.errors.fetch_add(1, Ordering::Relaxed);
        self.report.failure(text);
    }

    /// Records a reply that no correct store can give.
    pub fn violation(&mut self, text: String) {
        self.report.violations += 1;
        self.report.failure(format!("VIOLATION {text}"));
    }

    /// Creates the bucket, unless it exists.
    pub async fn create_bucket(&mut self) -> Result<(), String> {
        let path = format!("/{}", self.options.bucket);
        let outcome = self.call("create-bucket", Call::new("PUT", &path, "")).await;
        match outcome.reply {
            Ok(reply) if reply.status == 200 || reply.status == 409 => Ok(()),
            Ok(reply) => Err(format!(
                "creating bucket {}: status {}: {}",
                self.options.bucket,
                reply.status,
                String::from_utf8_lossy(&reply.body)
            )),
            Err(error) => Err(format!("creating bucket {}: {error}", self.options.bucket)),
        }
    }
}
