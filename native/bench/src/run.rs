//! A complete run: create the bucket, write the objects, measure, verify, clean up.

pub mod checkpoint;
mod large_objects;
pub mod ranges;
pub mod threads;

use crate::options::{BenchOptions, Rdma};
use crate::report::Report;
use crate::run::threads::{Progress, on_threads, thread_count};
use crate::worker::Worker;
use crate::worker::caller::{Caller, Shared};
use futures_util::future::join_all;
use openlake_fabric::{Access, Library, Offers, Wire};
use openlake_io::{EngineKind, Runtime};
use std::rc::Rc;
use std::sync::atomic::Ordering;
use std::sync::{Arc, Barrier};
use std::time::Duration;

/// Runs everything and blocks the calling thread. `progress` is called about once a second.
///
/// Fails if the bucket can't be created or no thread starts. Failed operations are part of the report.
pub fn run(options: BenchOptions, engine: EngineKind, mut progress: impl FnMut(Progress)) -> Result<Report, String> {
    if options.endpoints.is_empty() {
        return Err("no endpoint: expected at least one".to_owned());
    }
    let options = Arc::new(options);
    let shared = Arc::new(Shared::default());
    create_bucket(&options, engine)?;
    let work = {
        let (options, shared, barrier) = (options.clone(), shared.clone(), Barrier::new(thread_count(&options)));
        move |runtime: &Runtime, connections| run_thread(runtime, &options, &shared, &barrier, connections)
    };
    let mut report = Report::default();
    for part in on_threads(&options, engine, &shared, &mut progress, work)? {
        report.merge(part);
    }
    Ok(report)
}

fn create_bucket(options: &Arc<BenchOptions>, engine: EngineKind) -> Result<(), String> {
    let runtime = Runtime::new(engine).map_err(|error| format!("cannot start the I/O engine: {error}"))?;
    let mut caller = Caller::new(&runtime, options, &Arc::default(), 0, None);
    runtime.run(caller.create_bucket())
}

/// Runs a worker for each of `connections`.
fn run_thread(
    runtime: &Runtime,
    options: &Arc<BenchOptions>,
    shared: &Arc<Shared>,
    barrier: &Barrier,
    connections: Vec<u64>,
) -> Result<Report, String> {
    // All threads must reach the barrier, so a failure is reported after it.
    let offers = offers(runtime, options);
    let usable = offers.as_ref().ok().cloned().flatten();
    let mut workers: Vec<Worker> = connections
        .into_iter()
        .map(|number| Worker::new(runtime, options, shared, number, usable.clone()))
        .collect();
    let mut started = runtime.now();
    if options.mix.needs_objects() && !options.prepared && offers.is_ok() {
        runtime.run(join_all(workers.iter_mut().map(Worker::prepare)));
    }
    barrier.wait();
    offers?;
    if options.mix.is_measured() {
        started = runtime.now();
    }
    if let Some(duration) = options.duration {
        let (runtime_of_timer, shared) = (runtime.clone(), shared.clone());
        runtime.spawn(async move {
            runtime_of_timer.sleep(duration).await;
            shared.stop.store(true, Ordering::Relaxed);
        });
    }
    if options.mix.is_measured() {
        runtime.run(join_all(workers.iter_mut().map(Worker::measure)));
    }
    let elapsed_ns = runtime.now().0 - started.0;
    if options.verify {
        runtime.run(join_all(workers.iter_mut().map(Worker::check_all)));
    }
    if options.cleanup {
        runtime.run(join_all(workers.iter_mut().map(Worker::clean_up)));
    }
    let mut report = Report {
        elapsed: Duration::from_nanos(elapsed_ns),
        ..Report::default()
    };
    for worker in workers {
        report.merge(worker.caller.report);
    }
    Ok(report)
}

/// Exposes memory of this thread to the servers, if objects are transferred by RDMA.
fn offers(runtime: &Runtime, options: &BenchOptions) -> Result<Option<Rc<Offers>>, String> {
    let (wire, address) = match options.rdma {
        None => return Ok(None),
        Some(Rdma::Memory) => (Wire::Shm, None),
        Some(Rdma::Address(address)) => (Wire::Rxm, Some(address)),
    };
    let offers =
        Library::load(Vec::new()).and_then(|library| Offers::new(runtime, &Arc::new(library), wire, address, Access::ReadAndWrite));
    offers
        .map(|offers| Some(Rc::new(offers)))
        .map_err(|error| format!("RDMA is unavailable: {error}"))
}
