//! Keeps the memory of dropped buffers for new ones, per thread. New memory from the kernel costs page faults, which take longer than the
//! work done in it.

use crate::memory::arena;
use std::cell::{Cell, RefCell};

/// What each thread keeps by default: a few hundred small buffers, or a few dozen stripes.
const KEPT_BYTES: usize = 16 << 20;

/// Larger buffers are not kept. They are rare, and one would replace many. This fits the 3 MiB of a direct read, with the alignment.
const LARGEST_BYTES: usize = (3 << 20) + 2 * STEP_BYTES;

/// Lengths come in steps of this many bytes.
const STEP_BYTES: usize = 4096;

#[derive(Default)]
struct Kept {
    /// By length in steps.
    lists: Vec<Vec<Vec<u8>>>,
    bytes: usize,
}

impl Kept {
    /// Frees memory of the lengths that take the most room, until `length` more bytes fit. Otherwise the lengths of a past workload would
    /// fill the pool for good, and every buffer of the present one would be allocated and zeroed.
    fn make_room(&mut self, length: usize, limit: usize) {
        while length <= LARGEST_BYTES.min(limit) && self.bytes + length > limit {
            let fullest = self.lists.iter_mut().enumerate().max_by_key(|(steps, list)| steps * list.len());
            let Some(memory) = fullest.and_then(|(_, list)| list.pop()) else {
                return;
            };
            self.bytes -= memory.len();
        }
    }
}

thread_local! {
    static KEPT: RefCell<Kept> = RefCell::default();
    static LIMIT: Cell<usize> = const { Cell::new(KEPT_BYTES) };
    /// Buffers made minus buffers dropped. One that moved to another thread is dropped there.
    static IN_USE: Cell<i64> = const { Cell::new(0) };
}

/// Memory of a thread's buffers.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct BufferMemory {
    /// Bytes allocated by this thread minus bytes freed by it. Only the sum over all threads is the amount in use.
    pub in_use: i64,
    /// Kept for new buffers, in the pool and in the arena.
    pub kept: u64,
}

/// Memory of the calling thread's buffers.
pub fn buffer_memory() -> BufferMemory {
    BufferMemory {
        in_use: IN_USE.get(),
        kept: KEPT.with_borrow(|kept| kept.bytes + arena::idle_bytes()) as u64,
    }
}

/// Sets how many bytes of dropped buffers this thread keeps.
pub fn keep_at_most(bytes: usize) {
    LIMIT.set(bytes);
    KEPT.with_borrow_mut(|kept| {
        if kept.bytes > bytes {
            *kept = Kept::default();
        }
    });
}

/// Counts a buffer that was made, or, if negative, dropped.
pub(crate) fn note(bytes: i64) {
    let _ = IN_USE.try_with(|in_use| in_use.set(in_use.get() + bytes));
}

/// Memory of `length` bytes, a multiple of 4 KiB, with any content, if some was kept: of just that length, or else up to a quarter longer, as
/// reads of many lengths would hardly ever find their own.
pub(crate) fn take(length: usize) -> Option<Vec<u8>> {
    let (first, last) = (length / STEP_BYTES, length * 5 / 4 / STEP_BYTES);
    let taken = KEPT.try_with(|kept| {
        let mut kept = kept.borrow_mut();
        let end = kept.lists.len().min(last + 1);
        let memory = kept.lists.get_mut(first..end).and_then(|lists| lists.iter_mut().find_map(Vec::pop));
        match &memory {
            Some(memory) => kept.bytes -= memory.len(),
            None => kept.make_room(length, LIMIT.get()),
        }
        memory
    });
    taken.ok().flatten()
}

/// Keeps memory for a new buffer, or frees it if there is enough or the thread is ending.
pub(crate) fn give(memory: Vec<u8>) {
    let length = memory.len();
    if length == 0 || length > LARGEST_BYTES {
        return;
    }
    let _ = KEPT.try_with(|kept| {
        let mut kept = kept.borrow_mut();
        if kept.bytes + length > LIMIT.get() {
            return;
        }
        let index = length / STEP_BYTES;
        if kept.lists.len() <= index {
            kept.lists.resize_with(index + 1, Vec::new);
        }
        kept.bytes += length;
        kept.lists[index].push(memory);
    });
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::AlignedBuffer;

    #[test]
    fn memory_serves_again_for_a_buffer_that_is_a_bit_shorter() {
        std::thread::spawn(|| {
            drop(AlignedBuffer::with_capacity(128 << 10));
            let kept = buffer_memory().kept;
            let short = AlignedBuffer::with_stale_capacity(64 << 10);
            assert_eq!(buffer_memory().kept, kept, "half of it would be wasted");
            let long = AlignedBuffer::with_stale_capacity(112 << 10);
            assert_eq!((buffer_memory().kept, long.capacity()), (0, 112 << 10));
            drop((short, long));
            assert_eq!(buffer_memory().in_use, 0);
        })
        .join()
        .expect("the thread of the test");
    }

    #[test]
    fn a_full_pool_adapts_to_another_length() {
        std::thread::spawn(|| {
            keep_at_most(1 << 20);
            drop([(); 128].map(|()| AlignedBuffer::with_capacity(4096)));
            assert_eq!(buffer_memory().kept, 1 << 20);
            AlignedBuffer::with_stale_capacity(256 << 10).append(&[9]);
            assert_eq!(AlignedBuffer::with_stale_capacity(256 << 10).spare_mut()[0], 9);
        })
        .join()
        .expect("the thread of the test");
    }

    #[test]
    fn every_buffer_is_counted_and_no_more_is_kept_than_allowed() {
        std::thread::spawn(|| {
            keep_at_most(1 << 20);
            let held: Vec<_> = (0..8).map(|_| AlignedBuffer::with_capacity(256 << 10)).collect();
            let one = (256 << 10) + 4096;
            assert_eq!(buffer_memory(), BufferMemory { in_use: 8 * one, kept: 0 });
            let shared: Vec<_> = held.into_iter().map(AlignedBuffer::freeze).collect();
            assert_eq!(buffer_memory().in_use, 0, "empty ones are not kept alive");
            drop(shared);
            let mut full = AlignedBuffer::with_capacity(256 << 10);
            full.set_len(1);
            let bytes = full.freeze();
            assert_eq!(buffer_memory().in_use, one);
            drop(bytes);
            let after = buffer_memory();
            assert_eq!((after.in_use, after.kept), (0, 3 * one as u64), "three fit below a mebibyte");
            keep_at_most(0);
            assert_eq!(buffer_memory(), BufferMemory::default());
        })
        .join()
        .expect("the thread of the test");
    }
}
