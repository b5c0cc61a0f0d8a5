//! Stage requests.

use super::*;

fn stage(bytes: &Bytes) -> Request {
    Request::Stage(StagePart {
        key: Key {
            bucket: 1,
            space: Space::Object,
            name: Bytes::from_static(b"k"),
        },
        write_id: WriteId([0; 16]),
        block_shift: 16,
        shard_length: 0,
        offset: 0,
        chunk: Chunk::new(bytes, 16),
    })
}

#[test]
fn blocks_are_shared_not_copied() {
    let bytes = Bytes::from(vec![7; 1 << 17]);
    let (mut head, mut bulk) = (Vec::new(), Vec::new());
    stage(&bytes).encode(&mut Writer::new(&mut head, &mut bulk));
    assert!(head.len() < 100);
    let starts = [bytes.as_ptr(), bytes[1 << 16..].as_ptr()];
    assert!(bulk.iter().map(|part| part.as_ptr()).eq(starts));
    let Ok(Request::Stage(StagePart { chunk, .. })) = decode_all(&head, bytes.clone()) else {
        panic!("not a stage")
    };
    assert!(chunk.blocks.iter().map(|block| block.bytes.as_ptr()).eq(starts));
}

#[test]
fn a_damaged_block_is_refused() {
    let (head, bulk) = written(&stage(&Bytes::from(vec![7; 200_000])));
    for at in [0, 70_000, bulk.len() - 1] {
        let mut damaged = bulk.to_vec();
        damaged[at] ^= 1;
        assert_eq!(decode_all::<Request>(&head, damaged.into()), Err(DecodeError::Damaged));
    }
}
