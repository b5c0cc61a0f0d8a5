//! The allocator of the data plane: mimalloc, measured and held to the memory budget.
//!
//! A request makes a few hundred small allocations, and many requests run concurrently. With the C library's allocator, that takes an
//! eighth of a request's CPU time. JavaScript has an allocator of its own.
//!
//! mimalloc trades memory for speed: a free block stays resident while any block of its page (up to 4 MiB) is in use. Close to the budget,
//! free memory therefore goes back to the kernel immediately, at the cost of page faults.
//!
//! The heap grows while cores serve, so it uses no huge pages: faulting one in can stall a core for milliseconds.

use mimalloc::MiMalloc;
use napi_derive::napi;
use openlake_io::{CountingAllocator, residency};
use std::alloc::{GlobalAlloc, Layout};
use std::ffi::{c_int, c_long, c_void};
use std::ops::Range;
use std::sync::atomic::{AtomicBool, AtomicU64, AtomicUsize, Ordering};

/// Smaller blocks share pages of 64 KiB, which become free soon enough.
const SMALLEST_DISCARDED_BYTES: usize = 10 << 10;
/// `mi_option_purge_delay`.
const PURGE_DELAY_OPTION: c_int = 15;
/// Each purge returns all free pages, which a busy node then faults in again. mimalloc's default is a second. Without any purging, it would
/// not track the pages that a forced collection returns.
const PURGE_DELAY_MS: c_long = 60_000;
/// The headroom covers what the allocator can add between two calls of [`trim`]: this, or an eighth of the budget.
const MIN_HEADROOM_BYTES: u64 = 64 << 20;

#[global_allocator]
static ALLOCATOR: CountingAllocator<Trimming> = CountingAllocator(Trimming);

/// Resident memory above which free memory is returned.
static THRESHOLD_BYTES: AtomicU64 = AtomicU64::new(u64::MAX);
static IS_ABOVE_THRESHOLD: AtomicBool = AtomicBool::new(false);
/// How many of mimalloc's arenas have refused huge pages.
static ADVISED_ARENAS: AtomicUsize = AtomicUsize::new(0);

// mimalloc 3, which the `mimalloc` crate links statically. Its public header has no way to enumerate arenas, so the last two functions are
// internal ones.
unsafe extern "C" {
    safe fn mi_collect(force: bool);
    safe fn mi_option_set(option: c_int, value: c_long);
    safe fn mi_subproc_main() -> Subprocess;
    fn mi_arena_area(arena: *mut c_void, size: *mut usize) -> *mut c_void;
    fn mi_arenas_get_count(subprocess: *mut c_void) -> usize;
    fn mi_arena_from_index(subprocess: *mut c_void, index: usize) -> *mut c_void;
}

/// `mi_subproc_id_t`.
#[repr(C)]
struct Subprocess(*mut c_void);

/// mimalloc, which discards the pages of large blocks as they are freed while memory is above the threshold.
struct Trimming;

// SAFETY: every call goes unchanged to mimalloc. Only the content of a block that is being freed is dropped before.
unsafe impl GlobalAlloc for Trimming {
    #[inline]
    unsafe fn alloc(&self, layout: Layout) -> *mut u8 {
        // SAFETY: the caller's promises are those that mimalloc needs.
        unsafe { MiMalloc.alloc(layout) }
    }
    #[inline]
    unsafe fn alloc_zeroed(&self, layout: Layout) -> *mut u8 {
        // SAFETY: as in `alloc`.
        unsafe { MiMalloc.alloc_zeroed(layout) }
    }
    #[inline]
    unsafe fn realloc(&self, pointer: *mut u8, layout: Layout, new_size: usize) -> *mut u8 {
        // SAFETY: as in `alloc`; mimalloc allocated `pointer`.
        unsafe { MiMalloc.realloc(pointer, layout, new_size) }
    }
    #[inline]
    unsafe fn dealloc(&self, pointer: *mut u8, layout: Layout) {
        if layout.size() >= SMALLEST_DISCARDED_BYTES && IS_ABOVE_THRESHOLD.load(Ordering::Relaxed) {
            // SAFETY: the block is still ours, and its content is dead. Its first page is kept, since mimalloc links free blocks there.
            unsafe { residency::discard_pages(pointer.add(1), layout.size() - 1) };
        }
        // SAFETY: as in `realloc`.
        unsafe { MiMalloc.dealloc(pointer, layout) }
    }
}

/// The address ranges from which mimalloc allocates.
fn arenas() -> impl Iterator<Item = Range<usize>> {
    let Subprocess(subprocess) = mi_subproc_main();
    // SAFETY: the main subprocess is a static of mimalloc.
    (0..unsafe { mi_arenas_get_count(subprocess) }).map(move |index| {
        let mut size = 0;
        // SAFETY: the index is below the count, which never falls. An arena that is just being added is null, which has no area.
        let start = unsafe { mi_arena_area(mi_arena_from_index(subprocess, index), &mut size) }.addr();
        start..start + size
    })
}

/// Includes the cores' buffer arenas, which share the budget.
fn resident_bytes() -> u64 {
    arenas().map(residency::resident_bytes).sum::<u64>() + openlake_io::arena_bytes()
}

/// Sets the memory budget of the data plane.
pub fn set_budget(budget_bytes: u64) {
    let headroom_bytes = MIN_HEADROOM_BYTES.max(budget_bytes / 8);
    THRESHOLD_BYTES.store(budget_bytes.saturating_sub(headroom_bytes), Ordering::Relaxed);
    trim();
}

/// Keeps free pages for reuse, instead of returning them to the kernel every second.
pub fn delay_purges() {
    mi_option_set(PURGE_DELAY_OPTION, PURGE_DELAY_MS);
}

/// Returns free memory to the kernel if the budget requires it. Call it every second.
pub fn trim() {
    let threshold_bytes = THRESHOLD_BYTES.load(Ordering::Relaxed);
    // The counter of the whole process is an upper bound that needs no walk of page tables.
    let is_above = residency::anonymous_bytes().is_some_and(|bytes| bytes > threshold_bytes) && resident_bytes() > threshold_bytes;
    // With the feature `no_thp`, mimalloc does not ask for huge pages, but a kernel may use them by default.
    let unadvised = arenas().skip(ADVISED_ARENAS.load(Ordering::Relaxed));
    for arena in unadvised.take_while(|arena| !arena.is_empty()) {
        residency::refuse_huge_pages(arena);
        ADVISED_ARENAS.fetch_add(1, Ordering::Relaxed);
    }
    // mimalloc purges expired pages only while it is being used, so an idle node needs the call too. It does nothing without a delay.
    delay_purges();
    mi_collect(is_above);
    if is_above {
        // A page that is reused before its purge stays resident in full, however few blocks it then holds.
        mi_option_set(PURGE_DELAY_OPTION, 0);
    }
    IS_ABOVE_THRESHOLD.store(is_above, Ordering::Relaxed);
}

/// Memory of the process, in bytes.
#[napi(object)]
pub struct NativeMemory {
    /// What the data plane has allocated and not freed.
    pub allocated_bytes: f64,
    /// Resident pages of the data plane's allocator, used or free.
    pub allocator_resident_bytes: f64,
    /// Resident pages of the C library's heaps.
    pub malloc_bytes: f64,
    /// Resident pages of all stacks.
    pub stack_bytes: f64,
    /// Resident pages of the JavaScript heap, used or free.
    pub javascript_bytes: f64,
}

/// `None` on a system without `/proc`.
pub fn measure() -> Option<NativeMemory> {
    let runtime = residency::runtime_memory()?;
    Some(NativeMemory {
        allocated_bytes: (openlake_io::allocated_bytes() + openlake_io::arena_bytes()) as f64,
        allocator_resident_bytes: resident_bytes() as f64,
        malloc_bytes: runtime.heap_bytes as f64,
        stack_bytes: runtime.stack_bytes as f64,
        javascript_bytes: runtime.javascript_bytes as f64,
    })
}
