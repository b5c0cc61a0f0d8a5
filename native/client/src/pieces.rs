//! Divides the memory of a read or write among requests.

use openlake_arena::engine::Fill;
use openlake_arena::{Buffer, BufferMut, Gpu};

/// Reads are cut at multiples of this offset, and the size of uploaded parts is a multiple of it. It is 96 blocks of 128 KiB: whole
/// stripes with 2, 3, 4, 6, 8, 12 or 16 data shards.
pub(crate) const PIECE_BYTES: u64 = 12 << 20;
/// A cluster commits each part on all drives of a set, which is two fifths of the CPU time of 12 MiB. Beyond this size, little is saved.
const LARGE_PART_BYTES: u64 = 4 * PIECE_BYTES;
/// Parts grow only while this many remain, because a relayed part is bound by one connection and one core.
const MIN_LARGE_PARTS: u64 = 16;
const MAX_PARTS: u64 = 10_000;
/// Receiving and discarding this much costs about as much as another request.
const MAX_GAP_BYTES: u64 = 64 << 10;
/// This much costs a node about as much as another entry of a batch.
const DENSE_GAP_BYTES: u64 = 1 << 10;
/// The lines around an entry of a batch are longer than this.
const FRAMING_BYTES: usize = 64;

pub(crate) enum Segment<'a> {
    Fill(BufferMut<'a>),
    /// A gap between two ranges.
    Skip(usize),
}

/// A contiguous range of an object that one request reads.
pub(crate) struct Piece<'a> {
    pub(crate) start: u64,
    pub(crate) length: u64,
    pub(crate) segments: Vec<Segment<'a>>,
}

impl<'a> Piece<'a> {
    /// Cuts it at its gaps, unless they are narrow, or a small share of it.
    pub(crate) fn split_if_sparse(self) -> Vec<Piece<'a>> {
        let wanted_bytes = self.wanted_bytes();
        let gaps = self.segments.iter().filter(|segment| matches!(segment, Segment::Skip(_))).count();
        if self.length - wanted_bytes <= (gaps as u64 * DENSE_GAP_BYTES).max(wanted_bytes / 4) {
            return vec![self];
        }
        let empty_at = |start| Piece {
            start,
            length: 0,
            segments: Vec::new(),
        };
        let (mut pieces, mut piece) = (Vec::with_capacity(gaps + 1), empty_at(self.start));
        for segment in self.segments {
            match &segment {
                Segment::Skip(length) if *length > FRAMING_BYTES => {
                    let next = empty_at(piece.end() + *length as u64);
                    pieces.push(std::mem::replace(&mut piece, next));
                    continue;
                }
                Segment::Skip(length) => piece.length += *length as u64,
                Segment::Fill(memory) => piece.length += memory.len() as u64,
            }
            piece.segments.push(segment);
        }
        pieces.push(piece);
        pieces
    }

    pub(crate) fn end(&self) -> u64 {
        self.start + self.length
    }

    pub(crate) fn gpu(&self) -> Option<&'static Gpu> {
        self.segments.iter().find_map(|segment| match segment {
            Segment::Fill(memory) => memory.gpu(),
            Segment::Skip(_) => None,
        })
    }

    /// Its buffers, with their offsets in the piece.
    pub(crate) fn targets(&mut self) -> Vec<(usize, BufferMut<'_>)> {
        let (mut targets, mut offset) = (Vec::new(), 0);
        for segment in &mut self.segments {
            match segment {
                Segment::Fill(memory) => {
                    let length = memory.len();
                    targets.push((offset, memory.reborrow()));
                    offset += length;
                }
                Segment::Skip(length) => offset += *length,
            }
        }
        targets
    }

    /// Passes the memory for the first `length` bytes to `fill`, in order.
    pub(crate) fn fill_on_host<E>(&mut self, length: u64, fill: Fill<'_, E>) -> Result<(), E> {
        let (mut left, mut gap) = (length as usize, Vec::new());
        for segment in &mut self.segments {
            let memory: &mut [u8] = match segment {
                Segment::Fill(BufferMut::Host(memory)) => memory,
                Segment::Fill(BufferMut::Device(_)) => unreachable!("a piece on a GPU passes through its ring"),
                Segment::Skip(length) => {
                    gap.resize(*length, 0_u8);
                    &mut gap
                }
            };
            let count = memory.len().min(left);
            fill_all(&mut memory[..count], fill)?;
            left -= count;
        }
        Ok(())
    }

    /// Fills its only buffer again and again with the first `length` bytes, and passes each filling to `sink` with its offset.
    pub(crate) fn pass_through<E>(&mut self, length: u64, fill: Fill<'_, E>, sink: impl Fn(u64, &[u8]) -> Result<(), E>) -> Result<(), E> {
        let [Segment::Fill(BufferMut::Host(window))] = self.segments.as_mut_slice() else {
            unreachable!("a window is one buffer in host memory")
        };
        let (mut offset, end) = (self.start, self.start + length);
        while offset < end {
            let wanted = window.len().min((end - offset) as usize);
            let count = fill(&mut window[..wanted])?;
            sink(offset, &window[..count])?;
            offset += count as u64;
        }
        Ok(())
    }

    /// The length without gaps.
    pub(crate) fn wanted_bytes(&self) -> u64 {
        let wanted = self.segments.iter().map(|segment| match segment {
            Segment::Fill(memory) => memory.len() as u64,
            Segment::Skip(_) => 0,
        });
        wanted.sum()
    }
}

pub(crate) fn fill_all<E>(mut memory: &mut [u8], fill: Fill<'_, E>) -> Result<(), E> {
    while !memory.is_empty() {
        let count = fill(memory)?;
        memory = &mut memory[count..];
    }
    Ok(())
}

/// Cuts `(offset, memory)` ranges at multiples of `piece_bytes`, and joins neighbors. Ranges may overlap and come in any order.
pub(crate) fn plan_reads<'a>(ranges: &'a mut [(u64, BufferMut<'_>)], piece_bytes: u64) -> Vec<Piece<'a>> {
    let mut cut: Vec<(u64, BufferMut<'a>)> = Vec::with_capacity(ranges.len());
    for (offset, memory) in ranges {
        let mut offset = *offset;
        let mut rest: BufferMut<'a> = memory.reborrow();
        while !rest.is_empty() {
            let length = (piece_bytes - offset % piece_bytes).min(rest.len() as u64);
            let (first, after) = rest.split_at(length as usize);
            cut.push((offset, first));
            rest = after;
            offset += length;
        }
    }
    cut.sort_by_key(|(offset, _)| *offset);
    let mut pieces: Vec<Piece<'a>> = Vec::new();
    for (start, memory) in cut {
        let length = memory.len() as u64;
        match pieces.last_mut() {
            Some(last) if last.start / piece_bytes == start / piece_bytes && (last.end()..=last.end() + MAX_GAP_BYTES).contains(&start) => {
                let gap = start - last.end();
                if gap > 0 {
                    last.segments.push(Segment::Skip(gap as usize));
                }
                last.segments.push(Segment::Fill(memory));
                last.length += gap + length;
            }
            _ => pieces.push(Piece {
                start,
                length,
                segments: vec![Segment::Fill(memory)],
            }),
        }
    }
    pieces
}

/// The size of the parts of an object. Its ETag depends on them, so neither the transport nor a setting may.
pub(crate) fn part_bytes(object_bytes: u64, is_openlake: bool) -> u64 {
    let needed = object_bytes.div_ceil(MAX_PARTS).next_multiple_of(PIECE_BYTES);
    let preferred = (object_bytes / MIN_LARGE_PARTS / PIECE_BYTES * PIECE_BYTES).min(LARGE_PART_BYTES);
    if is_openlake { needed.max(preferred) } else { needed }
}

/// Cuts the concatenation of `slices` into parts of `part_bytes`. The last may be shorter.
pub(crate) fn plan_parts<'a>(slices: &[Buffer<'a>], part_bytes: usize) -> Vec<Vec<Buffer<'a>>> {
    let mut parts = Vec::new();
    let (mut part, mut room) = (Vec::new(), part_bytes);
    for mut rest in slices.iter().copied() {
        while !rest.is_empty() {
            let (first, after) = rest.split_at(room.min(rest.len()));
            part.push(first);
            room -= first.len();
            rest = after;
            if room == 0 {
                parts.push(std::mem::take(&mut part));
                room = part_bytes;
            }
        }
    }
    if !part.is_empty() {
        parts.push(part);
    }
    parts
}

#[cfg(test)]
mod tests {
    use super::*;
    use proptest::collection::vec;
    use proptest::prelude::*;

    #[test]
    fn near_ranges_share_a_request_and_far_ones_do_not() {
        let (mut a, mut b, mut c) = ([0_u8; 10], [0_u8; 10], [0_u8; 10]);
        let mut ranges = [(30, &mut b[..]), (1 << 20, &mut c[..]), (0, &mut a[..])].map(|(offset, bytes)| (offset, BufferMut::Host(bytes)));
        let pieces = plan_reads(&mut ranges, PIECE_BYTES);
        let shapes: Vec<_> = pieces
            .iter()
            .map(|piece| (piece.start, piece.length, piece.wanted_bytes()))
            .collect();
        assert_eq!(shapes, [(0, 40, 20), (1 << 20, 10, 10)]);
    }

    #[test]
    fn only_a_sparse_piece_is_cut_and_only_at_its_wide_gaps() {
        let shapes = |offsets: [u64; 3], length: usize| {
            let mut buffers = offsets.map(|_| vec![0_u8; length]);
            let targets = buffers.iter_mut().map(|buffer| BufferMut::Host(buffer));
            let mut ranges: Vec<_> = offsets.into_iter().zip(targets).collect();
            let pieces = plan_reads(&mut ranges, PIECE_BYTES).into_iter().flat_map(Piece::split_if_sparse);
            pieces.map(|piece| (piece.start, piece.length)).collect::<Vec<_>>()
        };
        assert_eq!(shapes([0, 20, 9000], 10), [(0, 30), (9000, 10)]);
        assert_eq!(shapes([0, 1000, 2000], 10), [(0, 2010)]);
        assert_eq!(shapes([0, 110_000, 220_000], 100_000), [(0, 320_000)]);
    }

    #[test]
    fn parts_grow_with_the_object_only_on_a_cluster() {
        let part_mib = |object_mib: u64| [true, false].map(|is_openlake| part_bytes(object_mib << 20, is_openlake) >> 20);
        let expected = [
            (1, [12, 12]),
            (383, [12, 12]),
            (384, [24, 12]),
            (576, [36, 12]),
            (767, [36, 12]),
            (768, [48, 12]),
            (120_001, [48, 24]),
            (480_001, [60, 60]),
        ];
        assert_eq!(expected.map(|(object_mib, _)| (object_mib, part_mib(object_mib))), expected);
    }

    fn concat(part: &[Buffer<'_>]) -> Vec<u8> {
        part.iter().filter_map(Buffer::host).flatten().copied().collect()
    }

    proptest! {
        #[test]
        fn every_byte_comes_from_its_offset(shapes in vec((0..150_u64, 0..100_usize), 0..8), piece_bytes in 1..64_u64) {
            let mut buffers: Vec<Vec<u8>> = shapes.iter().map(|(_, length)| vec![255; *length]).collect();
            let targets = buffers.iter_mut().map(|buffer| BufferMut::Host(buffer));
            let mut ranges: Vec<_> = shapes.iter().map(|(offset, _)| *offset).zip(targets).collect();
            for piece in plan_reads(&mut ranges, piece_bytes) {
                let (mut offset, end) = (piece.start, piece.end());
                prop_assert_eq!(offset / piece_bytes, (end - 1) / piece_bytes);
                for segment in piece.segments {
                    match segment {
                        Segment::Skip(length) => offset += length as u64,
                        Segment::Fill(BufferMut::Device(_)) => unreachable!(),
                        Segment::Fill(BufferMut::Host(memory)) => memory.fill_with(|| {
                            offset += 1;
                            (offset - 1) as u8
                        }),
                    }
                }
                prop_assert_eq!(offset, end);
            }
            for ((offset, length), buffer) in shapes.iter().zip(buffers) {
                prop_assert_eq!(buffer, (*offset..).take(*length).map(|byte| byte as u8).collect::<Vec<_>>());
            }
        }

        #[test]
        fn parts_are_the_chunks_of_the_concatenation(buffers in vec(vec(any::<u8>(), 0..40), 0..8), part_bytes in 1..30_usize) {
            let slices: Vec<Buffer<'_>> = buffers.iter().map(|buffer| Buffer::Host(buffer)).collect();
            let parts: Vec<Vec<u8>> = plan_parts(&slices, part_bytes).iter().map(|part| concat(part)).collect();
            let expected: Vec<Vec<u8>> = buffers.concat().chunks(part_bytes).map(<[u8]>::to_vec).collect();
            prop_assert_eq!(parts, expected);
        }
    }
}
