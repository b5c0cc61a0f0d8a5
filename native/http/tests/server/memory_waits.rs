//! The slow request log charges a wait for memory to `memory_ms`, however the request ends.

use crate::client::Ask;
use crate::slow_clients::{Node, with_node};
use openlake_object::{HeldMemory, RequestAccount};
use openlake_qos::User;
use std::time::Duration;

const SECOND: Duration = Duration::from_secs(1);

/// Takes all memory that large bodies can get, as downloads of many users, who borrow what they may of the reserve.
async fn exhaust_memory(node: &Node) -> Vec<HeldMemory> {
    let (account, mut held) = (RequestAccount::new(|| true, None), Vec::new());
    loop {
        account.user.set(User::named(&held.len().to_string()));
        match account.run(node.store.hold_memory_briefly(128 << 10)).await {
            Ok(memory) => held.push(memory),
            Err(_) => return held,
        }
    }
}

async fn assert_charged_to_memory(node: &Node, operation: &str, status: u16, waited: Duration) {
    node.runtime.sleep(SECOND).await;
    let logged = node.control.slow.take();
    let [request] = &logged[..] else {
        panic!("{operation}: {logged:?}")
    };
    assert_eq!((request.operation.as_str(), request.status), (operation, status));
    assert!(request.times.memory >= waited && request.times.storage() < SECOND / 2, "{request}");
}

#[test]
fn a_vain_wait_is_charged_to_memory() {
    with_node(100, 10 << 20, async |node| {
        let bytes = vec![1; 300 << 10];
        assert_eq!(node.ask(Ask::new("PUT", "/bucket/k").body(&bytes)).await.status, 200);
        let _held = exhaust_memory(&node).await;
        for (operation, ask) in [
            ("PutObject", Ask::new("PUT", "/bucket/k").body(&bytes)),
            ("GetObject", Ask::new("GET", "/bucket/k")),
            (
                "CopyObject",
                Ask::new("PUT", "/bucket/copy").header("x-amz-copy-source", "/bucket/k"),
            ),
        ] {
            assert_eq!(node.ask(ask).await.error(), (503, "SlowDown".to_owned()));
            assert_charged_to_memory(&node, operation, 503, 4 * SECOND).await;
        }
    });
}

#[test]
fn a_wait_is_charged_to_memory_in_a_copy_a_refused_get_and_a_resumed_download() {
    with_node(100, 10 << 20, async |node| {
        assert_eq!(node.ask(Ask::new("PUT", "/bucket/k").body(&vec![1; 8 << 20])).await.status, 200);
        for (operation, status, ask) in [
            (
                "CopyObject",
                200,
                Ask::new("PUT", "/bucket/copy").header("x-amz-copy-source", "/bucket/k"),
            ),
            ("GetObject", 412, Ask::new("GET", "/bucket/k").header("if-match", "\"other\"")),
        ] {
            let (held, runtime) = (exhaust_memory(&node).await, node.runtime.clone());
            node.runtime.spawn(async move {
                runtime.sleep(3 * SECOND).await;
                drop(held);
            });
            assert_eq!(node.ask(ask).await.status, status);
            assert_charged_to_memory(&node, operation, status, 2 * SECOND).await;
        }
        let mut client = node.start_download("/bucket/k").await;
        node.runtime.sleep(60 * SECOND).await;
        let _held = exhaust_memory(&node).await;
        // Small bodies take what is kept for resumed downloads too, for a while.
        let (mut small, runtime) = (Vec::new(), node.runtime.clone());
        while let Ok(memory) = node.store.hold_memory_briefly(64 << 10).await {
            small.push(memory);
        }
        node.runtime.spawn(async move {
            runtime.sleep(5 * SECOND).await;
            drop(small);
        });
        assert_eq!(client.read(false).await.body.len(), 8 << 20);
        assert_charged_to_memory(&node, "GetObject", 200, 4 * SECOND).await;
    });
}
