//! One node's share of a step of `openlake bench cluster`: a load that begins at an agreed time (docs/operating/benchmark.md).

mod library;
pub mod meter;
pub mod options;
mod pinned;
mod small_reads;

use crate::load::meter::{Meter, Window};
use crate::load::options::{Load, Work};
use openlake_io::{EngineKind, blocking};
use std::sync::atomic::{AtomicU32, AtomicU64, Ordering};
use std::sync::{Mutex, PoisonError};

/// Blocks until the load has ended. `written` counts the objects or parts that were stored.
///
/// Fails if the load cannot begin. Failed requests are part of the result.
pub fn run_load(load: &Load, engine: EngineKind, written: &AtomicU64) -> Result<Meter, String> {
    if load.endpoints.is_empty() || load.objects == 0 || load.streams == 0 || load.threads == 0 {
        return Err("the load is empty: expected at least one endpoint, object, stream and thread".to_owned());
    }
    let ca_bundle = pinned::trust(&load.certificate_digests)?;
    let window = Window::of(load);
    if load.work == Work::Get {
        let threads = load.threads.min(load.streams);
        return on_threads(threads, &|thread| {
            let connections = (thread..load.streams).step_by(threads as usize);
            small_reads::run(load, window, engine, ca_bundle.as_ref(), connections)
        });
    }
    let streams = library::Streams::connect(load, window, ca_bundle, written)?;
    let mut meter = on_threads(load.streams, &|stream| Ok(streams.run(stream)))?;
    streams.describe_transport(&mut meter);
    Ok(meter)
}

/// Each thread has its own meter, so that threads share no cache line while they measure.
fn on_threads(count: u32, work: &(dyn Fn(u32) -> Result<Meter, String> + Sync)) -> Result<Meter, String> {
    let (next, results) = (AtomicU32::new(0), Mutex::new(Vec::new()));
    let run = || {
        let result = work(next.fetch_add(1, Ordering::Relaxed));
        results.lock().unwrap_or_else(PoisonError::into_inner).push(result);
    };
    blocking::run_threads("load", count as usize, &run, &|| {}).map_err(|error| format!("cannot start a thread: {error}"))?;
    let results = results.into_inner().unwrap_or_else(PoisonError::into_inner);
    if results.len() < count as usize {
        return Err(format!("only {} of {count} threads could start", results.len()));
    }
    let mut total = Meter::default();
    for result in results {
        total.merge(result?);
    }
    Ok(total)
}
