//! Lines for the standard output of the process. A thread of its own writes them, so that nobody waits for whoever reads them.

use std::io::{self, Write};
use std::sync::{Arc, Condvar, Mutex, MutexGuard};

/// While the reader is slower than that much, further lines are dropped and counted.
const MOST_BYTES: usize = 8 << 20;

#[derive(Default)]
struct Waiting {
    lines: Vec<u8>,
    dropped: u64,
}

/// The way to the output. Clones are the same.
#[derive(Clone, Default)]
pub struct LineOutput(Arc<(Mutex<Waiting>, Condvar)>);

impl LineOutput {
    /// Writes to the standard output of this process.
    pub fn standard() -> io::Result<LineOutput> {
        LineOutput::to(io::stdout())
    }
    /// Writes to any place.
    pub fn to(mut place: impl Write + Send + 'static) -> io::Result<LineOutput> {
        let output = LineOutput::default();
        let own = output.clone();
        super::cpu::spawn_thread("lines", move || {
            loop {
                let lines = own.take();
                // If nobody can read them, there is nobody to tell either.
                let _ = place.write_all(&lines).and_then(|()| place.flush());
            }
        })?;
        Ok(output)
    }
    fn waiting(&self) -> MutexGuard<'_, Waiting> {
        self.0.0.lock().unwrap_or_else(|poisoned| poisoned.into_inner())
    }
    fn take(&self) -> Vec<u8> {
        let mut waiting = self.waiting();
        while waiting.lines.is_empty() {
            waiting = self.0.1.wait(waiting).unwrap_or_else(|poisoned| poisoned.into_inner());
        }
        std::mem::take(&mut waiting.lines)
    }
    /// Adds a line, without its end.
    pub fn put(&self, line: &str) {
        let mut waiting = self.waiting();
        if waiting.lines.len() + line.len() >= MOST_BYTES {
            waiting.dropped += 1;
            return;
        }
        waiting.lines.extend_from_slice(line.as_bytes());
        waiting.lines.push(b'\n');
        drop(waiting);
        self.0.1.notify_one();
    }
    /// Lines that were dropped so far.
    pub fn dropped(&self) -> u64 {
        self.waiting().dropped
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use std::sync::mpsc::{Sender, channel};

    struct Slow(Sender<Vec<u8>>, Arc<Mutex<()>>);

    impl Write for Slow {
        fn write(&mut self, bytes: &[u8]) -> io::Result<usize> {
            let _held = self.1.lock();
            self.0.send(bytes.to_vec()).map_err(io::Error::other)?;
            Ok(bytes.len())
        }
        fn flush(&mut self) -> io::Result<()> {
            Ok(())
        }
    }

    #[test]
    fn lines_arrive_in_order_and_those_that_nobody_can_take_are_counted() {
        let (sender, written) = channel();
        let door = Arc::new(Mutex::new(()));
        let output = LineOutput::to(Slow(sender, door.clone())).expect("a thread");
        output.put("first");
        assert_eq!(written.recv().expect("a line"), b"first\n");
        let closed = door.lock().expect("no panic");
        output.put("second");
        let long = "x".repeat(1 << 20);
        (0..20).for_each(|_| output.put(&long));
        assert!(output.dropped() >= 11, "{}", output.dropped());
        drop(closed);
        output.put("last");
        let mut all = Vec::new();
        while !all.ends_with(b"\nlast\n") {
            all.extend(written.recv().expect("more lines"));
        }
        assert!(all.starts_with(b"second\nxxx"));
    }
}
