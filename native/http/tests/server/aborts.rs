//! A response that ends in mid-body is counted and logged with its cause.

use crate::client::Ask;
use crate::slow_clients::{Node, with_node};
use crate::world::{Recorder, World, with_server};
use openlake_http::Server;
use std::time::Duration;

const MINUTE: Duration = Duration::from_secs(60);

/// The only line that was logged, after checking that only its cause was counted.
fn only_abort(server: &Server, control: &Recorder, cause: &str) -> String {
    let counted: Vec<_> = server.counters().aborts.rows().filter(|(_, count)| *count > 0).collect();
    let lines: Vec<String> = control.aborted.borrow().iter().map(ToString::to_string).collect();
    assert_eq!((counted, lines.len()), (vec![(cause, 1)], 1), "{lines:?}");
    assert!(
        lines[0].starts_with(&format!("aborted response: cause={cause} operation=GetObject")),
        "{lines:?}"
    );
    lines.concat()
}

async fn store_large_object(node: &Node) {
    assert_eq!(node.ask(Ask::new("PUT", "/bucket/big").body(&vec![1; 8 << 20])).await.status, 200);
}

#[test]
fn a_failed_read_is_logged_with_its_error() {
    with_server(async |world: World| {
        assert_eq!(world.ask(Ask::new("PUT", "/bucket/k").body(&[1; 3000])).await.status, 200);
        world.memory.0.borrow_mut().piece_bytes = 1000;
        assert_eq!(world.ask(Ask::new("GET", "/bucket/k")).await.body.len(), 3000);
        world.memory.0.borrow_mut().break_after = Some(2000);
        assert_eq!(world.ask(Ask::new("GET", "/bucket/k")).await.body.len(), 2000);
        world.wait_for_requests(3).await;
        let line = only_abort(&world.server, &world.control, "unavailable");
        assert!(line.contains(r#"object="bucket/k" status=500"#), "{line}");
        assert!(line.ends_with(r#"reason="a drive broke""#), "{line}");
    });
}

#[test]
fn a_client_that_hangs_up_is_told_from_one_that_reads_nothing() {
    for cause in ["client_closed", "client_slow"] {
        with_node(100, 10 << 20, async move |node| {
            store_large_object(&node).await;
            let client = node.start_download("/bucket/big").await;
            node.runtime.sleep(MINUTE).await;
            let _kept = (cause == "client_slow").then_some(client);
            node.runtime.sleep(MINUTE * 15).await;
            let line = only_abort(&node.server, &node.control, cause);
            assert!(line.contains("status=200"), "{line}");
        });
    }
}

#[test]
fn a_version_that_is_gone_is_no_outage() {
    with_node(100, 10 << 20, async |node| {
        store_large_object(&node).await;
        let mut client = node.start_download("/bucket/big").await;
        node.runtime.sleep(MINUTE).await;
        store_large_object(&node).await;
        node.runtime.sleep(MINUTE * 5).await;
        assert!(client.read(false).await.body.len() < 8 << 20);
        node.runtime.sleep(MINUTE).await;
        only_abort(&node.server, &node.control, "overwritten");
    });
}
