//! Versions by their records, and ids as text.

use super::*;
use openlake_drive::{Coding, WriteId};

fn ballot(ms: u64) -> Ballot {
    Ballot {
        clock: ms << 16,
        node: 2,
        boot: 3,
    }
}

fn record(kind: Kind, origin: u64, metadata: Bytes) -> Head {
    Head {
        ballot: ballot(origin + 1),
        write_id: WriteId([1; 16]),
        origin: ballot(origin),
        base: None,
        kind,
        unconditional: true,
        size: 0,
        etag: [0; 16],
        etag_parts: 0,
        metadata,
        coding: Coding::default(),
        slot: 0,
        payload_size: 0,
        inline: true,
    }
}

#[test]
fn ids_are_read_as_they_are_written() {
    for id in [VersionId::Null, VersionId::Named(ballot(5)), VersionId::Named(Ballot::MAX)] {
        assert_eq!(id.to_string().parse(), Ok(id));
    }
    let upper = VersionId::Named(ballot(0xabc)).to_string().to_uppercase();
    for text in ["", "Null", "1", "+0000000000000000000000000000001", &upper, &"0".repeat(33)] {
        assert_eq!(text.parse::<VersionId>(), Err(NoVersionId), "{text}");
    }
}

#[test]
fn a_record_that_is_written_again_stays_the_same_version() {
    let plain = Bytes::new();
    for (kind, metadata, id) in [
        (Kind::Data, plain.clone(), VersionId::Null),
        (Kind::Data, as_new_version(&plain, false), VersionId::Named(ballot(7))),
        (Kind::Tombstone, as_new_version(&plain, false), VersionId::Named(ballot(7))),
        (Kind::Tombstone, as_new_version(&plain, true), VersionId::Null),
    ] {
        let first = record(kind, 7, metadata);
        let place = VersionPlace::noncurrent(id, ballot(7));
        assert_eq!(VersionPlace::of(&first), Some(place));
        let again = record(kind, 99, as_same_version(&first, &first.metadata, 7));
        assert_eq!(VersionPlace::of(&again), Some(place));
        let third = record(kind, 100, as_same_version(&again, &again.metadata, 7));
        assert_eq!(third.metadata, again.metadata, "its pairs do not pile up");
    }
    assert_eq!(VersionPlace::of(&record(Kind::Tombstone, 7, plain)), None);
}
