//! Messages that healing uses since version 3, and what older nodes get in their place.

use super::*;
use openlake_drive::ShardName;

pub fn request() -> impl Strategy<Value = Request> {
    let name = (key(), write_id()).prop_map(|(key, write_id)| ShardName { key, write_id });
    vec(name, 0..3).prop_map(|names| Request::InlineShards { names })
}

pub fn answer() -> impl Strategy<Value = Answer> {
    shard_bytes().prop_map(|shard| Answer::InlineShards(shard.blocks))
}

pub fn as_received<T: Wire>(message: &T, version: u8) -> Result<T, DecodeError> {
    let (mut head, mut bulk) = (Vec::new(), Vec::new());
    message.encode(&mut Writer::new(&mut head, &mut bulk).speaking(version));
    decode_all(&head, Bytes::new())
}

#[test]
fn a_node_of_version_2_gets_requests_that_it_knows() {
    let after = Some((u64::MAX, Space::Part));
    let shards = Request::InlineShards { names: Vec::new() };
    assert_eq!(as_received(&shards, 2), Ok(Request::NextSpace { after }));
    assert_eq!(as_received(&NodeRequest::Latency, 2), Ok(NodeRequest::Ping));
}

#[test]
fn latency_messages_survive() {
    assert_eq!(as_received(&NodeRequest::Latency, 3), Ok(NodeRequest::Latency));
    let answer = NodeAnswer::Latency(vec![0, 7, u64::MAX]);
    assert_eq!(as_received(&answer, 3), Ok(answer));
}
