//! One mapping per core for large buffers. Its memory is zeroed only once, serves buffers of any length, and returns to its core from
//! whichever thread drops the buffer. Its pages never change, so a ring (`uring/registered.rs`) or a NIC can register them.
//!
//! All pages are faulted in at the start. A huge page can take milliseconds if the kernel must compact memory or a hypervisor must supply
//! it, and every request of the core would wait.

use std::cell::RefCell;
use std::io;
use std::ops::Range;
use std::ptr::NonNull;
use std::sync::atomic::{AtomicUsize, Ordering};
use std::sync::{Arc, Mutex, MutexGuard, PoisonError, Weak};

/// An arena begins and ends at multiples of this, the size of a huge page.
pub(crate) const HUGE_PAGE_BYTES: usize = 2 << 20;

/// Smaller buffers would fragment the arena, and are cheap to zero and to pin.
pub(crate) const SMALLEST_BYTES: usize = 64 << 10;

const SMALLEST_PAGE_BYTES: usize = 4 << 10;

static RESIDENT_BYTES: AtomicUsize = AtomicUsize::new(0);
static ARENAS: Mutex<Vec<Weak<Arena>>> = Mutex::new(Vec::new());

thread_local! {
    static ARENA: RefCell<Option<Arc<Arena>>> = const { RefCell::new(None) };
}

/// Unmapped when its thread, its ring and all its chunks have dropped it.
pub(crate) struct Arena {
    mapping: NonNull<u8>,
    /// The offset of the first huge page in the mapping.
    padding: usize,
    pub(crate) bytes: usize,
    /// Contended only if another thread drops a buffer.
    free: Mutex<FreeRanges>,
}

// SAFETY: the mapping belongs to no thread, and its bytes are reached only through chunks, which do not overlap.
unsafe impl Send for Arena {}
// SAFETY: as above; all other mutable state is behind the mutex.
unsafe impl Sync for Arena {}

/// Sorted offsets. No two ranges are adjacent.
type FreeRanges = Vec<Range<usize>>;

/// Keeps an arena mapped while a device has it registered.
pub struct SharedArena(Arc<Arena>);

impl SharedArena {
    /// The calling thread's arena, followed by those of the other threads. Empty if the calling thread has none.
    pub fn all() -> Vec<SharedArena> {
        let Some(own) = ARENA.with_borrow(Clone::clone) else {
            return Vec::new();
        };
        let all = ARENAS.lock().unwrap_or_else(PoisonError::into_inner);
        let others = all.iter().filter_map(Weak::upgrade).filter(|other| !Arc::ptr_eq(other, &own));
        std::iter::once(own.clone()).chain(others).map(SharedArena).collect()
    }

    /// Its start and length.
    pub fn memory(&self) -> (*mut u8, usize) {
        (self.0.start(), self.0.bytes)
    }
}

/// A part of an arena, which its owner alone may use.
pub(crate) struct Chunk {
    arena: Arc<Arena>,
    offsets: Range<usize>,
}

/// Gives the calling thread an arena of `bytes`, rounded down to huge pages. `None` if that leaves nothing.
pub(crate) fn install(bytes: usize) -> io::Result<Option<Arc<Arena>>> {
    let bytes = bytes / HUGE_PAGE_BYTES * HUGE_PAGE_BYTES;
    let arena = (bytes > 0).then(|| Arena::map(bytes)).transpose()?.map(Arc::new);
    ARENA.set(arena.clone());
    let mut all = ARENAS.lock().unwrap_or_else(PoisonError::into_inner);
    all.retain(|other| other.strong_count() > 0);
    all.extend(arena.as_ref().map(Arc::downgrade));
    Ok(arena)
}

/// `length` bytes with any content from the calling thread's arena, if it has room. `length` is a multiple of 4 KiB.
pub(crate) fn take(length: usize) -> Option<Chunk> {
    if length < SMALLEST_BYTES {
        return None;
    }
    ARENA.try_with(|arena| arena.borrow().as_ref()?.take(length)).ok().flatten()
}

/// Resident bytes of all arenas of the process, used or idle. The heap allocator does not know about them.
pub fn arena_bytes() -> u64 {
    RESIDENT_BYTES.load(Ordering::Relaxed) as u64
}

/// Bytes of the calling thread's arena that no buffer uses.
pub(crate) fn idle_bytes() -> usize {
    ARENA.with_borrow(|arena| arena.as_ref().map_or(0, |arena| arena.free().iter().map(Range::len).sum()))
}

impl Arena {
    fn map(bytes: usize) -> io::Result<Arena> {
        let (access, flags) = (libc::PROT_READ | libc::PROT_WRITE, libc::MAP_PRIVATE | libc::MAP_ANON);
        // SAFETY: a new anonymous mapping at an address that the kernel chooses affects no other memory.
        let address = unsafe { libc::mmap(std::ptr::null_mut(), bytes + HUGE_PAGE_BYTES, access, flags, -1, 0) };
        let mapping = NonNull::new(address.cast::<u8>()).filter(|_| address != libc::MAP_FAILED);
        let arena = Arena {
            mapping: mapping.ok_or_else(io::Error::last_os_error)?,
            padding: address.addr().wrapping_neg() % HUGE_PAGE_BYTES,
            bytes,
            free: Mutex::new(std::iter::once(0..bytes).collect()),
        };
        // In a huge page, a buffer is one DMA segment instead of one per 4 KiB. Small pages work too, so a refusal is ignored.
        #[cfg(target_os = "linux")]
        // SAFETY: the range is inside the mapping, and the advice does not change its content.
        unsafe {
            libc::madvise(arena.start().cast(), bytes, libc::MADV_HUGEPAGE)
        };
        for offset in (0..bytes).step_by(SMALLEST_PAGE_BYTES) {
            // SAFETY: the byte is inside the mapping, and no chunk exists yet.
            unsafe { arena.start().add(offset).write_volatile(0) };
        }
        RESIDENT_BYTES.fetch_add(bytes, Ordering::Relaxed);
        Ok(arena)
    }

    pub(crate) fn start(&self) -> *mut u8 {
        self.mapping.as_ptr().wrapping_add(self.padding)
    }

    /// The offset at which `vector` ends, if it lies in the arena.
    #[cfg(target_os = "linux")]
    pub(crate) fn end_of(&self, vector: &libc::iovec) -> Option<usize> {
        let offset = vector.iov_base.addr().checked_sub(self.start().addr())?;
        offset.checked_add(vector.iov_len).filter(|end| *end <= self.bytes)
    }

    fn free(&self) -> MutexGuard<'_, FreeRanges> {
        self.free.lock().unwrap_or_else(PoisonError::into_inner)
    }

    /// First fit, which reuses memory that is still in the CPU cache.
    fn take(self: &Arc<Arena>, length: usize) -> Option<Chunk> {
        let mut free = self.free();
        let index = free.iter().position(|range| range.len() >= length)?;
        let start = free[index].start;
        free[index].start += length;
        if free[index].is_empty() {
            free.remove(index);
        }
        Some(Chunk {
            arena: self.clone(),
            offsets: start..start + length,
        })
    }
}

impl Drop for Arena {
    fn drop(&mut self) {
        RESIDENT_BYTES.fetch_sub(self.bytes, Ordering::Relaxed);
        // SAFETY: this is the whole mapping, and no chunk is left, since each holds the arena.
        unsafe { libc::munmap(self.mapping.as_ptr().cast(), self.bytes + HUGE_PAGE_BYTES) };
    }
}

impl Chunk {
    pub(crate) fn as_slice(&self) -> &[u8] {
        // SAFETY: the range is inside the mapping, which is initialised and which `arena` keeps alive. No other chunk overlaps it.
        unsafe { std::slice::from_raw_parts(self.arena.start().add(self.offsets.start), self.offsets.len()) }
    }

    pub(crate) fn as_mut_slice(&mut self) -> &mut [u8] {
        // SAFETY: as above, and the chunk is borrowed exclusively.
        unsafe { std::slice::from_raw_parts_mut(self.arena.start().add(self.offsets.start), self.offsets.len()) }
    }
}

impl Drop for Chunk {
    fn drop(&mut self) {
        let mut free = self.arena.free();
        let mut freed = self.offsets.clone();
        let index = free.partition_point(|other| other.start < freed.start);
        if free.get(index).is_some_and(|next| next.start == freed.end) {
            freed.end = free.remove(index).end;
        }
        match free[..index].last_mut() {
            Some(previous) if previous.end == freed.start => previous.end = freed.end,
            _ => free.insert(index, freed),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::{AlignedBuffer, BufferMemory, buffer_memory};

    const MIB: usize = 1 << 20;

    fn on_new_thread(test: impl FnOnce() + Send + 'static) {
        std::thread::spawn(test).join().expect("the thread of the test");
    }

    #[test]
    fn chunks_never_overlap_and_merge_when_freed() {
        let arena = Arc::new(Arena::map(4 * MIB).expect("there is memory"));
        let (mut held, mut random) = (Vec::<Chunk>::new(), 1_usize);
        for _ in 0..20_000 {
            random = random.wrapping_mul(6_364_136_223_846_793_005).wrapping_add(1);
            let choice = random >> 33;
            match arena.take((1 + choice % 100) * 4096) {
                Some(chunk) => {
                    let Range { start, end } = chunk.offsets;
                    assert!(end <= 4 * MIB && held.iter().all(|other| other.offsets.end <= start || end <= other.offsets.start));
                    held.push(chunk);
                }
                None => drop(held.swap_remove(choice % held.len())),
            }
        }
        held.clear();
        assert!(arena.take(4 * MIB).is_some());
    }

    #[cfg(target_os = "linux")]
    #[test]
    fn a_new_arena_is_resident() {
        let arena = Arena::map(4 * MIB).expect("there is memory");
        let start = arena.start().addr();
        assert_eq!(crate::residency::resident_bytes(start..start + 4 * MIB), 4 * MIB as u64);
    }

    #[test]
    fn memory_that_another_thread_drops_is_reused_without_zeroing() {
        on_new_thread(|| {
            install(8 * MIB).expect("there is memory");
            let mut first = AlignedBuffer::with_stale_capacity(3 * MIB);
            first.append(&vec![9; 3 * MIB]);
            let (in_use, kept) = (3 * MIB as i64, 5 * MIB as u64);
            assert_eq!(buffer_memory(), BufferMemory { in_use, kept });
            on_new_thread(move || drop(first.freeze()));
            assert_eq!(buffer_memory().kept, 8 * MIB as u64);
            let mut second = AlignedBuffer::with_stale_capacity(100 << 10);
            assert!(second.spare_mut().iter().all(|byte| *byte == 9));
            assert!(AlignedBuffer::with_capacity(MIB).spare_mut().iter().all(|byte| *byte == 0));
        });
    }

    #[test]
    fn buffers_outlive_their_thread_and_exceed_its_arena() {
        let fill = || {
            install(2 * MIB).expect("there is memory");
            [1, 2, 3].map(|byte| {
                let mut buffer = AlignedBuffer::with_stale_capacity(MIB);
                buffer.append(&vec![byte; MIB]);
                buffer.freeze()
            })
        };
        let buffers = std::thread::spawn(fill).join().expect("the thread of the test");
        assert!(buffers.iter().zip(1..).all(|(buffer, byte)| *buffer == vec![byte; MIB]));
    }
}
