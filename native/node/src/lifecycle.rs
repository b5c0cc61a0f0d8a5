//! Starts and stops a node.
//!
//! A start has two steps, because each core must know all drives of the node before it can serve: first every core opens its drives
//! (`core_thread`), then each starts its links, store and S3 port (`assembly`).

pub(crate) mod assembly;
pub(crate) mod core_thread;
pub(crate) mod ending;

use crate::control::ControlPlane;
use crate::node::{Done, Node};
use crate::plan::NodePlan;
use openlake_http::Tables;
use std::sync::Arc;

/// Starts all cores. `started` is called when all of them serve, or with the reason if one can't.
pub fn start(plan: NodePlan, tables: Tables, control_plane: Arc<dyn ControlPlane>, started: Done) -> Arc<Node> {
    if let Err(error) = openlake_io::raise_open_files() {
        control_plane.log(format!("cannot raise the limit of open files: {error}"));
    }
    if let Err(error) = openlake_io::refuse_giant_pages() {
        control_plane.log(format!("cannot disable transparent huge pages: {error}"));
    }
    let node = Arc::new(Node::new(plan, tables, control_plane, started));
    for core in 0..node.plan.cores {
        let on_core = node.clone();
        let result = openlake_io::spawn_thread(&format!("openlake-core-{core}"), move || core_thread::run(core, &on_core));
        if let Err(error) = result {
            ending::end_core(&node, core, Some(format!("cannot start the thread of core {core}: {error}")));
        }
    }
    node
}

/// Closes links and drives and ends all cores. `stopped` is called when the last one has ended.
pub fn stop(node: &Node, stopped: Done) {
    ending::stop(node, stopped);
}
