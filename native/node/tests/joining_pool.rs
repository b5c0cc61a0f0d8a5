//! A pool of one node with blank drives joins a running cluster of one node.

mod support;

use openlake_node::{Node, NodePlan, Storage, start, stop};
use openlake_peer::{ClusterLayout, NodeAddress, SetLayout, SlotPlace};
use std::sync::Arc;
use std::sync::mpsc::channel;
use support::{Folder, Notices, TIMEOUT, awaited, free_address, plan, status_of, tables};

const FIRST_PORT: u16 = 19_750;

fn folder(name: &str) -> Folder {
    Folder(std::env::temp_dir().join(format!("openlake-joining-{}-{name}", std::process::id())))
}

/// Node 1, which adds set 1 to the layout `before`.
fn joining(folder: &Folder, before: &ClusterLayout, weight: u32) -> NodePlan {
    let mut plan = plan("auto", &folder.0, free_address());
    for drive in &mut plan.drives {
        (drive.slot.set, drive.options.set) = (1, 1);
    }
    let mut layout = before.clone();
    (layout.epoch, layout.hash) = (2, [2; 16]);
    let address = plan.listen_peer;
    layout.nodes.push(NodeAddress { id: 1, address });
    layout.sets.push(SetLayout {
        id: 1,
        data: 3,
        parity: 1,
        write_quorum: None,
        weight,
        slots: (0..4).map(|drive| SlotPlace { node: 1, drive }).collect(),
    });
    NodePlan {
        node: 1,
        bootstrap: false,
        joining: true,
        layout: Arc::new(layout),
        ..plan
    }
}

fn started(plan: NodePlan) -> Result<Arc<Node>, String> {
    let (done, outcome) = awaited();
    let node = start(plan, tables(), Arc::new(Notices(channel().0)), done);
    outcome.recv_timeout(TIMEOUT).expect("the start ends").map(|()| node)
}

/// Runs `work` on one of the node's cores.
fn on<T: Send + 'static, Task: Future<Output = T> + 'static>(node: &Node, work: impl FnOnce(Storage) -> Task + Send + 'static) -> T {
    let (sender, outcome) = channel();
    node.run_on_any(move |serving| async move {
        let _ = sender.send(work(serving.storage).await);
    });
    outcome.recv_timeout(TIMEOUT).expect("the work ends")
}

fn join(node: &Node) {
    let (cluster, bootstrap) = (node.plan.cluster, node.plan.bootstrap);
    on(node, move |storage| async move { storage.join(cluster, bootstrap).await }).expect("it joins");
}

fn end(node: &Arc<Node>) {
    let (done, stopped) = awaited();
    stop(node, done);
    assert_eq!(stopped.recv_timeout(TIMEOUT), Ok(Ok(())));
}

#[test]
fn a_joining_node_formats_its_drives_serves_and_can_be_removed_again() {
    let folders = [folder("old"), folder("added")];
    let old = started(plan("auto", &folders[0].0, free_address())).expect("it starts");
    join(&old);
    let bucket = on(&old, |storage| async move { storage.create_bucket("before").await }).expect("it is created");

    let added = started(joining(&folders[1], &old.plan.layout, 0)).expect("it starts before its peer knows it");
    old.set_peers(old.plan.secrets.clone(), None, added.plan.layout.clone());
    join(&added);
    let drives = status_of(&added).drives;
    let generations = drives.iter().map(|drive| Some(drive.status.as_ref()?.identity.generation));
    assert_eq!(generations.collect::<Vec<_>>(), [Some(1); 4]);
    // Joining has connected only one of its cores for certain.
    let read = || on(&added, |storage| async move { storage.bucket("before").await }).ok();
    let found = (0..600).find_map(|_| {
        std::thread::sleep(TIMEOUT / 600);
        read()
    });
    assert_eq!(found.map(|view| view.id), Some(bucket.id));
    assert!(status_of(&old).peers.iter().any(|peer| peer.node == 1));

    end(&added);
    let shrunk = ClusterLayout {
        epoch: 3,
        ..(*old.plan.layout).clone()
    };
    old.set_peers(old.plan.secrets.clone(), None, Arc::new(shrunk));
    assert!(!status_of(&old).peers.iter().any(|peer| peer.connected));
    on(&old, |storage| async move { storage.create_bucket("after").await }).expect("it is created");
    end(&old);
}

#[test]
fn a_joining_node_formats_no_drive_of_a_set_that_has_a_weight() {
    let folders = [folder("unused"), folder("weighted")];
    let before = plan("auto", &folders[0].0, free_address()).layout;
    let refusal = started(joining(&folders[1], &before, 100)).err().expect("no drive can serve");
    assert!(refusal.contains("is blank"), "{refusal}");
}
