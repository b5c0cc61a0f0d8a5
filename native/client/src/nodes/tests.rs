//! The choice among nodes, and between a node's own address and its address on the storage network.

use super::*;
use crate::error::Error;
use serde_json::json;
use std::time::Duration;

fn nodes_of(count: usize) -> Nodes {
    let node = |id| json!({"name": format!("node-{id}"), "endpoint": format!("http://10.1.0.{id}:9000"), "storageEndpoint": format!("http://10.2.0.{id}:9000")});
    let nodes = Nodes::default();
    nodes.update(Cluster::of(&json!({"nodes": (0..count).map(node).collect::<Vec<_>>()})));
    nodes
}

fn is_storage(target: &Target) -> bool {
    let is_there = target.address.as_ref().is_some_and(|address| address.name.starts_with("10.2."));
    assert_eq!(target.is_storage, is_there);
    is_there
}

/// Runs the probes that are due, and returns how many of them went to the storage network.
fn probe(nodes: &Nodes, reaches: impl Fn(&Target) -> bool) -> usize {
    let started = nodes.start_probes();
    for target in &started {
        target.is_reached.fetch_or(reaches(target), Ordering::Relaxed);
        target.finish_probe((!reaches(target)).then(Error::closed).as_ref());
    }
    started.iter().filter(|target| is_storage(target)).count()
}

fn holders_on_storage(nodes: &Nodes, count: u32) -> usize {
    (0..count).filter_map(|node| nodes.storage_of(Holder { node, drive: 0 })).count()
}

#[test]
fn all_holders_are_reached_on_the_storage_network_even_outside_the_subset() {
    let nodes = nodes_of(100);
    assert_eq!(probe(&nodes, |_| true), FIRST_STORAGE_PROBES);
    assert_eq!(probe(&nodes, |_| true), MAX_NODES - FIRST_STORAGE_PROBES);
    assert_eq!(holders_on_storage(&nodes, 100), 100);
    assert!((0..100).all(|_| is_storage(&nodes.select(None, &|_| false))));
    nodes.update(nodes.listed());
    assert_eq!((probe(&nodes, |_| true), holders_on_storage(&nodes, 100)), (0, 100));
}

#[test]
fn a_client_outside_the_storage_network_probes_few_of_its_addresses() {
    let nodes = nodes_of(100);
    assert_eq!(probe(&nodes, |target| !is_storage(target)), FIRST_STORAGE_PROBES);
    assert_eq!(probe(&nodes, |target| !is_storage(target)), 0);
    assert_eq!((holders_on_storage(&nodes, 100), nodes.count_unreachable()), (0, (0, MAX_NODES)));
}

#[test]
fn a_client_that_loses_the_storage_network_leaves_it_after_one_failed_request() {
    let nodes = nodes_of(8);
    while probe(&nodes, |_| true) > 0 {}
    let failed = nodes.select(None, &|_| false);
    failed.record_failure(&Error::closed());
    let retry = nodes.select(Some(&failed), &|_| false);
    assert!(retry.address.is_some() && !is_storage(&retry));
    // The pause before its probe has passed.
    lock(&failed.health).failed_at = None;
    assert_eq!(probe(&nodes, |target| !is_storage(target)), 1);
    assert_eq!(probe(&nodes, |target| !is_storage(target)), 7);
    assert_eq!((holders_on_storage(&nodes, 8), nodes.count_unreachable()), (0, (0, 8)));
}

#[test]
fn a_stalled_request_has_lost_its_route_only_if_the_node_answers_at_its_own_address() {
    for (storage_answers, member_answers) in [(false, true), (false, false), (true, true)] {
        let nodes = nodes_of(8);
        while probe(&nodes, |_| true) > 0 {}
        let stalled = nodes.select(None, &|_| false);
        assert!(!stalled.doubt_unless_answered_within(Duration::MAX));
        blocking::sleep(Duration::from_millis(1));
        assert!(stalled.doubt_unless_answered_within(Duration::ZERO));
        let answers = |target: &Target| if is_storage(target) { storage_answers } else { member_answers };
        assert_eq!(probe(&nodes, answers), 1);
        nodes.start_probes();
        assert_eq!(stalled.is_lost(), member_answers && !storage_answers);
    }
}

#[test]
fn a_storage_address_that_accepts_connections_is_not_used_before_it_answers() {
    let nodes = nodes_of(3);
    for target in nodes.start_probes() {
        target.is_reached.store(true, Ordering::Relaxed);
        if !is_storage(&target) {
            target.finish_probe(None);
        }
    }
    assert_eq!(holders_on_storage(&nodes, 3), 0);
    let selected = nodes.select(None, &|_| false);
    assert!(selected.address.is_some() && !is_storage(&selected));
}

#[test]
fn a_slow_node_is_selected_only_if_all_others_are_slow_or_avoided() {
    let nodes = nodes_of(3);
    while probe(&nodes, |_| true) > 0 {}
    let selected = |avoided: Option<&Arc<Target>>| {
        let name = |_| nodes.select(avoided, &|_| false).address.clone().unwrap().name;
        (0..6).map(name).collect::<std::collections::BTreeSet<_>>()
    };
    nodes.set_slow("0 2 x 17");
    assert_eq!(Vec::from_iter(selected(None)), ["10.2.0.1"]);
    assert_eq!(
        Vec::from_iter(selected(Some(&nodes.select(None, &|_| false)))),
        ["10.2.0.0", "10.2.0.2"]
    );
    for ids in ["0 1 2", ""] {
        nodes.set_slow(ids);
        assert_eq!(selected(None).len(), 3);
    }
}

#[test]
fn the_restart_of_a_node_casts_no_doubt_on_the_other_storage_addresses() {
    let nodes = nodes_of(8);
    while probe(&nodes, |_| true) > 0 {}
    let targets: Vec<_> = lock(&nodes.nodes)[0].targets().cloned().collect();
    targets.iter().for_each(|target| target.finish_probe(Some(&Error::closed())));
    targets[1].finish_probe(None);
    nodes.start_probes();
    assert_eq!(lock(&nodes.nodes).iter().filter(|node| node.is_on_storage_network()).count(), 7);
}
