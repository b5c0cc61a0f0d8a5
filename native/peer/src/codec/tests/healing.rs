//! The messages of healing.

use super::*;
use openlake_drive::ShardName;

pub fn request() -> impl Strategy<Value = Request> {
    let name = (key(), write_id()).prop_map(|(key, write_id)| ShardName { key, write_id });
    vec(name, 0..3).prop_map(|names| Request::InlineShards { names })
}

pub fn answer() -> impl Strategy<Value = Answer> {
    shard_bytes().prop_map(|shard| Answer::InlineShards(shard.blocks))
}

#[test]
fn latency_messages_survive() {
    survives(&NodeRequest::Latency);
    survives(&NodeAnswer::Latency(vec![0, 7, u64::MAX]));
}
