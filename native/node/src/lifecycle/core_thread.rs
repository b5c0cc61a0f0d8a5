//! The thread of one core, from the opening of its drives to their closing.

use crate::data_core;
use crate::drives::opening::open_drives;
use crate::lifecycle::assembly::report_opened;
use crate::lifecycle::ending::end_core;
use crate::node::Node;
use crate::node::places::Found;
use futures_util::future::join_all;
use openlake_io::Runtime;
use std::any::Any;
use std::panic::{AssertUnwindSafe, catch_unwind};
use std::sync::Arc;
use std::time::Duration;

const CPU_SET_INTERVAL: Duration = Duration::from_secs(2);

/// Runs a core until it is stopped. A panic ends the core, and not the process.
pub(crate) fn run(core: usize, node: &Arc<Node>) {
    let runtime = match node.plan.engine.start(core) {
        Ok(runtime) => runtime,
        Err(reason) => return end_core(node, core, Some(reason)),
    };
    let serve = || {
        let found = runtime.run(find_drives(core, &runtime, node));
        if let Err(error) = found.binding.apply(core, &*node.control_plane) {
            node.control_plane.log(format!("core {core} runs unpinned: {error}"));
        }
        node.endpoints.place_cores(&found.binding.cores.nodes);
        // Only now, because the kernel takes memory from the NUMA node on which it is first used.
        runtime.reserve_memory(node.plan.kept_buffer_bytes);
        runtime.run(live(core, runtime.clone(), node.clone(), found));
    };
    let reason = catch_unwind(AssertUnwindSafe(serve))
        .err()
        .map(|panic| format!("core {core} died: {}", text_of(&*panic)));
    // After a panic, what the core held may be broken. Dropping it must not end the process either.
    let _ = catch_unwind(AssertUnwindSafe(|| data_core::abandon(&runtime)));
    end_core(node, core, reason);
    // Dropped last, as it waits for in-flight I/O, and a device may hang.
    drop(runtime);
}

fn text_of(panic: &(dyn Any + Send)) -> &str {
    let text = panic.downcast_ref::<String>().map(String::as_str);
    text.or(panic.downcast_ref::<&str>().copied()).unwrap_or("a panic without text")
}

async fn find_drives(core: usize, runtime: &Runtime, node: &Node) -> Arc<Found> {
    if core == 0 {
        node.places.search(runtime, &node.plan, &*node.control_plane).await;
    }
    node.places.found().await
}

/// The kernel does not announce a change of the CPU set. The kubelet makes one whenever a pod with exclusive CPUs starts or ends.
async fn follow_cpu_set(core: usize, runtime: Runtime, node: Arc<Node>, found: Arc<Found>) {
    loop {
        runtime.sleep(CPU_SET_INTERVAL).await;
        // It fails if the set changes meanwhile, or as it did at the start.
        let _ = found.binding.apply(core, &*node.control_plane);
    }
}

async fn live(core: usize, runtime: Runtime, node: Arc<Node>, found: Arc<Found>) {
    if found.binding.is_needed() {
        runtime.spawn(follow_cpu_set(core, runtime.clone(), node.clone(), found.clone()));
    }
    let (drives, records) = open_drives(core, &runtime, &node, &found).await;
    let stopped = data_core::begin(drives);
    report_opened(&node, core, runtime.remote(), records);
    let _ = stopped.await;
    if let Some(mesh) = data_core::serving().and_then(|serving| serving.mesh) {
        mesh.close().await;
    }
    join_all(data_core::owned_drives().iter().map(|owned| owned.drive.close())).await;
}
