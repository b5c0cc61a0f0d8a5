//! Round trips of every message, and arbitrary bytes.

mod cache;
mod direct;
mod golden;
mod handoff;
mod healing;
mod probe;
mod slice;
mod slot_ownership;
mod stage;
mod usage;

use super::cursor::BULK_MIN_BYTES;
use super::*;
use crate::{Fence, NodeAnswer, NodeRequest, Signer, SlotId};
use bytes::Bytes;
use openlake_drive::{
    Answer, Block, Chunk, Coding, Covers, Head, Key, KeyState, Kind, Record, Request, Route, ScanRow, Shard, ShardBytes, Space, StagePart,
    Want,
};
use proptest::collection::vec;
use proptest::option;
use proptest::prelude::*;

fn ballot() -> impl Strategy<Value = Ballot> {
    any::<(u64, u32, u32)>().prop_map(|(clock, node, boot)| Ballot { clock, node, boot })
}

fn write_id() -> impl Strategy<Value = WriteId> {
    any::<[u8; 16]>().prop_map(WriteId)
}

/// Around the border between head and bulk, and on both sides of it.
fn bytes() -> impl Strategy<Value = Bytes> {
    prop_oneof![
        vec(any::<u8>(), 0..40).prop_map(Bytes::from),
        (BULK_MIN_BYTES - 1..BULK_MIN_BYTES + 2, any::<u8>()).prop_map(|(length, byte)| Bytes::from(vec![byte; length])),
    ]
}

fn name() -> impl Strategy<Value = Bytes> {
    vec(any::<u8>(), 0..40).prop_map(Bytes::from)
}

fn space() -> impl Strategy<Value = Space> {
    prop_oneof![Just(Space::Object), Just(Space::Upload), Just(Space::Part)]
}

fn key() -> impl Strategy<Value = Key> {
    (any::<u64>(), space(), name()).prop_map(|(bucket, space, name)| Key { bucket, space, name })
}

fn kind() -> impl Strategy<Value = Kind> {
    prop_oneof![Just(Kind::Data), Just(Kind::Tombstone)]
}

fn coding() -> impl Strategy<Value = Coding> {
    any::<(u8, u8, u8, bool, bool)>().prop_map(|(data, parity, block_shift, replicated, manifest)| Coding {
        data,
        parity,
        block_shift,
        replicated,
        manifest,
    })
}

fn head() -> impl Strategy<Value = Head> {
    let versions = (ballot(), write_id(), ballot(), option::of(ballot()), kind(), any::<bool>());
    let sizes = (
        any::<u64>(),
        any::<[u8; 16]>(),
        any::<u16>(),
        name(),
        coding(),
        any::<u8>(),
        any::<u64>(),
        any::<bool>(),
    );
    (versions, sizes).prop_map(|(version, size)| {
        let (ballot, write_id, origin, base, kind, unconditional) = version;
        let (size, etag, etag_parts, metadata, coding, slot, payload_size, inline) = size;
        Head {
            ballot,
            write_id,
            origin,
            base,
            kind,
            unconditional,
            size,
            etag,
            etag_parts,
            metadata,
            coding,
            slot,
            payload_size,
            inline,
        }
    })
}

fn record() -> impl Strategy<Value = Record> {
    let shard = prop_oneof![
        Just(Shard::None),
        bytes().prop_map(Shard::Inline),
        bytes().prop_map(Shard::Copied),
        any::<u64>().prop_map(|length| Shard::Staged { length }),
        Just(Shard::Held),
    ];
    (head(), shard).prop_map(|(head, shard)| Record {
        ballot: head.ballot,
        write_id: head.write_id,
        origin: head.origin,
        base: head.base,
        kind: head.kind,
        unconditional: head.unconditional,
        size: head.size,
        etag: head.etag,
        etag_parts: head.etag_parts,
        metadata: head.metadata,
        coding: head.coding,
        slot: head.slot,
        payload_size: head.payload_size,
        shard,
    })
}

fn request() -> impl Strategy<Value = Request> {
    let want = prop_oneof![
        Just(Want::Heads),
        any::<(u32, u32)>().prop_map(|(first, count)| Want::Blocks { first, count })
    ];
    prop_oneof![
        (key(), want).prop_map(|(key, want)| Request::Read { key, want }),
        (key(), write_id(), any::<u32>(), any::<u32>()).prop_map(|(key, write_id, first, count)| Request::Blocks {
            key,
            write_id,
            first,
            count
        }),
        (key(), write_id(), any::<u8>(), any::<u64>(), any::<u64>(), bytes()).prop_map(
            |(key, write_id, block_shift, shard_length, offset, bytes)| Request::Stage(StagePart {
                key,
                write_id,
                block_shift,
                shard_length,
                offset,
                chunk: Chunk::new(&bytes, block_shift)
            })
        ),
        ([key(), key()], [write_id(), write_id()], any::<(u32, u32)>()).prop_map(
            |([key, source], [write_id, source_write_id], (first, count))| {
                Request::StageCopy {
                    key,
                    write_id,
                    source,
                    source_write_id,
                    first,
                    count,
                }
            }
        ),
        ([key(), key()], [write_id(), write_id()]).prop_map(|([key, source], [write_id, source_write_id])| Request::StageShare {
            key,
            write_id,
            source,
            source_write_id
        }),
        write_id().prop_map(|write_id| Request::Unstage { write_id }),
        (key(), ballot()).prop_map(|(key, ballot)| Request::Prepare { key, ballot }),
        (key(), record()).prop_map(|(key, record)| Request::Accept { key, record }),
        (key(), ballot()).prop_map(|(key, ballot)| Request::MarkCommitted { key, ballot }),
        (key(), ballot()).prop_map(|(key, ballot)| Request::Drop { key, ballot }),
        (any::<u64>(), space(), name(), name(), any::<u32>()).prop_map(|(bucket, space, prefix, from, limit)| Request::Scan {
            bucket,
            space,
            prefix,
            from,
            limit
        }),
        (any::<u64>(), space(), [name(), name(), name()], any::<(u32, bool)>()).prop_map(
            |(bucket, space, [prefix, delimiter, from], (limit, shows_markers))| {
                Request::List {
                    bucket,
                    space,
                    prefix,
                    delimiter,
                    from,
                    limit,
                    shows: match (shows_markers, limit % 3) {
                        (_, 0) => openlake_drive::Shows::Pending { link: !bucket },
                        (true, _) => openlake_drive::Shows::Markers,
                        (false, _) => openlake_drive::Shows::Objects,
                    },
                }
            }
        ),
        ballot().prop_map(|min_ballot| Request::Barrier { min_ballot }),
        option::of((any::<u64>(), space())).prop_map(|after| Request::NextSpace { after }),
        (any::<u64>(), space(), name(), any::<u32>(), ballot()).prop_map(|(bucket, space, from, limit, barrier)| Request::HealScan {
            bucket,
            space,
            from,
            limit,
            barrier
        }),
        (any::<u64>(), space(), name(), option::of(name())).prop_map(|(bucket, space, from, to)| Request::Digest {
            bucket,
            space,
            from,
            to
        }),
        (vec(key(), 0..3), any::<bool>()).prop_map(|(keys, lost)| Request::Missed { keys, lost }),
        slot_ownership::step().prop_map(|step| Request::SlotOwnership { step }),
        usage::request(),
        healing::request(),
        direct::request(),
        slice::request(),
        probe::request(),
        handoff::request(),
        cache::request(),
    ]
}

fn state() -> impl Strategy<Value = KeyState> {
    (vec(head(), 0..3), option::of(ballot()), option::of(ballot()), ballot()).prop_map(|(records, committed, backfilling, min_ballot)| {
        KeyState {
            records,
            committed,
            backfilling,
            min_ballot,
        }
    })
}

fn shard_bytes() -> impl Strategy<Value = ShardBytes> {
    let block = (bytes(), any::<u64>()).prop_map(|(bytes, checksum)| Block {
        bytes,
        checksum,
        verified: false,
    });
    (write_id(), any::<u32>(), vec(option::of(block), 0..4)).prop_map(|(write_id, first, blocks)| ShardBytes { write_id, first, blocks })
}

fn answer() -> impl Strategy<Value = Answer> {
    let row = (name(), state()).prop_map(|(name, state)| ScanRow { name, state });
    let covers = prop_oneof![Just(Covers::End), name().prop_map(Covers::UpTo)];
    prop_oneof![
        (state(), option::of(shard_bytes())).prop_map(|(state, shard)| Answer::State { state, shard }),
        shard_bytes().prop_map(Answer::Blocks),
        ballot().prop_map(|min_ballot| Answer::Staged { min_ballot }),
        state().prop_map(Answer::Promise),
        (ballot(), option::of(ballot()), option::of(ballot())).prop_map(|(min_ballot, committed, backfilling)| Answer::Refuse {
            min_ballot,
            committed,
            backfilling
        }),
        (ballot(), any::<bool>(), any::<u64>()).prop_map(|(highest, backfilling, keys)| Answer::Done {
            highest,
            backfilling,
            keys
        }),
        option::of((any::<u64>(), space())).prop_map(Answer::Space),
        any::<(u64, u64)>().prop_map(|(digest, keys)| Answer::Digest { digest, keys }),
        slot_ownership::set_view().prop_map(Answer::SetView),
        usage::answer(),
        healing::answer(),
        direct::answer(),
        slice::answer(),
        probe::answer(),
        handoff::answer(),
        cache::answer(),
        (vec(row, 0..3), covers, any::<bool>()).prop_map(|(rows, covers, backfilling)| Answer::Page {
            rows: rows.into_iter().collect(),
            covers,
            backfilling
        }),
        any::<u64>().prop_map(|now_ms| Answer::Clock { now_ms }),
        ".{0,20}".prop_map(Answer::Failed),
        ".{0,20}".prop_map(Answer::Wrong),
        proptest::sample::select(vec![
            Answer::Ack,
            Answer::Nothing,
            Answer::NotStaged,
            Answer::ResolveFirst,
            Answer::Gone,
            Answer::Full,
            Answer::Blank,
            Answer::Behind
        ]),
    ]
}

fn envelope() -> impl Strategy<Value = RequestEnvelope> {
    let fence = (any::<u64>(), ballot());
    let signer = (any::<u64>(), ballot()).prop_map(|(id, revision)| Signer { id, revision });
    let fence = (fence, option::of(signer)).prop_map(|((bucket, revision), signer)| Fence { bucket, revision, signer });
    let placement = option::of(any::<(u32, u64)>()).prop_map(Option::unwrap_or_default);
    let route = (placement, option::of(cache::route())).prop_map(|((epoch, seal), cache)| Route { epoch, seal, cache });
    let fields = (any::<(u32, u8, u32, u32)>(), option::of(fence), route, any::<(u32, u64)>());
    fields.prop_map(|((set, slot, epoch, generation), fence, route, last)| RequestEnvelope {
        slot: SlotId { set, slot },
        epoch,
        generation,
        fence,
        route,
        deadline_ms: last.0,
        clock: last.1,
    })
}

fn written(message: &impl Wire) -> (Vec<u8>, Bytes) {
    let (mut head, mut bulk) = (Vec::new(), Vec::new());
    message.encode(&mut Writer::new(&mut head, &mut bulk));
    (head, Bytes::from(bulk.concat()))
}

fn survives<T: Wire + PartialEq + std::fmt::Debug>(message: &T) {
    let (head, bulk) = written(message);
    assert!(
        head.len() >= T::MIN_BYTES,
        "{} bytes of {message:?} are fewer than MIN_BYTES",
        head.len()
    );
    assert_eq!(
        &decode_all::<T>(&head, bulk.clone()).expect("what was written can be read"),
        message
    );
    let mut longer = head.clone();
    longer.push(0);
    assert!(decode_all::<T>(&longer, bulk.clone()).is_err(), "a byte too many is noticed");
    if let Some((_, shorter)) = head.split_last() {
        assert!(
            decode_all::<T>(shorter, bulk).is_err() || head.len() == T::MIN_BYTES,
            "a byte too few is noticed"
        );
    }
}

proptest! {
    #[test]
    fn requests_survive((envelope, request) in (envelope(), request())) {
        survives(&(envelope, request));
    }

    #[test]
    fn answers_survive(generation: u32, clock: u64, answer in answer()) {
        survives(&(AnswerEnvelope { generation, clock }, answer));
    }

    #[test]
    fn node_messages_survive(clock: u64, bucket: u64, revision in ballot(), name in ".{0,20}", wall_ms: u64, loaded: bool) {
        survives(&(NodeEnvelope { clock }, NodeRequest::Touched { bucket, revision, name }));
        survives(&(NodeEnvelope { clock }, NodeAnswer::Pong { wall_ms, loaded }));
        survives(&NodeRequest::Ping);
        survives(&NodeAnswer::Done);
    }

    #[test]
    fn arbitrary_bytes_never_panic(head in vec(any::<u8>(), 0..400), bulk in vec(any::<u8>(), 0..64)) {
        let bulk = Bytes::from(bulk);
        let _ = decode_all::<(RequestEnvelope, Request)>(&head, bulk.clone());
        let _ = decode_all::<(AnswerEnvelope, Answer)>(&head, bulk.clone());
        let _ = decode_all::<Request>(&head, bulk.clone());
        let _ = decode_all::<Answer>(&head, bulk.clone());
        let _ = decode_all::<(NodeEnvelope, NodeRequest)>(&head, bulk.clone());
        let _ = decode_all::<(NodeEnvelope, NodeAnswer)>(&head, bulk);
    }

    #[test]
    fn damaged_messages_never_panic(request in request(), answer in answer(), place: proptest::sample::Index, value: u8) {
        let (mut head, bulk) = written(&request);
        let index = place.index(head.len());
        head[index] = value;
        let _ = decode_all::<Request>(&head, bulk);
        let (mut head, bulk) = written(&answer);
        let index = place.index(head.len());
        head[index] = value;
        let _ = decode_all::<Answer>(&head, bulk);
    }
}

#[test]
fn no_block_from_the_wire_counts_as_verified() {
    let block = Block {
        bytes: Bytes::from_static(b"block"),
        checksum: 1,
        verified: true,
    };
    let (head, bulk) = written(&block);
    let read: Block = decode_all(&head, bulk).expect("what was written can be read");
    assert!(!read.verified);
}
