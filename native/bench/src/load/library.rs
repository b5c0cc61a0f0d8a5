//! Work that goes through the client library, as that of the Python package does: a thread for each stream, over any transport.

use crate::content;
use crate::load::meter::{ERROR_PAUSE, Meter, Window, now_ns};
use crate::load::options::{Load, Work};
use openlake_client::{Allocator, Buffer, BufferMut, CaBundle, Call, Client, Config, Endpoint, Existing, Listing, Transport};
use openlake_io::blocking;
use std::sync::atomic::{AtomicU64, Ordering};
use std::time::Duration;

const TIMEOUT: Duration = Duration::from_secs(60);
const MAX_ATTEMPTS: u32 = 4;
/// The limit of a multipart upload in S3.
const MAX_PARTS: usize = 10_000;

type Outcome = Result<(), String>;

struct Heap;

impl Allocator for Heap {
    type Buffer = Vec<u8>;

    fn allocate(&self, sizes: &[usize]) -> openlake_client::Result<Vec<Vec<u8>>> {
        Ok(sizes.iter().map(|size| vec![0; *size]).collect())
    }
}

/// What the streams of a step share.
pub struct Streams<'step> {
    load: &'step Load,
    window: Window,
    client: Client,
    /// Every write sends these bytes, so that writing needs no memory for each stream.
    body: Vec<u8>,
    claimed: AtomicU64,
    written: &'step AtomicU64,
}

impl<'step> Streams<'step> {
    /// Discovers the nodes and opens the RDMA devices, which would otherwise count as latency.
    pub fn connect(load: &'step Load, window: Window, ca_bundle: Option<CaBundle>, written: &'step AtomicU64) -> Result<Self, String> {
        let config = Config {
            transport: load.transport,
            rdma_devices: Vec::new(),
            endpoint: Endpoint {
                is_secure: ca_bundle.is_some(),
                name: load.endpoints[0].ip().to_string(),
                port: load.endpoints[0].port(),
            },
            region: load.region.clone(),
            ca_bundle,
            virtual_host: Some(false),
            upload_checksums: true,
            concurrency: 1,
            // Each stream stands for a process.
            max_connections: Some(usize::MAX),
            timeout: TIMEOUT,
            max_attempts: MAX_ATTEMPTS,
            waits_for_rate_limits: true,
        };
        let open = || {
            let client = Client::new(config)?;
            client.set_credentials(load.credentials.clone())?;
            client.is_cache(&Call::new(None), &format!("s3://{}/", load.bucket))?;
            if load.transport.needs_rdma() {
                client.probe(None)?;
            }
            openlake_client::Result::Ok(client)
        };
        let writes = matches!(load.work, Work::Write | Work::Checkpoint);
        Ok(Streams {
            load,
            window,
            client: open().map_err(|error| error.to_string())?,
            body: content::body(load.start_wall_ms, 0, 1, if writes { load.size_bytes } else { 0 }),
            claimed: AtomicU64::new(0),
            written,
        })
    }

    pub fn run(&self, stream: u32) -> Meter {
        let mut meter = self.window.await_start();
        let outcome = match self.load.work {
            Work::Write => self.write(&mut meter),
            Work::Checkpoint => self.save(&mut meter, stream),
            Work::Batch(keys) => self.read_batches(&mut meter, stream, keys),
            Work::List => self.list(&mut meter),
            Work::Read | Work::Ranges | Work::Get => self.read(&mut meter, stream),
        };
        if let Err(text) = outcome {
            meter.fail(text);
        }
        meter
    }

    /// A direct transfer falls back to HTTP without an error, which must not pass for its speed.
    pub fn describe_transport(&self, meter: &mut Meter) {
        let stats = self.client.stats();
        meter.retries = stats.retries;
        let relayed_bytes = stats.http_received_bytes + stats.http_sent_bytes;
        if self.load.transport == Transport::Direct && relayed_bytes > 0 {
            let all_bytes = relayed_bytes + stats.direct_received_bytes + stats.direct_sent_bytes;
            meter.fallback = Some((
                relayed_bytes as f64 / all_bytes as f64,
                stats.direct_unavailable.unwrap_or_default(),
            ));
        }
    }

    fn url(&self, number: u64) -> String {
        format!("s3://{}", self.load.location(number))
    }

    fn timed<T>(&self, meter: &mut Meter, request: impl FnOnce(&Call<'_>) -> openlake_client::Result<T>) -> Result<T, String> {
        let began_ns = now_ns();
        let value = request(&Call::new(None)).map_err(|error| error.to_string())?;
        meter.record(&self.window, (began_ns, now_ns()), None);
        Ok(value)
    }

    /// A failed read does not end its stream.
    fn repeat(&self, meter: &mut Meter, mut request: impl FnMut(&Call<'_>) -> openlake_client::Result<()>) -> Outcome {
        while self.window.is_open() {
            if let Err(text) = self.timed(meter, &mut request) {
                meter.fail(text);
                blocking::sleep(ERROR_PAUSE);
            }
        }
        Ok(())
    }

    fn read(&self, meter: &mut Meter, stream: u32) -> Outcome {
        let mut buffer = vec![0; self.load.size_bytes as usize];
        let mut next_object = self.load.random_objects(stream);
        self.repeat(meter, |call| {
            let (url, offset) = match self.load.work {
                Work::Ranges => (self.url(0), next_object() * self.load.size_bytes),
                _ => (self.url(next_object()), 0),
            };
            self.client
                .get_ranges(call, &url, None, &mut [(offset, BufferMut::Host(&mut buffer))])
                .map(drop)
        })
    }

    fn list(&self, meter: &mut Meter) -> Outcome {
        while self.window.is_open() {
            if let Err(text) = self.list_once(meter) {
                meter.fail(text);
                blocking::sleep(ERROR_PAUSE);
            }
        }
        Ok(())
    }

    /// A listing that lacks keys must not pass for a fast one.
    fn list_once(&self, meter: &mut Meter) -> Outcome {
        let url = format!("s3://{}/{}", self.load.bucket, self.load.prefix);
        let (mut token, mut keys) = (None::<String>, 0);
        while self.window.is_open() {
            let listing = Listing {
                token: token.as_deref(),
                ..Listing::default()
            };
            let requests_before = meter.requests;
            let page = self.timed(meter, |call| self.client.list_page(call, &url, listing))?;
            meter.listed_keys += (meter.requests - requests_before) * page.objects.len() as f64;
            keys += page.objects.len() as u64;
            token = page.next;
            match token {
                Some(_) => {}
                None if keys == self.load.objects => break,
                None => return Err(format!("the listing of {url} has {keys} keys, expected {}", self.load.objects)),
            }
        }
        Ok(())
    }

    fn read_batches(&self, meter: &mut Meter, stream: u32, keys: usize) -> Outcome {
        let mut next_object = self.load.random_objects(stream);
        self.repeat(meter, |call| {
            let urls: Vec<String> = (0..keys).map(|_| self.url(next_object())).collect();
            self.client.get_many(call, &urls, &Heap, false).map(drop)
        })
    }

    /// The next number to write. Every claimed number is written, so the objects have no gaps; and there is at least one, however late.
    fn claim(&self) -> Option<u64> {
        let is_due = self.window.is_open() || self.claimed.load(Ordering::Relaxed) == 0;
        let number = is_due.then(|| self.claimed.fetch_add(1, Ordering::Relaxed));
        number.filter(|number| *number < self.load.objects)
    }

    fn write(&self, meter: &mut Meter) -> Outcome {
        while let Some(number) = self.claim() {
            let (url, body) = (self.url(number), [Buffer::Host(&self.body)]);
            self.timed(meter, |call| self.client.put(call, &url, &body, Existing::Replace, &[]))?;
            self.written.fetch_add(1, Ordering::Relaxed);
        }
        Ok(())
    }

    /// An upload that fails is left to the removal of the bucket.
    fn save(&self, meter: &mut Meter, stream: u32) -> Outcome {
        if self.claim().is_none() {
            return Ok(());
        }
        let (call, url, body) = (Call::new(None), self.url(u64::from(stream)), [Buffer::Host(&self.body)]);
        let id = self.client.create_upload(&call, &url, &[]).map_err(|error| error.to_string())?;
        let mut parts = Vec::new();
        while parts.is_empty() || (parts.len() < MAX_PARTS && self.claim().is_some()) {
            let number = parts.len() as u32 + 1;
            parts.push(self.timed(meter, |call| self.client.upload_part(call, (&url, &id), number, &body))?);
            self.written.fetch_add(1, Ordering::Relaxed);
        }
        let completed = self.client.complete_upload(&call, (&url, &id), &parts, Existing::Replace, &[]);
        meter.extend_to(&self.window, now_ns());
        completed.map(drop).map_err(|error| error.to_string())
    }
}
