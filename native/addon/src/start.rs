//! Starts a node, and connects the queue of its events to JavaScript.

use crate::queue::{Completion, Queue};
use napi::bindgen_prelude::Function;
use napi::threadsafe_function::ThreadsafeFunctionCallMode;
use napi::{Error, Result};
use openlake_http::Tables;
use openlake_node::{Node, NodePlan};
use std::sync::Arc;

/// What JavaScript sent, or what is wrong with it.
pub type Checked<T> = std::result::Result<T, String>;

/// A node, and the queue of its events.
pub struct Running {
    pub node: Arc<Node>,
    pub queue: Arc<Queue>,
}

/// Starts all cores. `call` completes when all of them serve.
pub fn start(call: u32, plan: Checked<NodePlan>, tables: Checked<Tables>, wake: Function<'_, (), ()>) -> Result<Running> {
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
    Ok(Running { node, queue })
}
