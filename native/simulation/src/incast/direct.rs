//! Incast at a client that reads shards from many holders at once. Shows what its pacer does about it.

use super::stub::{BLOCK_BYTES, start};
use super::{LONGEST, NETWORK_DELAY, PORT, key};
use futures_util::future::join_all;
use openlake_direct::Pacer;
use openlake_drive::{Request, WriteId};
use openlake_io::{PortCounts, SimOptions, SimWorld};
use openlake_peer::{SharedPort, SlotId};
use std::cell::{Cell, RefCell};
use std::rc::Rc;
use std::time::Duration;

const HOLDERS: u32 = 32;
const MAX_BLOCKS: u64 = 16;

/// Reads `bytes` with a request to each holder at a time. Returns the throughput as a fraction of the line rate, and what the port saw.
pub fn read_shards(seed: u64, bytes: u64, is_paced: bool) -> (f64, PortCounts) {
    let options = SimOptions {
        network_delay: NETWORK_DELAY,
        port: Some(PORT),
        ..SimOptions::default()
    };
    let world = SimWorld::new(seed, options);
    // The port's window has no limit, because no node paces a client's connections.
    let nodes = start(&world, HOLDERS, SharedPort::new(Some(u64::MAX)), None);
    let shared = Rc::new((RefCell::new(Pacer::default()), Cell::new(bytes / BLOCK_BYTES as u64)));
    let read = |set: u32| {
        let ((runtime, mesh), shared) = (nodes[0].clone(), shared.clone());
        async move {
            let (pacer, left) = &*shared;
            while left.get() > 0 {
                let paced_blocks = if is_paced {
                    pacer.borrow().turn_bytes() / BLOCK_BYTES as u64
                } else {
                    MAX_BLOCKS
                };
                let blocks = paced_blocks.clamp(1, MAX_BLOCKS).min(left.get());
                let turn = pacer.borrow_mut().begin(runtime.now(), blocks * BLOCK_BYTES as u64);
                if is_paced && turn.is_none() {
                    runtime.sleep(Duration::from_micros(20 + runtime.random_u64() % 40)).await;
                    continue;
                }
                left.set(left.get() - blocks);
                let request = Request::Blocks {
                    key: key(),
                    write_id: WriteId([1; 16]),
                    first: 0,
                    count: blocks as u32,
                };
                let answer = mesh.call(SlotId { set, slot: 0 }, None, request, LONGEST).await;
                if let Some(turn) = turn {
                    pacer.borrow_mut().end(turn, answer.ok().map(|_| runtime.now()), true);
                }
            }
        }
    };
    let began = world.now();
    world.run(&nodes[0].0, join_all((1..=HOLDERS).map(read)), LONGEST);
    let (elapsed, port) = (world.now().since(began).as_secs_f64(), world.port_counts(0));
    for (node, (_, mesh)) in (0..).zip(&nodes) {
        mesh.shutdown();
        world.stop_node(node);
    }
    (bytes as f64 / elapsed / PORT.bytes_per_second as f64, port)
}
