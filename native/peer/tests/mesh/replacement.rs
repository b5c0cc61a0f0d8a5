//! Replaced machines.

use crate::cluster::{Node, SECOND, cluster, on_every_engine, read, slot, stop, until};
use openlake_peer::IncarnationMap;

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
