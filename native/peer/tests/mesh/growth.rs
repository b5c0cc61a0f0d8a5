//! Nodes and sets that are added to running meshes and removed from them, and the routes of requests meanwhile.

use crate::cluster::{Identity, Node, SECOND, Slot, cluster, layout, loopback, on_every_engine, read, slot, stop, until};
use openlake_drive::{Answer, Move, Placement, Placements, Request, Route};
use openlake_io::Runtime;
use openlake_peer::{CallError, ClusterLayout, LocalDrive, NodeAddress, NodeAnswer, NodeRequest, SetLayout, SlotId, SlotPlace, Versions};
use std::rc::Rc;
use std::sync::Arc;

const ADDED: SlotId = SlotId { set: 1, slot: 0 };

/// The next epoch of a layout.
fn next(layout: &ClusterLayout, change: impl FnOnce(&mut ClusterLayout)) -> Arc<ClusterLayout> {
    let mut next = layout.clone();
    next.epoch += 1;
    next.hash = [next.epoch as u8; 16];
    change(&mut next);
    Arc::new(next)
}

/// Starts node 3, and returns it with the layout in which it holds set 1, without weight.
fn joining(runtime: &Runtime, before: &ClusterLayout) -> (Node, Arc<ClusterLayout>) {
    let node = Node::start(runtime, Identity::node(3), loopback());
    let drive = Slot {
        runtime: runtime.clone(),
        seen: Rc::default(),
        held: Rc::default(),
    };
    node.mesh.put_drive(LocalDrive {
        slot: ADDED,
        drive: Some(Rc::new(drive)),
        owner: runtime.remote(),
    });
    let address = node.address();
    let grown = next(before, |layout| {
        layout.nodes.push(NodeAddress { id: 3, address });
        layout.sets.push(SetLayout {
            id: ADDED.set,
            data: 1,
            parity: 0,
            write_quorum: None,
            weight: 0,
            slots: vec![SlotPlace { node: 3, drive: 0 }],
        });
    });
    node.join(&grown);
    (node, grown)
}

fn with_placement_epoch(layout: &ClusterLayout) -> Arc<ClusterLayout> {
    next(layout, |layout| {
        layout.placements.epoch = layout.epoch;
        layout.placements.last = Placement(vec![(0, 1)]);
    })
}

async fn reads(node: &Node, slot: SlotId) -> bool {
    matches!(node.mesh.call(slot, None, read(), 5 * SECOND).await, Ok(Answer::State { .. }))
}

#[test]
fn a_pool_is_added_and_the_first_one_removed_while_the_nodes_run() {
    on_every_engine(|runtime| async move {
        let old = cluster(&runtime, 2).await;
        let (added, grown) = joining(&runtime, &old[0].mesh.layout());
        until(&runtime, || added.peer(1).reason.contains("the layout of epoch 1 has no node 3")).await;

        old[0].join(&grown);
        until(&runtime, || added.is_linked(1) && old[0].is_linked(3)).await;
        assert!(reads(&old[0], ADDED).await && reads(&added, slot(0)).await);
        assert!(reads(&old[0], slot(1)).await && reads(&old[1], slot(0)).await, "across epochs");
        old[1].join(&grown);
        until(&runtime, || added.is_linked(2) && old[1].is_linked(3)).await;
        assert!(reads(&old[1], ADDED).await && added.mesh.all_speak(Versions::SPOKEN.newest));

        let shrunk = next(&grown, |layout| {
            layout.sets.remove(0);
            layout.nodes.drain(..2);
        });
        added.join(&shrunk);
        assert!(reads(&added, ADDED).await, "a set whose position has changed");
        assert!(matches!(added.ask(0, read()).await, Err(CallError::Unreachable(_))));
        until(&runtime, || old[0].peer(3).reason.contains("the layout of epoch 3 has no node 1")).await;
        assert!(!added.is_linked(1) && !added.is_linked(2) && !reads(&old[0], ADDED).await);
        stop(&old);
        added.mesh.shutdown();
    });
}

#[test]
fn a_set_has_keys_while_any_placement_gives_it_a_weight() {
    let set = |id, weight| SetLayout {
        id,
        data: 1,
        parity: 1,
        write_quorum: None,
        weight,
        slots: Vec::new(),
    };
    let shrinking = next(&layout(&[]), |layout| {
        layout.sets = vec![set(2, 0), set(5, 100), set(6, 0)];
        let from = Placement(vec![(2, 100), (5, 100)]);
        layout.placements = Placements {
            epoch: 2,
            moves: vec![Move { epoch: 2, from }],
            last: Placement(vec![(5, 100)]),
        };
    });
    assert_eq!(shrinking.sets_with_keys().collect::<Vec<_>>(), [0, 1]);
    assert!(shrinking.has_keys(2) && !shrinking.has_keys(6));
    assert!(!next(&shrinking, |layout| layout.placements.moves.clear()).has_keys(2));
}

#[test]
fn local_and_remote_drives_get_the_route() {
    on_every_engine(|runtime| async move {
        let nodes = cluster(&runtime, 2).await;
        let ask = || Request::Handoff { state: None };
        let shown = |epoch, seal| Ok(Answer::Failed(format!("{:?}", Route { epoch, seal, cache: None })));
        assert_eq!(nodes[0].ask(1, ask()).await, shown(0, 0));
        nodes[0].join(&with_placement_epoch(&nodes[0].mesh.layout()));
        for index in [0, 1] {
            assert_eq!(nodes[0].ask(index, ask()).await, shown(2, 0));
            let route = Route {
                epoch: 1,
                seal: 7,
                cache: None,
            };
            let routed = nodes[0].mesh.call_routed(slot(index), None, route, ask(), 5 * SECOND);
            assert_eq!(routed.await, shown(1, 7));
        }
        stop(&nodes);
    });
}

#[test]
fn a_node_reloads_only_for_a_placement_epoch_that_it_has() {
    on_every_engine(|runtime| async move {
        let nodes = cluster(&runtime, 2).await;
        let ask = |reload_for| nodes[0].mesh.call_node(2, NodeRequest::Layout { reload_for }, 5 * SECOND);
        let answer = |placement_epoch, reloaded_for| {
            Ok(NodeAnswer::Layout {
                placement_epoch,
                reloaded_for,
            })
        };
        assert_eq!((ask(2).await, nodes[1].fences.wanted_reload()), (answer(0, 0), 0));
        nodes[1].join(&with_placement_epoch(&nodes[1].mesh.layout()));
        assert_eq!((ask(2).await, nodes[1].fences.wanted_reload()), (answer(2, 0), 2));
        nodes[1].fences.set_reloaded(2);
        assert_eq!((ask(0).await, nodes[1].fences.wanted_reload()), (answer(2, 2), 2));
        stop(&nodes);
    });
}
