//! A run of random ranges: writes a few large objects, reads small ranges of them over all connections, and deletes them.

use crate::client::Call;
use crate::options::{BenchOptions, Ranges};
use crate::report::Report;
use crate::run::large_objects::Run;
use crate::run::threads::{Progress, on_threads};
use crate::worker::caller::Caller;
use crate::worker::parts::Parts;
use crate::worker::ranges::{RangeReader, content, path};
use bytes::Bytes;
use futures_util::future::join_all;
use openlake_io::{EngineKind, Runtime};
use std::sync::atomic::Ordering;
use std::time::Duration;

/// Blocks the calling thread, and reads nothing unless all objects were written. `progress` is called about once a second.
///
/// The report has the reads as `range`, and only their time.
pub fn run_ranges(options: BenchOptions, ranges: Ranges, engine: EngineKind, mut progress: impl FnMut(Progress)) -> Result<Report, String> {
    let (size_bytes, objects) = (options.size_bytes, options.objects);
    if !(1..=size_bytes).contains(&ranges.range_bytes) {
        return Err(format!("a range has {} bytes: expected 1 to {size_bytes}", ranges.range_bytes));
    }
    if objects == 0 {
        return Err("no objects: expected at least one".to_owned());
    }
    let parts = Parts {
        size_bytes: ranges.part_bytes.unwrap_or(size_bytes),
        content: |options, object, _part, range| content(options, object, range),
        interrupted: ranges.interrupted,
    };
    let mut run = Run::start(options, parts, engine, &mut progress)?;
    let is_written = run.options.prepared || (0..objects).all(|object| write(&mut run, ranges, object));
    let outcome = if is_written { read(&mut run, ranges) } else { Ok(()) };
    if run.options.cleanup {
        for object in 0..objects {
            run.require("clean-up", Call::new("DELETE", &path(&run.options, object), ""));
        }
    }
    outcome.map(|()| run.report)
}

/// Returns whether the object was stored. Objects are written one at a time, because the body of a PUT is held in memory.
fn write(run: &mut Run<'_>, ranges: Ranges, object: u64) -> bool {
    if ranges.interrupted.load(Ordering::Relaxed) {
        return false;
    }
    let path = path(&run.options, object);
    if ranges.part_bytes.is_some() {
        return run.save(object, &path).is_some();
    }
    let call = Call {
        body: Bytes::from(content(&run.options, object, 0..run.options.size_bytes)),
        payload: run.options.payload,
        ..Call::new("PUT", &path, "")
    };
    run.require("prepare", call).is_some()
}

fn read(run: &mut Run<'_>, ranges: Ranges) -> Result<(), String> {
    let (options, shared) = (run.options.clone(), run.shared.clone());
    let work = move |runtime: &Runtime, connections: Vec<u64>| {
        let reader = RangeReader {
            runtime,
            options: &options,
            shared: &shared,
            ranges,
        };
        let read_on = async |connection: u64| {
            let mut caller = Caller::new(runtime, &options, &shared, connection, None);
            let started = runtime.now();
            reader.work(connection, &mut caller).await;
            Report {
                elapsed: Duration::from_nanos(runtime.now().0 - started.0),
                ..caller.report
            }
        };
        Ok(runtime.run(join_all(connections.into_iter().map(&read_on))))
    };
    for report in on_threads(&run.options, run.engine, &run.shared, run.progress, work)?
        .into_iter()
        .flatten()
    {
        run.report.merge(report);
    }
    Ok(())
}
