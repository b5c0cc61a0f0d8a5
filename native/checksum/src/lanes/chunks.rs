//! The SHA-256 of each chunk of a body, for chunk signatures. In the lanes it is computed in the same pass as the body's MD5 or, without
//! SHA instructions, as other chunks. So a digest may be available only some time after the end of its chunk.

use crate::lanes::body::Body;
use crate::lanes::{DigestLanes, LaneDigest};
use crate::sha256::Sha256;
use crate::simd::digest_kernels;
use std::collections::VecDeque;

/// Most chunks that wait for their digests. It bounds the memory for the signatures of tiny chunks.
const PENDING_CHUNKS: usize = 128;

/// The digests of a body's chunks, in order.
#[derive(Debug, Default)]
pub struct ChunkDigests {
    lanes: DigestLanes,
    /// The body's stream in `lanes`.
    id: u64,
    /// Whether that stream computes the current chunk. Otherwise `hash` computes it and all later ones.
    is_in_lanes: bool,
    /// Chunks that ended in the stream and whose digests were not taken yet. They come before `digests`.
    ended_in_lanes: usize,
    hash: Sha256,
    digests: VecDeque<[u8; 32]>,
}

impl ChunkDigests {
    /// `body`: the stream of the body, if it has one. The bytes of each chunk must also be pushed to it before the chunk ends.
    pub fn new(body: Option<&LaneDigest>) -> ChunkDigests {
        body.map_or_else(ChunkDigests::default, |body| {
            ChunkDigests::of_stream(body, digest_kernels::sha256_needs_lanes())
        })
    }
    pub(crate) fn of_stream(LaneDigest { lanes, id }: &LaneDigest, side_by_side: bool) -> ChunkDigests {
        let is_in_lanes = lanes.0.borrow_mut().with_body(*id, |body| body.begin_chunks(side_by_side)) == Some(true);
        ChunkDigests {
            lanes: lanes.clone(),
            id: *id,
            is_in_lanes,
            ..ChunkDigests::default()
        }
    }
    /// `None` if the stream was dropped.
    fn with_body<T>(&self, action: impl FnOnce(&mut Body) -> T) -> Option<T> {
        self.lanes.0.borrow_mut().with_body(self.id, action)
    }
    /// Adds bytes to the current chunk.
    pub fn update(&mut self, bytes: &[u8]) {
        self.is_in_lanes = self.is_in_lanes && self.with_body(|_| ()).is_some();
        if !self.is_in_lanes {
            self.hash.update(bytes);
        }
    }
    /// Ends the current chunk and begins the next one.
    pub fn end_chunk(&mut self) {
        if self.is_in_lanes
            && let Some(continues) = self.with_body(Body::end_chunk)
        {
            self.is_in_lanes = continues;
            self.ended_in_lanes += 1;
        } else {
            self.digests.push_back(std::mem::take(&mut self.hash).finish());
        }
        if self.ended_in_lanes + self.digests.len() > PENDING_CHUNKS {
            self.flush();
        }
    }
    /// The digest of the next chunk, if it is computed.
    pub fn take(&mut self) -> Option<[u8; 32]> {
        if self.ended_in_lanes == 0 {
            return self.digests.pop_front();
        }
        let digest = self.with_body(Body::take_chunk_digest)??;
        self.ended_in_lanes -= 1;
        Some(digest)
    }
    /// Like [`LaneDigest::yield_to_others`], to be awaited before `flush`.
    pub async fn yield_to_others(&self) {
        self.lanes.yield_to_others(self.id).await;
    }
    /// Computes the digests of all chunks that have ended.
    pub fn flush(&mut self) {
        self.lanes.0.borrow_mut().flush(self.id);
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::lanes::body::PENDING_PIECES;
    use crate::lanes::{ALL_PENDING_BYTES, PENDING_BYTES};
    use bytes::Bytes;
    use proptest::prelude::*;
    use sha2::Digest;

    fn digest(bytes: &[u8]) -> [u8; 32] {
        sha2::Sha256::digest(bytes).into()
    }

    #[test]
    fn chunks_wait_for_another_body_but_not_without_bounds() {
        let lanes = DigestLanes::new();
        let (mut body, _stalled) = (lanes.stream(false), lanes.stream(false));
        let mut chunks = ChunkDigests::of_stream(&body, false);
        for _ in 0..=PENDING_CHUNKS {
            assert_eq!(chunks.take(), None);
            chunks.update(&[7; 64]);
            body.push(Bytes::from_static(&[7; 64]));
            chunks.end_chunk();
        }
        let digests: Vec<_> = std::iter::from_fn(|| chunks.take()).collect();
        assert_eq!(digests, [digest(&[7; 64]); PENDING_CHUNKS + 1]);
    }

    #[test]
    fn the_chunks_of_a_lone_body_are_computed_when_they_fill_a_kernel() {
        let mut body = DigestLanes::new().stream(false);
        let mut chunks = ChunkDigests::of_stream(&body, true);
        let pieces: Vec<Bytes> = (0..digest_kernels::most_sha256s())
            .map(|byte| Bytes::from(vec![byte as u8; 64 << 10]))
            .collect();
        for piece in &pieces {
            assert!(!body.compute_pass(false));
            body.push(piece.clone());
            chunks.end_chunk();
            assert_eq!(chunks.take(), None);
        }
        assert_eq!(
            std::iter::from_fn(|| body.compute_pass(false).then_some(())).count(),
            2,
            "half of each chunk in one pass"
        );
        for piece in &pieces {
            assert_eq!(chunks.take(), Some(digest(piece)));
            assert!(piece.is_unique());
        }
    }

    #[test]
    fn long_chunks_take_no_more_memory_than_other_bytes() {
        for bodies in [1, 6, 20] {
            let lanes = DigestLanes::new();
            let mut streams: Vec<LaneDigest> = (0..bodies).map(|_| lanes.stream(false)).collect();
            let chunks: Vec<ChunkDigests> = streams.iter().map(|stream| ChunkDigests::of_stream(stream, true)).collect();
            let piece = Bytes::from(vec![7; 200_000]);
            for number in (0..8).flat_map(|_| 0..bodies) {
                streams[number].push(piece.clone());
                let held: Vec<usize> = lanes.0.borrow().open.values().map(Body::pending_bytes).collect();
                assert!(held.iter().all(|bytes| *bytes <= PENDING_BYTES) && held.iter().sum::<usize>() <= ALL_PENDING_BYTES);
            }
            let expected = digest(&piece.repeat(8));
            for mut chunks in chunks {
                chunks.end_chunk();
                chunks.flush();
                assert_eq!(chunks.take(), Some(expected));
            }
        }
    }

    #[test]
    fn a_chunk_that_trickles_in_holds_few_buffers() {
        let mut body = DigestLanes::new().stream(false);
        let mut chunks = ChunkDigests::of_stream(&body, true);
        let pieces: Vec<Bytes> = (0..=255).map(|byte| Bytes::from(vec![byte; 100])).collect();
        for piece in &pieces {
            body.push(piece.clone());
            assert!(pieces.iter().filter(|piece| !piece.is_unique()).count() <= PENDING_PIECES);
        }
        chunks.end_chunk();
        chunks.flush();
        assert_eq!(chunks.take(), Some(digest(&pieces.concat())));
    }

    #[test]
    fn chunks_need_no_stream() {
        let lanes = DigestLanes::new();
        let dropped = ChunkDigests::new(Some(&lanes.stream(false)));
        for mut chunks in [ChunkDigests::new(None), dropped] {
            chunks.update(b"abc");
            chunks.end_chunk();
            chunks.end_chunk();
            assert_eq!(
                [chunks.take(), chunks.take(), chunks.take()],
                [Some(digest(b"abc")), Some(digest(b"")), None]
            );
        }
    }

    proptest! {
        #[test]
        fn each_chunk_has_its_digest_however_bodies_interleave(
            steps in proptest::collection::vec(
                (0..5usize, prop_oneof![9 => (0..40usize).prop_map(|blocks| 64 * blocks), 1 => 0..3000usize], any::<prop::sample::Index>()),
                1..80,
            ),
            bodies in 1..=5usize,
            with_sha256 in proptest::array::uniform5(proptest::bool::weighted(0.2)),
            skips_md5 in proptest::array::uniform5(proptest::bool::weighted(0.2)),
            side_by_side: [bool; 5],
        ) {
            let lanes = DigestLanes::new();
            let mut streams: Vec<LaneDigest> = with_sha256[..bodies].iter().map(|wanted| lanes.stream(*wanted)).collect();
            let mut chunks: Vec<ChunkDigests> =
                streams.iter().zip(side_by_side).map(|(stream, wanted)| ChunkDigests::of_stream(stream, wanted)).collect();
            for (stream, _) in streams.iter_mut().zip(skips_md5).filter(|(_, skips)| *skips) {
                stream.skip_md5();
            }
            let (mut all, mut expected, mut found) = (vec![Vec::new(); bodies], vec![Vec::new(); bodies], vec![Vec::new(); bodies]);
            for (at, (number, length, cut)) in steps.into_iter().enumerate() {
                let number = number % bodies;
                let mut chunk: Bytes = (0..length).map(|index| (index * 31 + index / 251 + at) as u8).collect();
                all[number].extend_from_slice(&chunk);
                expected[number].push(digest(&chunk));
                for piece in [chunk.split_to(cut.index(length + 1)), chunk] {
                    chunks[number].update(&piece);
                    streams[number].push(piece);
                }
                chunks[number].end_chunk();
                found[number].extend(chunks[number].take());
            }
            for (number, (stream, mut chunks)) in streams.into_iter().zip(chunks).enumerate() {
                chunks.flush();
                found[number].extend(std::iter::from_fn(|| chunks.take()));
                prop_assert_eq!(&found[number], &expected[number]);
                let digests = stream.finish();
                prop_assert_eq!(digests.md5, (!skips_md5[number]).then(|| md5::Md5::digest(&all[number]).into()));
                prop_assert_eq!(digests.sha256, with_sha256[number].then(|| digest(&all[number])));
            }
        }
    }
}
