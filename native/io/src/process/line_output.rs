//! Non-blocking line output. A dedicated thread writes the lines, so that a slow reader does not block the caller.

use std::io::{self, Write};
use std::sync::{Arc, Condvar, Mutex, MutexGuard};

/// Above this backlog, further lines are dropped and counted.
const MAX_BYTES: usize = 8 << 20;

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
                // If the output is broken, there is nowhere to report that.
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
        if waiting.lines.len() + line.len() >= MAX_BYTES {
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
    use std::sync::mpsc::{Receiver, Sender, channel};

    /// Hands over each write, and then blocks until it is released.
    struct Stalling(Sender<Vec<u8>>, Receiver<()>);

    impl Write for Stalling {
        fn write(&mut self, bytes: &[u8]) -> io::Result<usize> {
            self.0.send(bytes.to_vec()).map_err(io::Error::other)?;
            self.1.recv().map_err(io::Error::other)?;
            Ok(bytes.len())
        }
        fn flush(&mut self) -> io::Result<()> {
            Ok(())
        }
    }

    #[test]
    fn lines_arrive_in_order_and_dropped_ones_are_counted() {
        let ((sender, written), (release, released)) = (channel(), channel());
        let output = LineOutput::to(Stalling(sender, released)).expect("a thread");
        output.put("first");
        // From here on the thread is blocked in its write, so it cannot empty the backlog while that is being filled.
        assert_eq!(written.recv().expect("a line"), b"first\n");
        let long = "x".repeat(1 << 20);
        output.put("second");
        (0..20).for_each(|_| output.put(&long));
        output.put("last");
        assert_eq!(output.dropped(), 13);
        release.send(()).expect("the thread waits");
        assert!(written.recv().expect("more lines") == format!("second\n{}last\n", format!("{long}\n").repeat(7)).as_bytes());
    }
}
