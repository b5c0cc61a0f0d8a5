//! The pinned memory of a GPU's transfer engine. It is pinned once, and lent to transfers in steps.

use crate::cuda::{Gpu, PerGpu, lock};
use crate::error::{ArenaError, Check, Result};
use crate::memory::HostMemory;
use crate::streams::Direction;
use openlake_io::blocking::TICK;
use std::collections::VecDeque;
use std::sync::{Condvar, Mutex, PoisonError};

/// The widest stripe: 16 blocks of 128 KiB.
pub(crate) const STEP_BYTES: usize = 2 << 20;
const STEPS: usize = 256;
/// An upload keeps its steps until a node has responded, so some are left to reads. These hold nine parts of 48 MiB.
const UPLOAD_STEPS: usize = 224;

#[derive(Default)]
struct Queue {
    taken: usize,
    /// Tickets in order of arrival, so that small requests cannot starve a large one.
    waiting: VecDeque<u64>,
    tickets: u64,
}

struct Semaphore {
    capacity: usize,
    queue: Mutex<Queue>,
    changed: Condvar,
}

struct Permit<'a>(&'a Semaphore, usize);

impl Semaphore {
    fn new(capacity: usize) -> Semaphore {
        Semaphore {
            capacity,
            queue: Mutex::default(),
            changed: Condvar::new(),
        }
    }

    fn take<E>(&self, count: usize, check: Check<'_, E>) -> std::result::Result<Permit<'_>, E> {
        let mut queue = lock(&self.queue);
        queue.tickets += 1;
        let (ticket, mut checked) = (queue.tickets, Ok(()));
        queue.waiting.push_back(ticket);
        while checked.is_ok() && (queue.waiting[0] != ticket || queue.taken + count > self.capacity) {
            drop(self.changed.wait_timeout(queue, TICK).unwrap_or_else(PoisonError::into_inner));
            // Without the lock, because it may run the caller's code.
            checked = check();
            queue = lock(&self.queue);
        }
        queue.waiting.retain(|other| *other != ticket);
        if !queue.waiting.is_empty() {
            self.changed.notify_all();
        }
        checked?;
        queue.taken += count;
        Ok(Permit(self, count))
    }
}

impl Drop for Permit<'_> {
    fn drop(&mut self) {
        let mut queue = lock(&self.0.queue);
        queue.taken -= self.1;
        if !queue.waiting.is_empty() {
            self.0.changed.notify_all();
        }
    }
}

pub(crate) struct Ring {
    _memory: HostMemory,
    /// The addresses of the steps that are not lent. The last was used most recently, and may still be in the CPU's cache.
    free: Mutex<Vec<u64>>,
    steps: Semaphore,
    upload_steps: Semaphore,
}

/// Steps that only the holder uses.
pub(crate) struct Lease {
    ring: &'static Ring,
    pub(crate) addresses: Vec<u64>,
    _permits: (Option<Permit<'static>>, Permit<'static>),
}

impl Ring {
    pub(crate) fn of(gpu: &'static Gpu) -> Result<&'static Ring> {
        static ALL: PerGpu<Ring> = PerGpu::new();
        ALL.get(gpu.ordinal, || HostMemory::new(STEPS * STEP_BYTES, Some(gpu)).map(Ring::new))
    }

    fn new(memory: HostMemory) -> Ring {
        Ring {
            free: Mutex::new((0..STEPS).rev().map(|index| (memory.address + index * STEP_BYTES) as u64).collect()),
            _memory: memory,
            steps: Semaphore::new(STEPS),
            upload_steps: Semaphore::new(UPLOAD_STEPS),
        }
    }

    /// Waits for steps that hold `bytes` together.
    pub(crate) fn lease<E: From<ArenaError>>(
        &'static self,
        direction: Direction,
        bytes: usize,
        check: Check<'_, E>,
    ) -> std::result::Result<Lease, E> {
        let (count, limit) = (bytes.div_ceil(STEP_BYTES), UPLOAD_STEPS * STEP_BYTES);
        if bytes > limit {
            return Err(ArenaError(format!(
                "a part has {bytes} bytes on a GPU, expected at most {limit}; store several objects"
            ))
            .into());
        }
        let of_uploads = matches!(direction, Direction::ToHost).then(|| self.upload_steps.take(count, check));
        let permits = (of_uploads.transpose()?, self.steps.take(count, check)?);
        let mut free = lock(&self.free);
        let kept = free.len() - count;
        Ok(Lease {
            ring: self,
            addresses: free.split_off(kept),
            _permits: permits,
        })
    }
}

impl Drop for Lease {
    fn drop(&mut self) {
        lock(&self.ring.free).append(&mut self.addresses);
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use std::collections::HashSet;

    fn new_ring() -> &'static Ring {
        Box::leak(Box::new(Ring::new(HostMemory::new(STEPS * STEP_BYTES, None).unwrap())))
    }

    /// `None` if it would have to wait.
    fn lease(ring: &'static Ring, direction: Direction, steps: usize) -> Option<Lease> {
        ring.lease(direction, steps * STEP_BYTES, &|| Err(ArenaError(String::new()))).ok()
    }

    #[test]
    fn uploads_leave_steps_to_reads_and_no_step_is_lent_twice() {
        let ring = new_ring();
        let upload = lease(ring, Direction::ToHost, UPLOAD_STEPS).unwrap();
        assert!(lease(ring, Direction::ToHost, 1).is_none());
        let read = lease(ring, Direction::ToGpu, STEPS - UPLOAD_STEPS).unwrap();
        assert!(lease(ring, Direction::ToGpu, 1).is_none());
        assert_eq!(upload.addresses.iter().chain(&read.addresses).collect::<HashSet<_>>().len(), STEPS);
        drop((upload, read));
        assert!(lease(ring, Direction::ToHost, UPLOAD_STEPS).is_some());
    }

    #[test]
    fn a_read_does_not_overtake_an_upload_that_waits_for_other_reads() {
        let ring = new_ring();
        let _reads = lease(ring, Direction::ToGpu, UPLOAD_STEPS).unwrap();
        let while_waiting = || Err(ArenaError(format!("{}", lease(ring, Direction::ToGpu, 1).is_some())));
        let overtook = ring
            .lease(Direction::ToHost, UPLOAD_STEPS * STEP_BYTES, &while_waiting)
            .err()
            .unwrap()
            .0;
        assert_eq!(overtook, "false");
        assert!(lease(ring, Direction::ToGpu, 1).is_some());
    }
}
