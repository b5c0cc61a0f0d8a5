//! A GET with `partNumber` looks its object up twice, and does not fail because writers come in between.

use crate::client::Ask;
use crate::slow_clients::with_node;

#[test]
fn a_part_is_returned_while_its_object_is_overwritten() {
    with_node(100, 64 << 20, async |node| {
        assert_eq!(node.ask(Ask::new("PUT", "/bucket/k").body(&[0; 1000])).await.status, 200);
        for writer in 1..=4 {
            let mut client = node.client().await;
            node.runtime.spawn(async move {
                loop {
                    client.ask(Ask::new("PUT", "/bucket/k").body(&[writer; 1000])).await;
                }
            });
        }
        let mut client = node.client().await;
        for _ in 0..50 {
            let answer = client.ask(Ask::new("GET", "/bucket/k?partNumber=1")).await;
            assert_eq!((answer.status, answer.body.len()), (206, 1000), "{}", answer.text());
        }
    });
}
