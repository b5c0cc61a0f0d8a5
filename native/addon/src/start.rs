//! Starts an engine, on drives or on a local directory.

use crate::certificates::read_tables;
use crate::config::folder::{FolderConfig, plan_folder};
use crate::config::{EngineConfig, node_settings, plan_engine};
use crate::queue::{Completion, Queue};
use crate::{Checked, NativeEngine, Running, allocator};
use napi::bindgen_prelude::Function;
use napi::threadsafe_function::ThreadsafeFunctionCallMode;
use napi::{Error, Result};
use napi_derive::napi;
use openlake_http::Tables;
use openlake_node::NodePlan;

/// Starts all cores; the call completes when all of them serve. `settings` is JSON, for `Tables` and `NodeSettings`.
#[napi]
pub fn start_engine(call: u32, mut config: EngineConfig, settings: String, wake: Function<'_, (), ()>) -> Result<NativeEngine> {
    let tables = read_tables(&settings, config.s3_tls.take());
    allocator::set_budget(config.memory_bytes as u64);
    start(
        call,
        node_settings(&settings).and_then(|settings| plan_engine(config, settings)),
        tables,
        wake,
    )
}

/// Like `startEngine`, but serves a local directory instead of drives.
#[napi]
pub fn serve_folder(call: u32, config: FolderConfig, settings: String, wake: Function<'_, (), ()>) -> Result<NativeEngine> {
    let plan = node_settings(&settings).and_then(|settings| plan_folder(config, settings));
    start(call, plan, read_tables(&settings, None), wake)
}

fn start(call: u32, plan: Checked<NodePlan>, tables: Checked<Tables>, wake: Function<'_, (), ()>) -> Result<NativeEngine> {
    let tables = tables.map_err(Error::from_reason)?;
    let plan = plan.map_err(Error::from_reason)?;
    let wake = wake
        .build_threadsafe_function::<()>()
        .callee_handled::<false>()
        .weak::<true>()
        .build()?;
    let queue = Queue::new(Box::new(move || {
        // This fails only while JavaScript shuts down.
        let _ = wake.call((), ThreadsafeFunctionCallMode::NonBlocking);
    }));
    let start = Completion::new(call, &queue);
    let node = openlake_node::start(plan, tables, queue.clone(), start.into_done());
    Ok(NativeEngine {
        running: Some(Running { node, queue }),
    })
}
