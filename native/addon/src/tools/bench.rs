//! The load generator and the benchmark of a drive.

use crate::allocator;
use crate::tools::runtime::{Blocking, blocking};
use napi::bindgen_prelude::{AsyncTask, Function};
use napi::threadsafe_function::ThreadsafeFunctionCallMode;
use napi::{Error, Result};
use napi_derive::napi;
use openlake_bench::{
    BenchOptions, CaBundle, Checkpoint, DriveBenchOptions, DriveReport, Endpoint, OperationMix, OperationReport, Payload, Progress, Ranges,
    Rdma, Report,
};
use openlake_io::Runtime;
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::Duration;

/// A process runs the load generator once.
static INTERRUPTED: AtomicBool = AtomicBool::new(false);

/// A server: its IP address with port, and the Host header to send.
#[napi(object)]
pub struct BenchEndpoint {
    pub address: String,
    pub host: String,
    /// With TLS.
    pub secure: bool,
}

/// The phases of each checkpoint, and the size of its parts.
#[napi(object)]
pub struct BenchCheckpoint {
    pub part_bytes: f64,
    pub save: bool,
    pub restore: bool,
}

/// The size of each random range, and how the objects are uploaded.
#[napi(object)]
pub struct BenchRanges {
    pub range_bytes: f64,
    /// Absent: each range is one GET.
    pub batch_ranges: Option<u32>,
    /// Absent: each object is one PUT.
    pub part_bytes: Option<f64>,
}

/// A run of the load generator.
#[napi(object)]
pub struct BenchConfig {
    pub endpoints: Vec<BenchEndpoint>,
    pub access_key: String,
    pub secret_key: String,
    pub region: String,
    pub bucket: String,
    pub prefix: String,
    pub keys_per_folder: Option<u32>,
    /// put, get, head, delete, list, mixed or prepare.
    pub mix: String,
    /// Runs `count` checkpoints of `size_bytes` instead of the mix.
    pub checkpoint: Option<BenchCheckpoint>,
    /// Reads random ranges of `objects` objects of `size_bytes` instead of the mix.
    pub ranges: Option<BenchRanges>,
    #[napi(ts_type = "'signed' | 'unsigned' | 'chunked'")]
    pub payload: String,
    pub size_bytes: f64,
    pub objects: f64,
    pub concurrency: u32,
    pub threads: u32,
    pub duration_ms: Option<f64>,
    pub count: Option<f64>,
    pub prepared: bool,
    pub verify: bool,
    pub seed: f64,
    pub retries: u32,
    pub cleanup: bool,
    /// `shm`, or the address of a network interface; absent: objects are sent in HTTP bodies.
    pub rdma: Option<String>,
    /// The CA certificates for HTTPS endpoints, as PEM.
    pub ca_bundle: Option<String>,
}

/// Results for one operation.
#[napi(object)]
pub struct BenchFigures {
    pub name: String,
    pub count: f64,
    pub errors: f64,
    pub retries: f64,
    pub bytes: f64,
    pub mean_us: f64,
    pub p50_us: f64,
    pub p90_us: f64,
    pub p99_us: f64,
    pub p999_us: f64,
    pub max_us: f64,
}

/// The results of a run. `violations`: responses that no correct store could have returned.
#[napi(object)]
pub struct BenchReport {
    pub elapsed_ms: f64,
    pub operations: Vec<BenchFigures>,
    pub violations: f64,
    pub failures: Vec<String>,
}

/// Totals so far.
#[napi(object)]
pub struct BenchProgress {
    pub operations: f64,
    pub bytes: f64,
    pub errors: f64,
}

fn bench_report(report: Report) -> BenchReport {
    let operations = report.operations.iter().map(|(name, figures)| operation(name, figures));
    BenchReport {
        elapsed_ms: report.elapsed.as_secs_f64() * 1000.0,
        operations: operations.collect(),
        violations: report.violations as f64,
        failures: report.failures,
    }
}

fn operation(name: &str, figures: &OperationReport) -> BenchFigures {
    BenchFigures {
        name: name.to_owned(),
        count: figures.count as f64,
        errors: figures.errors as f64,
        retries: figures.retries as f64,
        bytes: figures.bytes as f64,
        mean_us: figures.mean_us(),
        p50_us: figures.quantile_us(0.5),
        p90_us: figures.quantile_us(0.9),
        p99_us: figures.quantile_us(0.99),
        p999_us: figures.quantile_us(0.999),
        max_us: figures.max_us(),
    }
}

/// Runs the load generator. `progress` is called with the totals now and then.
#[napi(ts_return_type = "Promise<BenchReport>")]
pub fn run_bench(config: BenchConfig, progress: Function<'_, BenchProgress, ()>) -> Result<AsyncTask<Blocking<BenchReport>>> {
    // Each PUT allocates its body, and page faults would count as latency.
    allocator::delay_purges();
    let progress = progress
        .build_threadsafe_function::<BenchProgress>()
        .callee_handled::<false>()
        .build()?;
    let mix = OperationMix::named(&config.mix).ok_or_else(|| {
        Error::from_reason(format!(
            "the operation is '{}': expected put, get, head, delete, list or mixed",
            config.mix
        ))
    })?;
    let ca_bundle = config.ca_bundle.as_deref().map(CaBundle::new).transpose();
    let ca_bundle = ca_bundle.map_err(Error::from_reason)?;
    let endpoints = config.endpoints.into_iter().map(|endpoint| {
        let address = endpoint
            .address
            .parse()
            .map_err(|_| Error::from_reason(format!("the endpoint is '{}': expected address:port", endpoint.address)))?;
        Ok(Endpoint {
            address,
            host: endpoint.host,
            ca_bundle: ca_bundle.clone().filter(|_| endpoint.secure),
        })
    });
    let options = BenchOptions {
        endpoints: endpoints.collect::<Result<_>>()?,
        access_key: config.access_key,
        secret_key: config.secret_key,
        region: config.region,
        bucket: config.bucket,
        prefix: config.prefix,
        keys_per_folder: u64::from(config.keys_per_folder.unwrap_or(0)),
        mix,
        payload: match config.payload.as_str() {
            "signed" => Payload::Signed,
            "unsigned" => Payload::Unsigned,
            "chunked" => Payload::Chunked,
            other => {
                return Err(Error::from_reason(format!(
                    "the payload is '{other}': expected signed, unsigned or chunked"
                )));
            }
        },
        size_bytes: config.size_bytes as u64,
        objects: config.objects as u64,
        concurrency: config.concurrency,
        threads: config.threads,
        duration: config.duration_ms.map(|duration_ms| Duration::from_millis(duration_ms as u64)),
        count: config.count.map(|count| count as u64),
        prepared: config.prepared,
        verify: config.verify,
        seed: config.seed as u64,
        retries: config.retries,
        rdma: match config.rdma.as_deref() {
            None => None,
            Some("shm") => Some(Rdma::Memory),
            Some(address) => Some(Rdma::Address(
                address.parse().map_err(|_| Error::from_reason(format!("rdma is {address:?}")))?,
            )),
        },
        cleanup: config.cleanup,
    };
    let report_progress = move |totals: Progress| {
        let totals = BenchProgress {
            operations: totals.operations as f64,
            bytes: totals.bytes as f64,
            errors: totals.errors as f64,
        };
        progress.call(totals, ThreadsafeFunctionCallMode::NonBlocking);
    };
    let checkpoint = config.checkpoint.map(|checkpoint| Checkpoint {
        part_bytes: checkpoint.part_bytes as u64,
        save: checkpoint.save,
        restore: checkpoint.restore,
        interrupted: &INTERRUPTED,
    });
    let ranges = config.ranges.map(|ranges| Ranges {
        range_bytes: ranges.range_bytes as u64,
        batch_ranges: ranges.batch_ranges,
        part_bytes: ranges.part_bytes.map(|bytes| bytes as u64),
        interrupted: &INTERRUPTED,
    });
    Ok(blocking(move || {
        let (engine, _reason) = Runtime::probe();
        let report = match (checkpoint, ranges) {
            (Some(checkpoint), _) => openlake_bench::run_checkpoint(options, checkpoint, engine, report_progress),
            (None, Some(ranges)) => openlake_bench::run_ranges(options, ranges, engine, report_progress),
            (None, None) => openlake_bench::run(options, engine, report_progress),
        };
        report.map(bench_report).map_err(Error::from_reason)
    }))
}

/// Makes a run of checkpoints or ranges finish its requests in flight, clean up and return.
#[napi]
pub fn interrupt_checkpoints() {
    INTERRUPTED.store(true, Ordering::Relaxed);
}

/// A benchmark of a drive.
#[napi(object)]
pub struct DriveBenchConfig {
    pub path: String,
    pub count: f64,
    pub size_bytes: f64,
    pub concurrency: u32,
    /// The number of 1 MiB shards to append.
    pub bulk_count: f64,
    pub cache_bytes: f64,
    pub index_bytes: f64,
    pub capacity_bytes: Option<f64>,
}

/// Results of one phase. `floor`: the baseline of the raw disk.
#[napi(object)]
pub struct DriveBenchPhase {
    pub floor: bool,
    pub per_second: f64,
    /// CPU time of the process per operation.
    pub processor_us: f64,
    pub figures: BenchFigures,
}

/// The results of a drive's benchmark.
#[napi(object)]
pub struct DriveBenchReport {
    pub phases: Vec<DriveBenchPhase>,
    pub durability_class: String,
    pub keys: f64,
    pub used_bytes: f64,
    pub index_used_bytes: f64,
    pub records_per_batch: f64,
    pub open_clean_ms: f64,
    pub open_crashed_ms: f64,
}

fn drive_report(report: DriveReport) -> DriveBenchReport {
    let phases = report.phases.iter().map(|phase| DriveBenchPhase {
        floor: phase.is_baseline,
        per_second: phase.rate(),
        processor_us: phase.cpu_time.as_secs_f64() * 1e6 / phase.figures.count.max(1) as f64,
        figures: operation(phase.name, &phase.figures),
    });
    DriveBenchReport {
        phases: phases.collect(),
        durability_class: report.durability_class,
        keys: report.keys as f64,
        used_bytes: report.used_bytes as f64,
        index_used_bytes: report.index_used_bytes as f64,
        records_per_batch: report.records_per_batch,
        open_clean_ms: report.open_clean.as_secs_f64() * 1000.0,
        open_crashed_ms: report.open_crashed.as_secs_f64() * 1000.0,
    }
}

/// Creates a drive at `path`, an empty folder or a blank device, and measures it.
#[napi(ts_return_type = "Promise<DriveBenchReport>")]
pub fn run_drive_bench(config: DriveBenchConfig) -> AsyncTask<Blocking<DriveBenchReport>> {
    let options = DriveBenchOptions {
        path: config.path.into(),
        count: config.count as u64,
        size_bytes: config.size_bytes as usize,
        concurrency: config.concurrency as usize,
        bulk_count: config.bulk_count as u64,
        cache_bytes: config.cache_bytes as u64,
        index_bytes: config.index_bytes as u64,
        capacity_bytes: config.capacity_bytes.map(|bytes| bytes as u64),
    };
    blocking(move || {
        let report = openlake_bench::run_drive(&options, Runtime::probe().0);
        report.map(drive_report).map_err(Error::from_reason)
    })
}

/// Answers every GET at `address` with `body_bytes` bytes until the process ends: the baseline of HTTP benchmarks. Returns
/// the bound address.
#[napi]
pub fn start_responder(address: String, body_bytes: u32) -> Result<String> {
    let address = address
        .parse()
        .map_err(|_| Error::from_reason(format!("the address is '{address}': expected address:port")))?;
    let (sender, receiver) = std::sync::mpsc::channel();
    let (engine, _reason) = Runtime::probe();
    let failed = sender.clone();
    openlake_io::spawn_thread("responder", move || {
        let started = |bound: std::net::SocketAddr| {
            // The caller waits for exactly one message.
            let _ = sender.send(Ok(bound.to_string()));
        };
        if let Err(error) = openlake_bench::respond(engine, address, body_bytes as usize, started) {
            let _ = failed.send(Err(error.to_string()));
        }
    })
    .map_err(|error| Error::from_reason(error.to_string()))?;
    receiver
        .recv()
        .map_err(|_| Error::from_reason("the responder ended before it started"))?
        .map_err(Error::from_reason)
}
