//! Random valid bytes of every format.

use super::random::Random;
use crate::format::{
    BatchHeader, BatchKind, DriveSeed, FieldWriter, FreedPage, Geometry, Identity, LogEnd, LogSegmentImage, Manifest, ManifestPlace,
    ManifestRun, MarkKind, MarkParts, Place, Predecessor, RecordParts, RecordType, Root, SegmentOpen, Superblock, block_count,
    encode_state_record, round_to_page,
};
use crate::index::{
    BlockBuilder, Fences, Filter, KeyHash, RunFooter, RunSeed, SpecialKey, bitmap_key, decode_special_key, encode_key, encode_row,
    put_varint, special_range_start,
};
use crate::ownership::known_owners::encode_owners;
use crate::protocol::{Ballot, BucketUsage, Coding, Head, Key, Kind, WriteId};
use crate::repair::unrecoverable::encode_unrecoverable;
use crate::space::{ExtentRegistry, ExtentSet};
use crate::versions::{Entry, Row};
use std::rc::Rc;

/// Seeds all checksums here.
pub const SALT: u64 = 0x5a17;
pub const SEED: DriveSeed = DriveSeed {
    salt: SALT,
    drive: [4; 16],
};
pub const RUN: RunSeed = RunSeed { salt: SALT, run: 9 };
/// Where batches and blocks are stored.
pub const PLACE: u64 = 8192;

pub fn place() -> Place {
    Place::new(7, PLACE as u32)
}

pub fn superblock(random: &mut Random) -> Vec<u8> {
    let identity = Identity {
        cluster: random.array(),
        drive: random.array(),
        set: random.number() as u32,
        slot: random.number() as u32,
        generation: random.number() as u32,
        set_epoch: random.number() as u32,
    };
    let geometry = Geometry::for_capacity((1 << 30) + random.below(1 << 40), None).expect("room for a drive");
    let (sequence, salt) = (random.number(), random.bits());
    let block = Superblock {
        features: Default::default(),
        sequence,
        identity,
        salt,
        geometry,
    };
    block.encode().to_vec()
}

pub fn partition_table(random: &mut Random) -> Vec<u8> {
    let mut start = vec![0; 8192 + random.below(50_000) as usize];
    start[..440].copy_from_slice(&random.bytes(440));
    start[450] = 0xee;
    start[510..520].copy_from_slice(b"\x55\xaaEFI PART");
    start
}

pub fn owners(random: &mut Random) -> Vec<u8> {
    let count = random.below(9);
    let owners: Vec<_> = (0..count)
        .map(|slot| crate::SlotOwner {
            slot: slot as u8,
            generation: random.number() as u32,
            drive: random.array(),
            filled: random.below(2) == 1,
        })
        .collect();
    let round = Ballot {
        clock: random.number(),
        node: random.number() as u32,
        boot: random.number() as u32,
    };
    encode_owners(round, &owners).to_vec()
}

pub fn unrecoverable(random: &mut Random) -> Vec<u8> {
    let keys: Vec<(Key, Ballot)> = (0..random.below(9)).map(|_| (key(random), random.ballot())).collect();
    encode_unrecoverable(&keys).to_vec()
}

pub fn root(random: &mut Random) -> Vec<u8> {
    let extents = random.extents(90);
    let place = ManifestPlace {
        extents,
        length: random.number() | 1,
        crc: random.bits(),
    };
    let root = Root {
        sequence: random.number(),
        clean: random.one_in(2),
        rebuild: random.one_in(2),
        restored: random.one_in(2),
        log_start: Place(random.number()),
        log_start_generation: random.number(),
        last_sequence: random.number(),
        state: random.state(),
        manifest: (!random.one_in(3)).then_some(place),
    };
    root.encode(SALT).to_vec()
}

pub fn freed_page(random: &mut Random) -> Vec<u8> {
    let page = FreedPage {
        segment: random.number() as u32,
        generation: random.number(),
    };
    page.encode(SALT).to_vec()
}

pub fn manifest(random: &mut Random) -> Vec<u8> {
    let runs = (0..random.below(6)).map(|_| ManifestRun {
        level: random.bits() as u8,
        length: random.number(),
        extents: random.extents(9),
    });
    let runs = runs.collect();
    let segments = (0..random.below(9)).map(|segment| LogSegmentImage {
        segment: segment as u32,
        generation: random.number(),
        live_bytes: random.number(),
        live_records: random.number(),
        last_sequence: random.number(),
    });
    let log_segments = segments.collect();
    let log = LogEnd {
        segment: random.number() as u32,
        generation: random.number(),
        offset: random.number() as u32,
        sequence: random.number(),
        crc: random.bits(),
        next: random.number() as u32,
    };
    let (checkpoint, state, keys, highest) = (random.number(), random.state(), random.number(), random.state().drive_min_ballot);
    Manifest {
        checkpoint,
        log,
        state,
        highest,
        keys,
        runs,
        log_segments,
        usage: (keys % 2 == 0).then(|| (0..3).map(|id| (id, BucketUsage::from_array([keys; 8]))).collect()),
    }
    .encode()
}

pub fn batch(random: &mut Random) -> Vec<u8> {
    let used = 64 + random.below(5000) as usize;
    let mut bytes = random.bytes(used);
    bytes.resize(round_to_page(used), 0);
    let header = BatchHeader {
        kind: if random.one_in(2) { BatchKind::Open } else { BatchKind::Data },
        segment: 7,
        records: random.number() as u32,
        generation: random.number(),
        sequence: random.number(),
        length: bytes.len() as u32,
        used: used as u32,
        previous: random.bits(),
        acknowledged: random.number(),
    };
    header.finish(&mut bytes, place(), &SEED);
    bytes
}

pub fn head(random: &mut Random) -> Head {
    let ballot = random.ballot();
    let metadata = random.name();
    Head {
        ballot,
        write_id: WriteId(random.array()),
        origin: if random.one_in(2) { ballot } else { random.ballot() },
        base: if random.one_in(2) { Some(random.ballot()) } else { None },
        kind: if random.one_in(4) { Kind::Tombstone } else { Kind::Data },
        unconditional: random.one_in(2),
        size: random.number(),
        etag: random.array(),
        etag_parts: random.number() as u16,
        metadata: metadata.into(),
        coding: Coding {
            data: random.bits() as u8,
            parity: random.bits() as u8,
            block_shift: [0, 12, 16, 30][random.below(4) as usize],
            replicated: random.one_in(2),
            manifest: random.one_in(2),
        },
        slot: random.bits() as u8,
        payload_size: random.number(),
        inline: true,
    }
}

pub fn key(random: &mut Random) -> Key {
    Key {
        bucket: random.bits() >> 1,
        space: random.space(),
        name: random.name().into(),
    }
}

pub fn record(random: &mut Random) -> Vec<u8> {
    let (key, mut head) = (key(random), head(random));
    let kind = match (head.kind, random.one_in(2)) {
        (Kind::Tombstone, _) => RecordType::Delete,
        (Kind::Data, true) => RecordType::Bulk,
        (Kind::Data, false) => RecordType::Inline,
    };
    head.inline = kind != RecordType::Bulk;
    let shard_length = if kind == RecordType::Delete { 0 } else { random.below(9000) };
    let payload = if kind == RecordType::Inline {
        random.bytes(shard_length as usize)
    } else {
        Vec::new()
    };
    let checksums = random.bytes(block_count(shard_length, head.coding.block_shift) as usize * 8);
    let extents = if kind == RecordType::Bulk { random.extents(6) } else { Vec::new() };
    let parts = RecordParts {
        shared: false,
        key: &key,
        kind,
        head: &head,
        shard_length,
        extents: &extents,
        checksums: &checksums,
        payload: &payload,
        committed: random.one_in(2),
    };
    let mut bytes = vec![0; parts.encoded_bytes()];
    parts.encode(&mut bytes, SALT);
    bytes
}

pub fn mark(random: &mut Random) -> Vec<u8> {
    let key = key(random);
    let kind = if random.one_in(2) { MarkKind::Settled } else { MarkKind::Drop };
    let parts = MarkParts {
        kind,
        key: &key,
        ballot: random.ballot(),
        min_ballot: random.ballot(),
        moved: random.one_in(2),
    };
    let mut bytes = vec![0; parts.encoded_bytes()];
    parts.encode(&mut bytes, SALT);
    bytes
}

pub fn state_record(random: &mut Random) -> Vec<u8> {
    let mut bytes = vec![0; 56];
    encode_state_record(&random.state(), &mut bytes);
    bytes
}

pub fn state(random: &mut Random) -> Vec<u8> {
    let mut bytes = vec![0; 48];
    random.state().write(&mut FieldWriter::new(&mut bytes));
    bytes
}

pub fn segment_open(random: &mut Random) -> Vec<u8> {
    let predecessor = Predecessor {
        segment: random.below(1 << 20) as u32,
        generation: random.number(),
        end: random.number() as u32,
        last_sequence: random.number(),
        last_crc: random.bits(),
    };
    let predecessor = (!random.one_in(3)).then_some(predecessor);
    let mut bytes = vec![0; 96];
    SegmentOpen {
        next: random.number() as u32,
        predecessor,
        state: random.state(),
    }
    .encode(&mut bytes);
    bytes
}

pub fn run_footer(random: &mut Random) -> Vec<u8> {
    let footer = RunFooter {
        run: random.bits(),
        entries: random.number(),
        blocks: random.number(),
        data_bytes: random.number() >> 3,
        fences_bytes: random.number() >> 3,
        filter_bytes: random.number() >> 3,
        fences_crc: random.bits(),
        filter_crc: random.bits(),
    };
    footer.encode(SALT).to_vec()
}

/// Blocks and bytes that they cover, 8 bytes each, then the fences.
pub fn fences(random: &mut Random) -> Vec<u8> {
    let mut fences = Fences::default();
    let (mut fence, mut data_bytes) = (Vec::new(), 0_u64);
    for number in 0..random.below(60) as u32 {
        fence.truncate(random.below(4) as usize);
        fence.resize(4, 0);
        fence[..4].copy_from_slice(&number.to_be_bytes());
        let length = random.below(20) as usize;
        fence.extend(random.bytes(length));
        let length = 4096 * (1 + random.below(3) as usize);
        fences.push(&fence, length);
        data_bytes += length as u64;
    }
    let mut bytes = (fences.len() as u64).to_le_bytes().to_vec();
    bytes.extend(data_bytes.to_le_bytes());
    fences.encode(0..fences.len(), &mut bytes);
    bytes
}

pub fn filter(random: &mut Random) -> Vec<u8> {
    let mut filter = Filter::with_room_for(random.below(500), 10);
    (0..random.below(500)).for_each(|_| filter.add(KeyHash::of(&random.array::<9>())));
    let mut bytes = Vec::new();
    filter.encode(0..filter.blocks(), &mut bytes);
    bytes
}

pub fn block(random: &mut Random) -> Vec<u8> {
    let mut builder = BlockBuilder::default();
    let mut key = Vec::new();
    for number in 0..1 + random.below(90) as u16 {
        key.truncate(random.below(12) as usize);
        let shared = number.to_be_bytes();
        key.splice(..key.len().min(2), shared);
        let (more, length) = (random.below(9) as usize, random.below(30) as usize);
        key.extend(random.bytes(more));
        let value = random.bytes(length);
        if !builder.is_empty() && !builder.fits(&key, &value, 4096) {
            break;
        }
        builder.push(&key, &value);
    }
    let mut bytes = Vec::new();
    builder.finish(RUN, PLACE, &mut bytes);
    bytes
}

pub fn plain_key(random: &mut Random) -> Vec<u8> {
    encode_key(&key(random))
}

pub fn special_key(random: &mut Random) -> Vec<u8> {
    match random.one_in(2) {
        true => bitmap_key(random.number() as u32),
        false => {
            // As `SpecialKey::Unresolved` is written.
            let mut bytes = special_range_start();
            bytes.push(2);
            bytes.extend(plain_key(random));
            debug_assert!(matches!(decode_special_key(&bytes), Some(SpecialKey::Unresolved(_))));
            bytes
        }
    }
}

pub fn row(random: &mut Random) -> Vec<u8> {
    let registry = Rc::new(ExtentRegistry::default());
    let any_place = |random: &mut Random| Place::new(random.below(1 << 20) as u32, random.number() as u32);
    let key = key(random);
    let mut entries: Vec<Rc<Entry>> = Vec::new();
    for number in 0..1 + random.below(5) {
        let mut head = head(random);
        head.ballot.clock = number << 32 | head.ballot.clock >> 32;
        head.inline = random.one_in(2);
        let extents = (!head.inline).then(|| ExtentSet::with_published(random.extents(5), 1, &registry));
        let place = any_place(random);
        let mut entry = Entry::restored(key.clone(), head, random.number(), extents, place);
        (entry.total, entry.tail_offset, entry.payload) = (random.number() as u32, random.number() as u32, random.number() as u32);
        entries.push(Rc::new(entry));
    }
    let committed = random.one_in(2).then(|| entries[0].head.ballot);
    let mark = random.one_in(2).then(|| any_place(random));
    let last = entries[entries.len() - 1].head.ballot;
    let min_ballot = if random.one_in(2) { random.ballot() } else { last };
    encode_row(&Row::restored(entries, committed, min_ballot, mark, (random.number(), 0)))
}

pub fn varints(random: &mut Random) -> Vec<u8> {
    let mut bytes = Vec::new();
    (0..1 + random.below(9)).for_each(|_| put_varint(&mut bytes, random.number()));
    bytes
}

/// A segment number in 4 bytes, then the words of a bitmap.
pub fn bitmap(random: &mut Random) -> Vec<u8> {
    let mut bytes = (random.below(8) as u32).to_le_bytes().to_vec();
    bytes.extend((random.bits() & 0xffff).to_le_bytes());
    bytes
}
