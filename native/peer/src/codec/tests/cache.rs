//! The messages of cache buckets.

use super::*;
use openlake_drive::{CacheRoute, CacheUsage, MAX_LOOKUPS};

pub fn route() -> impl Strategy<Value = CacheRoute> {
    any::<(u64, u64, u64, u32)>().prop_map(|(generation, share_bytes, max_bytes, max_age_seconds)| CacheRoute {
        generation,
        share_bytes,
        max_bytes,
        max_age_seconds,
    })
}

pub fn request() -> impl Strategy<Value = Request> {
    prop_oneof![
        (any::<u64>(), vec(name(), 0..4)).prop_map(|(bucket, names)| Request::CacheLookup { bucket, names }),
        vec(any::<u64>(), 0..4).prop_map(|buckets| Request::CacheUsage { buckets }),
    ]
}

pub fn answer() -> impl Strategy<Value = Answer> {
    let usage = any::<[u64; CacheUsage::FIELDS]>().prop_map(CacheUsage::from_array);
    prop_oneof![
        name().prop_map(Answer::Found),
        Just(Answer::Declined),
        (any::<u64>(), vec(usage, 0..3)).prop_map(|(generation, buckets)| Answer::CacheUsage { generation, buckets }),
    ]
}

#[test]
fn the_longest_lookup_fits_in_a_frame_and_a_longer_one_is_refused() {
    let lookup = |count| Request::CacheLookup {
        bucket: 1,
        names: vec![Bytes::from(vec![b'k'; 1024]); count],
    };
    let usage = |count| Request::CacheUsage { buckets: vec![1; count] };
    survives(&lookup(MAX_LOOKUPS));
    survives(&usage(MAX_LOOKUPS));
    assert!(written(&lookup(MAX_LOOKUPS)).0.len() < frame::MAX_HEAD_BYTES - 1024);
    for request in [lookup(MAX_LOOKUPS + 1), usage(MAX_LOOKUPS + 1)] {
        let (head, bulk) = written(&request);
        let decoded = decode_all::<Request>(&head, bulk);
        assert!(matches!(decoded, Err(DecodeError::Unknown { value: 1025, .. })));
    }
}

#[test]
fn a_cache_route_has_its_own_flag_and_follows_the_placement_epoch() {
    let cache = Some(CacheRoute {
        generation: 1,
        share_bytes: 2,
        max_bytes: 3,
        max_age_seconds: 4,
    });
    let behind_generation = |epoch| {
        let envelope = RequestEnvelope {
            slot: SlotId { set: 0, slot: 0 },
            epoch: 0,
            generation: 0,
            fence: None,
            route: Route { epoch, seal: 0, cache },
            deadline_ms: 0,
            clock: 0,
        };
        written(&envelope).0.split_off(13)
    };
    let mut rest = [1_u64, 2, 3].map(u64::to_le_bytes).concat();
    rest.extend([4, 0, 0, 0]);
    rest.extend([0; 12]);
    assert_eq!(behind_generation(0), [&[0x40][..], &rest].concat());
    assert_eq!(behind_generation(8), [&[0xc0, 8][..], &[0; 11], &rest].concat());
}
