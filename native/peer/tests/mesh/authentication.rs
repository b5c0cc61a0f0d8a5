//! Peer authentication: invalid peers are rejected, and both sides report the reason.

use crate::cluster::{Identity, Node, SECOND, cluster, join, layout, loopback, on_every_engine, read, stop, until};
use bytes::Bytes;
use openlake_io::{AlignedBuffer, Runtime};
use openlake_peer::{CallError, Versions};

/// Node 1 is valid and the other is not. Neither connects, and both log a reason that contains `text`.
async fn refused(runtime: &Runtime, other: Identity, text: &str) {
    let nodes = [
        Node::start(runtime, Identity::node(1), loopback()),
        Node::start(runtime, other.clone(), loopback()),
    ];
    join(&nodes);
    // Both connect to each other. Each side's status must have the reason, whichever side rejected.
    until(runtime, || {
        nodes[0].peer(2).reason.contains(text) && nodes[1].peer(1).reason.contains(text)
    })
    .await;
    for (node, peer) in [(&nodes[0], 2), (&nodes[1], 1)] {
        let status = node.peer(peer);
        assert!(!status.connected);
        assert!(
            status.reason.contains("node 1") && status.reason.contains("node 2"),
            "both are named: {}",
            status.reason
        );
        assert!(
            node.events.borrow().iter().any(|event| event.contains(text)),
            "{:?}",
            node.events.borrow()
        );
    }
    assert!(matches!(nodes[0].ask(1, read()).await, Err(CallError::Unreachable(reason)) if reason.contains(text)));
    stop(&nodes);
}

#[test]
fn another_secret_is_refused() {
    on_every_engine(|runtime| async move {
        let other = Identity {
            secrets: vec![b"other".to_vec()],
            ..Identity::node(2)
        };
        refused(&runtime, other, "wrong secret").await;
    });
}

#[test]
fn another_cluster_is_refused() {
    on_every_engine(|runtime| async move {
        let other = Identity {
            cluster: [0xc2; 16],
            ..Identity::node(2)
        };
        refused(&runtime, other, "the cluster ids differ").await;
    });
}

#[test]
fn one_epoch_with_two_layouts_is_refused() {
    on_every_engine(|runtime| async move {
        let nodes = [1, 2].map(|id| Node::start(&runtime, Identity::node(id), loopback()));
        let addresses = [nodes[0].address(), nodes[1].address()];
        let mut other = (*layout(&addresses)).clone();
        other.hash = [9; 16];
        nodes[0].join(&layout(&addresses));
        nodes[1].join(&other.into());
        until(&runtime, || nodes[0].peer(2).reason.contains("epoch 1 has layout")).await;
        until(&runtime, || nodes[1].peer(1).reason.contains("epoch 1 has layout")).await;
        stop(&nodes);
    });
}

#[test]
fn a_second_node_of_the_same_id_is_refused() {
    on_every_engine(|runtime| async move {
        let nodes = cluster(&runtime, 2).await;
        // It claims to be node 1 and connects to node 1, which it takes for node 2.
        let twin = Node::start(&runtime, Identity::node(1), loopback());
        twin.join(&layout(&[twin.address(), nodes[0].address()]));
        until(&runtime, || twin.peer(2).reason.contains("duplicate node id")).await;
        until(&runtime, || nodes[0].peer(1).reason.contains("duplicate node id")).await;
        // Other nodes reject a duplicate of the node at the layout's address, whether it is older or newer.
        let older = Node::start(
            &runtime,
            Identity {
                boot: 0,
                ..Identity::node(1)
            },
            loopback(),
        );
        older.join(&layout(&[older.address(), nodes[1].address()]));
        until(&runtime, || {
            older
                .peer(2)
                .reason
                .contains("duplicate node id: node 1 runs at its address with boot 1, this is boot 0")
        })
        .await;
        assert!(nodes[0].is_linked(2) && nodes[1].is_linked(1));
        twin.mesh.shutdown();
        older.mesh.shutdown();
        stop(&nodes);
    });
}

#[test]
fn another_node_than_expected_is_refused() {
    on_every_engine(|runtime| async move {
        let nodes = cluster(&runtime, 3).await;
        // Node 1's table has the addresses of 2 and 3 exchanged.
        nodes[0].join(&layout(&[nodes[0].address(), nodes[2].address(), nodes[1].address()]));
        until(&runtime, || {
            nodes[0]
                .peer(2)
                .reason
                .contains("the peer expects node 2 at this address, but this is node 3")
        })
        .await;
        until(&runtime, || !nodes[0].is_linked(3)).await;
        assert!(nodes[1].is_linked(1), "the way back is not touched");
        stop(&nodes);
    });
}

#[test]
fn a_node_outside_the_layout_is_refused() {
    on_every_engine(|runtime| async move {
        let nodes = cluster(&runtime, 2).await;
        let stranger = Node::start(&runtime, Identity::node(3), loopback());
        stranger.join(&layout(&[nodes[0].address(), nodes[1].address(), stranger.address()]));
        until(&runtime, || stranger.peer(1).reason.contains("the layout of epoch 1 has no node 3")).await;
        until(&runtime, || nodes[0].peer(3).reason.contains("the layout of epoch 1 has no node 3")).await;
        stranger.mesh.shutdown();
        stop(&nodes);
    });
}

/// Nodes 1 and 2 with these versions; whether they link, or the reasons that both show.
async fn versions_meet(runtime: &Runtime, one: Versions, two: Versions) -> Result<(), [String; 2]> {
    let node = |id, versions| {
        let identity = Identity {
            versions,
            ..Identity::node(id)
        };
        Node::start(runtime, identity, loopback())
    };
    let nodes = [node(1, one), node(2, two)];
    join(&nodes);
    let refused = |node: &Node, peer| node.peer(peer).reason.contains("protocol version");
    until(runtime, || {
        (nodes[0].is_linked(2) && nodes[1].is_linked(1)) || (refused(&nodes[0], 2) && refused(&nodes[1], 1))
    })
    .await;
    let agreed = one.agree(two).unwrap_or_default();
    assert!(
        nodes
            .iter()
            .all(|node| node.mesh.all_speak(agreed) && !node.mesh.all_speak(agreed + 1))
    );
    let outcome = match nodes[0].ask(1, read()).await {
        Ok(_) => nodes[1]
            .ask(0, read())
            .await
            .map(|_| ())
            .map_err(|error| [format!("{error:?}"), String::new()]),
        Err(_) => Err([nodes[0].peer(2).reason, nodes[1].peer(1).reason]),
    };
    stop(&nodes);
    outcome
}

#[test]
fn nodes_of_adjacent_releases_use_the_newest_common_version() {
    on_every_engine(|runtime| async move {
        for (one, two) in [((7, 7), (1, 7)), ((7, 7), (7, 8)), ((7, 8), (8, 9))] {
            let [one, two] = [one, two].map(|(oldest, newest)| Versions { oldest, newest });
            assert_eq!(versions_meet(&runtime, one, two).await, Ok(()), "{one} and {two}");
        }
    });
}

#[test]
fn nodes_without_a_common_version_are_rejected_with_upgrade_advice() {
    on_every_engine(|runtime| async move {
        let (old, new) = (Versions { oldest: 1, newest: 6 }, Versions::SPOKEN);
        let reasons = versions_meet(&runtime, old, new).await.expect_err("nothing in common");
        for reason in reasons {
            assert!(
                reason.contains("node 1 supports 1 to 6") && reason.contains("node 2 supports 7"),
                "{reason}"
            );
            assert!(reason.contains("node 1 is too old: upgrade the cluster"), "{reason}");
        }
    });
}

#[test]
fn a_peer_that_is_too_old_is_named_in_the_status_and_the_log() {
    on_every_engine(|runtime| async move {
        let older = Identity {
            versions: Versions { oldest: 1, newest: 6 },
            ..Identity::node(2)
        };
        let nodes = [Identity::node(1), older].map(|identity| Node::start(&runtime, identity, loopback()));
        join(&nodes);
        let advice = "node 2 is too old: upgrade the cluster to 0.6.0 first, or stop all nodes and start them with the release of node 1";
        for (node, peer) in [(&nodes[0], 2), (&nodes[1], 1)] {
            until(&runtime, || node.peer(peer).reason.ends_with(advice)).await;
            assert!(node.events.borrow().iter().any(|event| event.ends_with(advice)));
            assert!(node.ask(peer as u8 - 1, read()).await.is_err());
        }
        stop(&nodes);
    });
}

#[test]
fn a_removed_secret_keeps_no_session_alive() {
    on_every_engine(|runtime| async move {
        let identity = |id| Identity {
            secrets: vec![b"stolen".to_vec()],
            ..Identity::node(id)
        };
        let nodes = [1, 2].map(|id| Node::start(&runtime, identity(id), loopback()));
        join(&nodes);
        until(&runtime, || nodes[0].is_linked(2) && nodes[1].is_linked(1)).await;
        nodes[1].mesh.reload(vec![b"fresh".to_vec()], nodes[1].mesh.layout());
        until(&runtime, || nodes[0].peer(2).reason.contains("wrong secret")).await;
        assert!(!nodes[0].is_linked(2));
        nodes[0].mesh.reload(vec![b"fresh".to_vec()], nodes[0].mesh.layout());
        until(&runtime, || nodes[0].is_linked(2) && nodes[1].is_linked(1)).await;
        stop(&nodes);
    });
}

#[test]
fn secrets_rotate_without_a_gap() {
    on_every_engine(|runtime| async move {
        let (old, new) = (b"old secret".to_vec(), b"new secret".to_vec());
        let identity = |id| Identity {
            secrets: vec![old.clone()],
            ..Identity::node(id)
        };
        let nodes = [1, 2].map(|id| Node::start(&runtime, identity(id), loopback()));
        join(&nodes);
        let layout = nodes[0].mesh.layout();
        // The new one first and the old one still accepted, then the old one goes; one node at a time, relinked at each step.
        let steps = [vec![new.clone(), old.clone()], vec![new.clone()]];
        for secrets in steps {
            for node in &nodes {
                node.mesh.reload(secrets.clone(), crate::cluster::layout(&[]));
                node.mesh.reload(secrets.clone(), layout.clone());
                until(&runtime, || nodes[0].is_linked(2) && nodes[1].is_linked(1)).await;
                assert!(nodes[0].ask(1, read()).await.is_ok());
                assert!(nodes[1].ask(0, read()).await.is_ok());
            }
        }
        stop(&nodes);
    });
}

#[test]
fn garbage_on_the_port_is_closed_and_affects_no_link() {
    on_every_engine(|runtime| async move {
        let nodes = cluster(&runtime, 2).await;
        // The first byte decides between TLS and plain frames, so each kind of refusal needs its own.
        let noise = |first: u8| (0..=u8::MAX).cycle().skip(first.into()).take(4096).collect::<Vec<u8>>();
        // An otherwise valid header of version 7, a web browser, noise, noise that begins as TLS does, and
        // a frame that declares gigabytes.
        let mut version = vec![0x4f, 0x4c, 7, 16];
        version.resize(64, 0);
        let mut huge = vec![0x4f, 0x4c, 1, 16, 0, 0, 0, 0, 0, 0, 0, 0, 0, 0, 0, 0];
        huge.resize(64, 0xff);
        for bytes in [version, b"GET / HTTP/1.1\r\nhost: x\r\n\r\n".to_vec(), noise(0), noise(22), huge] {
            let socket = runtime.connect(nodes[1].address()).await.expect("it listens");
            socket.send(vec![Bytes::from(bytes)]).await.expect("it receives");
            let mut closed = false;
            while !closed {
                let received = runtime
                    .timeout(10 * SECOND, socket.receive(AlignedBuffer::with_capacity(4096)))
                    .await;
                closed = matches!(received.expect("it closes"), Err(_) | Ok((_, 0)));
            }
        }
        let events = nodes[1].events.borrow().join("\n");
        assert!(events.contains("unknown protocol version 7"), "{events}");
        assert!(events.contains("not an OpenLake peer"), "{events}");
        assert!(events.contains("the peer uses TLS"), "{events}");
        assert!(events.contains("frame too large"), "{events}");
        assert!(nodes[0].ask(1, read()).await.is_ok());
        stop(&nodes);
    });
}
