//! The backoff for reopening a failed drive: after each pause, its device is probed for writes.

use openlake_io::Instant;
use std::time::Duration;

/// The first pause. It doubles each time that the drive is opened again: a drive that keeps failing should be replaced, and its set does
/// without it meanwhile.
const FIRST_PAUSE: Duration = Duration::from_secs(10);
/// The longest pause is about three hours.
const MAX_DOUBLINGS: u32 = 10;

/// How a drive's failures were dealt with so far.
#[derive(Clone, Copy, Default)]
pub(crate) struct Reopening {
    /// How often it was closed to be opened again.
    times: u32,
    /// It has failed, and its device is probed at this time.
    ask_at: Option<Instant>,
    is_asked: bool,
    /// It was closed and is not back yet.
    pub is_closed: bool,
}

impl Reopening {
    /// Whether to probe the device of a failed drive now.
    pub(crate) fn begin(&mut self, now: Instant) -> bool {
        let pause = FIRST_PAUSE * (1 << self.times.min(MAX_DOUBLINGS));
        let is_due = !self.is_asked && *self.ask_at.get_or_insert(now.after(pause)) <= now;
        self.is_asked |= is_due;
        is_due
    }
    /// The device has answered, and may be asked again later.
    pub(crate) fn end(&mut self) {
        (self.ask_at, self.is_asked) = (None, false);
    }
    /// The same; the device takes writes. `closes`: so the drive is closed now.
    pub(crate) fn end_and_close(&mut self, closes: bool) {
        self.end();
        self.is_closed = closes;
        self.times += u32::from(closes);
    }
}
