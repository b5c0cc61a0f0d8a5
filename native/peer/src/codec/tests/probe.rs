//! Probes and the messages about slow members.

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
fn a_health_message_survives() {
    survives(&NodeRequest::Health(Bytes::from_static(b"message")));
}
