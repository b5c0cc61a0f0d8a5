//! Replaced machines, also beside nodes of the previous release.

use crate::cluster::{Identity, Node, SECOND, cluster, join, layout, loopback, on_every_engine, read, slot, stop, until};
use openlake_io::Runtime;
use openlake_peer::{IncarnationMap, Versions};

fn older(runtime: &Runtime, id: u32) -> Node {
    let identity = Identity {
        versions: Versions { oldest: 1, newest: 2 },
        ..Identity::node(id)
    };
    Node::start(runtime, identity, loopback())
}

fn has_logged(node: &Node, text: &str) -> bool {
    node.events.borrow().iter().any(|event| event.contains(text))
}

#[test]
fn one_configuration_fences_a_machine_everywhere_and_voids_what_it_answered() {
    on_every_engine(|runtime| async move {
        let nodes = cluster(&runtime, 3).await;
        let (layout, began) = (nodes[1].mesh.layout(), runtime.now());
        assert!(nodes[1].ask(2, read()).await.is_ok());
        assert!(!nodes[1].mesh.heard_replaced_machine(&layout.sets[0], began));
        nodes[0].fences.incarnations.configure(&IncarnationMap::from([(3, 1)]));
        assert!(nodes[0].ask(2, read()).await.is_err());
        until(&runtime, || has_logged(&nodes[2], "node 3 was given to another machine")).await;
        assert!(!nodes[2].mesh.is_reachable(slot(2)));
        until(&runtime, || nodes[1].mesh.heard_replaced_machine(&layout.sets[0], began)).await;
        assert!(!nodes[1].mesh.heard_replaced_machine(&layout.sets[0], runtime.now().after(SECOND)));
        assert!(nodes[0].ask(1, read()).await.is_ok() && nodes[1].ask(0, read()).await.is_ok());
        stop(&nodes);
    });
}

#[test]
fn a_node_of_the_previous_release_is_fenced_and_confirms_by_connecting() {
    on_every_engine(|runtime| async move {
        let nodes = [
            Node::start(&runtime, Identity::node(1), loopback()),
            older(&runtime, 2),
            older(&runtime, 3),
        ];
        join(&nodes);
        until(&runtime, || nodes[2].is_linked(1) && nodes[1].is_linked(3) && nodes[1].is_linked(1)).await;
        let incarnations = IncarnationMap::from([(3, 1)]);
        let successor = Node::start(&runtime, Identity::node(3), loopback());
        successor.fences.incarnations.start(1, &incarnations);
        let moved = layout(&[nodes[0].address(), nodes[1].address(), successor.address()]);
        nodes[0].fences.incarnations.configure(&incarnations);
        nodes[0].join(&moved);
        successor.join(&moved);
        until(&runtime, || nodes[2].peer(1).reason.contains("the machine was replaced")).await;
        // One confirmation would be enough, but node 2 still sends its requests to the previous machine.
        let check = || successor.mesh.check_predecessor_fenced(&moved.sets[0], 1);
        until(&runtime, || check().is_err_and(|reason| reason.contains("waiting for node 2 to"))).await;
        nodes[1].join(&moved);
        until(&runtime, || check().is_ok() && nodes[1].is_linked(3)).await;
        assert!(nodes[1].ask(2, read()).await.is_ok() && nodes[1].ask(0, read()).await.is_ok());
        assert_eq!(successor.seen.borrow().len(), 1);
        stop(&nodes);
        successor.mesh.shutdown();
    });
}
