//! One node's share of a step of `openlake bench cluster`.

use crate::tools::runtime::{Blocking, blocking};
use napi::bindgen_prelude::AsyncTask;
use napi::{Error, Result};
use napi_derive::napi;
use openlake_bench::{Credentials, Load, Meter, Transport, Work};
use openlake_io::Runtime;
use std::sync::atomic::{AtomicU64, Ordering};
use std::time::Duration;

/// A process runs one load at a time.
static WRITTEN: AtomicU64 = AtomicU64::new(0);

/// A load that begins at an agreed time.
#[napi(object)]
pub struct LoadConfig {
    #[napi(ts_type = "'get' | 'batch' | 'read' | 'ranges' | 'list' | 'write' | 'checkpoint'")]
    pub work: String,
    /// IP addresses with ports.
    pub endpoints: Vec<String>,
    /// SHA-256 of each server certificate to accept, in hexadecimal. None: without TLS.
    pub certificate_digests: Vec<String>,
    pub access_key: String,
    pub secret_key: String,
    pub region: String,
    pub bucket: String,
    pub prefix: String,
    /// A transport of the client library.
    pub transport: String,
    pub size_bytes: f64,
    pub objects: f64,
    pub batch_keys: u32,
    pub streams: u32,
    pub threads: u32,
    /// Milliseconds since 1970.
    pub start_ms: f64,
    pub warm_up_ms: f64,
    pub duration_ms: f64,
}

/// The requests to one of `endpoints`.
#[napi(object)]
pub struct LoadEndpoint {
    pub index: u32,
    pub requests: f64,
    pub mean_us: f64,
}

/// The work of the measured time.
#[napi(object)]
pub struct LoadResult {
    pub requests: f64,
    pub listed_keys: f64,
    /// From the end of the warm-up to the last response.
    pub elapsed_ms: f64,
    /// By how much the last thread missed the start.
    pub late_ms: f64,
    pub errors: f64,
    pub retries: f64,
    pub failures: Vec<String>,
    /// The upper bound of each latency bucket that has requests, in microseconds, and their number.
    #[napi(ts_type = "[number, number][]")]
    pub latencies: Vec<Vec<f64>>,
    pub served: Vec<LoadEndpoint>,
    /// The share of the bytes that fell back to HTTP.
    pub fallback_share: f64,
    pub fallback_reason: String,
}

fn load_result(meter: Meter) -> LoadResult {
    let latencies = meter.latencies().map(|(bound_ns, count)| vec![bound_ns as f64 / 1e3, count as f64]);
    let latencies = latencies.collect();
    let served = meter.served.iter().map(|(index, served)| LoadEndpoint {
        index: *index as u32,
        requests: served.requests as f64,
        mean_us: served.latency_sum_ns as f64 / 1e3 / served.requests as f64,
    });
    let (fallback_share, fallback_reason) = meter.fallback.unwrap_or_default();
    LoadResult {
        requests: meter.requests,
        listed_keys: meter.listed_keys,
        elapsed_ms: meter.elapsed_ns as f64 / 1e6,
        late_ms: meter.late_ns as f64 / 1e6,
        errors: meter.errors as f64,
        retries: meter.retries as f64,
        failures: meter.failures,
        latencies,
        served: served.collect(),
        fallback_share,
        fallback_reason,
    }
}

/// Waits for the start, and runs the load to its end. Only ending the process stops it.
#[napi(ts_return_type = "Promise<LoadResult>")]
pub fn run_load(config: LoadConfig) -> Result<AsyncTask<Blocking<LoadResult>>> {
    let endpoints = config.endpoints.iter().map(|endpoint| {
        let invalid = |_| Error::from_reason(format!("the endpoint is '{endpoint}': expected address:port"));
        endpoint.parse().map_err(invalid)
    });
    let load = Load {
        work: match config.work.as_str() {
            "get" => Work::Get,
            "batch" => Work::Batch(config.batch_keys as usize),
            "read" => Work::Read,
            "ranges" => Work::Ranges,
            "list" => Work::List,
            "write" => Work::Write,
            "checkpoint" => Work::Checkpoint,
            other => {
                return Err(Error::from_reason(format!(
                    "the work is '{other}': expected get, batch, read, ranges, list, write or checkpoint"
                )));
            }
        },
        endpoints: endpoints.collect::<Result<_>>()?,
        certificate_digests: config.certificate_digests,
        credentials: Credentials {
            access_key: config.access_key,
            secret_key: config.secret_key,
            session_token: None,
        },
        region: config.region,
        bucket: config.bucket,
        prefix: config.prefix,
        transport: Transport::parse(&config.transport).map_err(|error| Error::from_reason(error.message))?,
        size_bytes: config.size_bytes as u64,
        objects: config.objects as u64,
        streams: config.streams,
        threads: config.threads,
        start_wall_ms: config.start_ms as u64,
        warm_up: Duration::from_millis(config.warm_up_ms as u64),
        duration: Duration::from_millis(config.duration_ms as u64),
    };
    WRITTEN.store(0, Ordering::Relaxed);
    Ok(blocking(move || {
        let meter = openlake_bench::run_load(&load, Runtime::probe().0, &WRITTEN);
        meter.map(load_result).map_err(Error::from_reason)
    }))
}

/// The objects or parts that the latest load has stored.
#[napi]
pub fn load_progress() -> f64 {
    WRITTEN.load(Ordering::Relaxed) as f64
}
