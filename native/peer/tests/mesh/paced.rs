//! Large messages are paced by grants.

use crate::cluster::{Node, cluster, key, on_every_engine, slot, stage, stop};
use bytes::Bytes;
use futures_util::future::join_all;
use openlake_drive::{Answer, Request, WriteId};
use openlake_io::{EngineKind, Runtime};
use openlake_peer::{Port, SharedPort, Urgency};

const LARGE: usize = 300 << 10;

fn blocks(count: u32) -> Request {
    Request::Blocks {
        key: key(),
        write_id: WriteId([1; 16]),
        first: 0,
        count,
    }
}

/// Large answers and large requests from `node` to the slot of another one.
async fn exchange(runtime: &Runtime, node: &Node, index: u8) {
    for _ in 0..20 {
        let grant = node
            .mesh
            .request_grant(openlake_peer::User::NODE, slot(index), Urgency::Read, LARGE as u64)
            .expect("it is another node's");
        let grant = grant.await;
        let answer = node.ask(index, blocks(4)).await;
        assert!(
            matches!(&answer, Ok(Answer::Blocks(shard)) if shard.blocks.len() == 4),
            "{answer:?}"
        );
        grant.arrived();
        let staged = (0..8).map(|_| node.ask(index, stage(Bytes::from(vec![7; LARGE]))));
        for answer in join_all(staged).await {
            assert!(matches!(answer, Ok(Answer::Staged { .. })), "{answer:?}");
        }
        runtime.yield_now().await;
    }
}

#[test]
fn nodes_exchange_large_messages() {
    on_every_engine(|runtime| async move {
        let nodes = cluster(&runtime, 3).await;
        for (node, index) in [(0, 1), (1, 0), (1, 2)] {
            exchange(&runtime, &nodes[node], index).await;
        }
        stop(&nodes);
    });
}

#[test]
fn cores_share_a_port() {
    const CORES: u64 = 3;
    const GRANTS: u64 = 2000;
    let shared = SharedPort::new(Some(10));
    let cores: Vec<_> = (0..CORES)
        .map(|core| {
            let shared = shared.clone();
            std::thread::spawn(move || {
                let runtime = Runtime::new(EngineKind::Poll).expect("the poll engine runs everywhere");
                let port = Port::new(&runtime, shared.clone());
                runtime.run(async {
                    for number in 0..GRANTS {
                        let grant = port.request_grant(core as u32, Urgency::Read, 4 + number % 5).await;
                        runtime.yield_now().await;
                        assert!(shared.status().in_flight_bytes <= 10);
                        grant.arrived();
                    }
                });
            })
        })
        .collect();
    cores.into_iter().for_each(|core| core.join().expect("no core fails"));
    let status = shared.status();
    assert_eq!(status.in_flight_bytes, 0);
    assert_eq!(
        status.grants[0].bytes,
        CORES * (0..GRANTS).map(|number| 4 + number % 5).sum::<u64>()
    );
}
