//! Bytes that are laid out over extents: cuts them into device writes, and assembles them from device reads.

use crate::device::io::DriveIo;
use crate::format::{Extent, PAGE_BYTES, Place, pieces, round_to_page};
use bytes::{Bytes, BytesMut};
use openlake_io::AlignedBuffer;

/// Most bytes of one read of the device; larger ones gain nothing and hold memory longer.
const READ_LIMIT_BYTES: u64 = 4 << 20;
/// Verifying more bytes than this is bulk work.
pub(crate) const BULK_WORK_BYTES: u64 = 256 << 10;

/// Consecutive bytes of a shard as the device gave them, or nothing where it failed.
pub(crate) struct Run {
    offset: u64,
    length: u64,
    bytes: Option<Bytes>,
}

/// Reads a range of the bytes in `extents`, large pieces at once.
pub(crate) async fn read_runs(io: &DriveIo, extents: &[Extent], offset: u64, length: u64) -> Vec<Run> {
    let page = PAGE_BYTES as u64;
    let (from, to) = (offset / page * page, (offset + length).next_multiple_of(page));
    let mut reads = Vec::new();
    let mut position = from;
    for (segment, start, length) in pieces(extents, io.geometry().granule_bytes, from, to - from) {
        let mut done = 0;
        while done < length {
            let step = READ_LIMIT_BYTES.min(length - done);
            let (place, offset) = (Place::new(segment, start + done as u32), position + done);
            reads.push(async move {
                let read = io.read(place, step as usize).await.inspect_err(|_| io.counters().errors.add(1));
                Run {
                    offset,
                    length: step,
                    bytes: read.ok().map(|buffer| buffer.freeze()),
                }
            });
            done += step;
        }
        position += length;
    }
    futures_util::future::join_all(reads).await
}

/// `length` bytes at `offset` out of runs: a slice where one run holds them all, else a copy; `None` where a run is missing.
pub(crate) fn gather(runs: &[Run], offset: u64, length: u64) -> Option<Bytes> {
    let end = offset + length;
    let mut overlapping = runs.iter().filter(|run| run.offset < end && offset < run.offset + run.length);
    let cut = |run: &Run| {
        let (from, to) = (offset.max(run.offset) - run.offset, end.min(run.offset + run.length) - run.offset);
        run.bytes.as_ref().map(|bytes| bytes.slice(from as usize..to as usize))
    };
    let first = cut(overlapping.next()?)?;
    if first.len() as u64 == length {
        return Some(first);
    }
    let mut whole = BytesMut::with_capacity(length as usize);
    whole.extend_from_slice(&first);
    for run in overlapping {
        whole.extend_from_slice(&cut(run)?);
    }
    (whole.len() as u64 == length).then(|| whole.freeze())
}

/// One vectored write for each of the [`pieces`] in `targets`, without a copy.
pub(crate) fn cut_writes(targets: Vec<(u32, u32, u64)>, mut buffers: Vec<Bytes>) -> impl Iterator<Item = (Place, Vec<Bytes>)> {
    buffers.reverse();
    targets.into_iter().map(move |(segment, offset, length)| {
        let mut taken = Vec::new();
        let mut missing = length as usize;
        while missing > 0 {
            let Some(mut buffer) = buffers.pop() else { break };
            if buffer.len() > missing {
                buffers.push(buffer.split_off(missing));
            }
            missing -= buffer.len();
            taken.push(buffer);
        }
        (Place::new(segment, offset), taken)
    })
}

/// The bytes as buffers fit for direct I/O: what is aligned stays where it is, the rest (and the last partial page) is copied.
pub(crate) fn aligned(mut bytes: Bytes) -> impl Iterator<Item = Bytes> {
    let starts_on_page = bytes.as_ptr().addr().is_multiple_of(PAGE_BYTES);
    let in_place = if starts_on_page { bytes.len() / PAGE_BYTES * PAGE_BYTES } else { 0 };
    let copied = (in_place < bytes.len()).then(|| {
        let rest = &bytes[in_place..];
        let mut buffer = AlignedBuffer::with_stale_capacity(round_to_page(rest.len()));
        buffer.append(rest);
        buffer.spare_mut().fill(0);
        buffer.set_len(round_to_page(rest.len()));
        buffer.freeze()
    });
    bytes.truncate(in_place);
    (in_place > 0).then_some(bytes).into_iter().chain(copied)
}
