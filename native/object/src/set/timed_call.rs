//! Times the call of a client's operation to a slot, also if the operation abandons it.

use crate::set::coordinator::Coordinator;
use crate::set::late_calls::{CallKind, EndedCall};
use openlake_drive::{Answer, Request, Shard, Want};
use openlake_io::Instant;
use openlake_peer::{CallError, SlotId};

/// From this size on, the time of a call depends on its bytes.
const BULK_BYTES: usize = 64 << 10;

/// It reports when it is dropped.
pub(crate) struct TimedCall<'core> {
    coordinator: &'core Coordinator,
    slot: SlotId,
    slots: usize,
    /// `None`: its time says nothing about the slot's speed.
    kind: Option<CallKind>,
    began: Instant,
    is_answered: bool,
}

impl<'core> TimedCall<'core> {
    /// `slots`: how many its set has. `None` for requests whose time depends on other requests, or on the keys of the drive.
    pub fn begin(coordinator: &'core Coordinator, (slot, slots): (SlotId, usize), request: &Request) -> Option<TimedCall<'core>> {
        let kind = match request {
            // Its drive reads a whole block.
            Request::Read {
                want: Want::Slice(slice) | Want::GuessedSlice(slice),
                ..
            } if slice.length > 0 => CallKind::BulkRead,
            Request::Read { .. } => CallKind::SmallRead,
            Request::Blocks { .. } | Request::ReadMany { .. } | Request::Slices { .. } => CallKind::BulkRead,
            Request::Accept { record, .. } if matches!(record.shard, Shard::Inline(_) | Shard::None) => CallKind::SmallWrite,
            Request::Stage(_) => CallKind::BulkWrite,
            _ => return None,
        };
        Some(TimedCall {
            coordinator,
            slot,
            slots,
            kind: Some(kind),
            began: coordinator.runtime.now(),
            is_answered: false,
        })
    }

    pub fn end(mut self, result: &Result<Answer, CallError>) {
        match result {
            Err(CallError::Timeout) => {}
            Ok(answer) if !answer.is_no_answer() => {
                self.is_answered = true;
                if answer.block_bytes() >= BULK_BYTES {
                    self.kind = Some(CallKind::BulkRead);
                }
            }
            _ => self.kind = None,
        }
    }

    /// For a call whose blocks went to a client.
    pub fn end_delivered(mut self) {
        self.is_answered = true;
    }
}

impl Drop for TimedCall<'_> {
    fn drop(&mut self) {
        let Some(kind) = self.kind else { return };
        let now = self.coordinator.runtime.now();
        let call = EndedCall {
            slot: self.slot,
            slots: self.slots,
            kind,
            duration: now.since(self.began),
            is_answered: self.is_answered,
        };
        if self.coordinator.slot_health.note_call(call, now) {
            self.coordinator.suspect(self.slot);
        }
    }
}
