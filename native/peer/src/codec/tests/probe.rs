//! Probes and the messages about slow members since version 7, and what older nodes are asked in their place.

use super::healing::as_received;
use super::*;

pub fn request() -> impl Strategy<Value = Request> {
    let probe = (key(), write_id(), bytes()).prop_map(|(key, write_id, bytes)| {
        Request::Probe(StagePart {
            key,
            write_id,
            block_shift: 17,
            shard_length: bytes.len() as u64,
            offset: 0,
            chunk: Chunk::new(&bytes, 17),
        })
    });
    prop_oneof![probe, Just(Request::Load)]
}

pub fn answer() -> impl Strategy<Value = Answer> {
    any::<(u64, u64)>().prop_map(|(work_bytes, probe_us)| Answer::Load { work_bytes, probe_us })
}

#[test]
fn an_older_node_gets_a_request_without_effect() {
    let health = NodeRequest::Health(Bytes::from_static(b"message"));
    assert_eq!(
        [as_received(&health, 6), as_received(&health, 7)],
        [Ok(NodeRequest::Ping), Ok(health)]
    );
    assert!(matches!(as_received(&Request::Load, 6), Ok(Request::NextSpace { .. })));
}
