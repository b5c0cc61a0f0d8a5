//! Threads for calls that wait for a disk, for crates that serve files without an engine's operations. A call that hangs keeps one thread.

use crate::process::cpu::spawn_thread;
use futures_channel::oneshot;
use std::collections::VecDeque;
use std::future::Future;
use std::io;
use std::sync::{Arc, Condvar, Mutex, MutexGuard, PoisonError};

type Job = Box<dyn FnOnce() + Send>;

/// Threads that start as they are needed, up to a number. They end after the last clone was dropped.
#[derive(Clone)]
pub struct Workers(Arc<Owner>);

struct Owner {
    queue: Arc<Queue>,
    most: usize,
}

#[derive(Default)]
struct Queue {
    state: Mutex<State>,
    work_came: Condvar,
}

#[derive(Default)]
struct State {
    jobs: VecDeque<Job>,
    threads: usize,
    /// Threads that wait for a job.
    idle: usize,
    closed: bool,
}

impl Workers {
    /// At most `most` calls run at once; others queue.
    pub fn new(most: usize) -> Workers {
        Workers(Arc::new(Owner {
            queue: Arc::default(),
            most: most.max(1),
        }))
    }
    /// Runs `call` on one of the threads. It is queued at once, and runs even if the result is dropped.
    pub fn run<T: Send + 'static, Call: FnOnce() -> T + Send + 'static>(
        &self,
        call: Call,
    ) -> impl Future<Output = io::Result<T>> + use<T, Call> {
        let (sender, receiver) = oneshot::channel();
        let queued = self.queue(Box::new(move || {
            let _ = sender.send(call());
        }));
        async move {
            queued?;
            let ended = receiver.await;
            ended.map_err(|_| io::Error::other("a worker thread exited without a result"))
        }
    }
    fn queue(&self, job: Job) -> io::Result<()> {
        let Owner { queue, most } = &*self.0;
        let mut state = queue.state();
        state.jobs.push_back(job);
        if state.idle < state.jobs.len() && state.threads < *most {
            let running = queue.clone();
            match spawn_thread("files", move || running.work()) {
                Ok(()) => state.threads += 1,
                Err(error) if state.threads == 0 => {
                    state.jobs.clear();
                    return Err(error);
                }
                Err(_) => {}
            }
        }
        drop(state);
        queue.work_came.notify_one();
        Ok(())
    }
}

impl Queue {
    fn state(&self) -> MutexGuard<'_, State> {
        self.state.lock().unwrap_or_else(PoisonError::into_inner)
    }
    /// The life of a thread. A call that panics ends it.
    fn work(self: Arc<Queue>) {
        let _leaving = Leaving(&self);
        loop {
            let mut state = self.state();
            state.idle += 1;
            while state.jobs.is_empty() && !state.closed {
                state = self.work_came.wait(state).unwrap_or_else(PoisonError::into_inner);
            }
            state.idle -= 1;
            let Some(job) = state.jobs.pop_front() else { return };
            drop(state);
            job();
        }
    }
}

struct Leaving<'queue>(&'queue Queue);

impl Drop for Leaving<'_> {
    fn drop(&mut self) {
        self.0.state().threads -= 1;
    }
}

impl Drop for Owner {
    /// What is queued still runs: it may be the end of a write.
    fn drop(&mut self) {
        self.queue.state().closed = true;
        self.queue.work_came.notify_all();
    }
}
