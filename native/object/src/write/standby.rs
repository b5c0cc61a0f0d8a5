//! The slow slots that an upload leaves out. Their requests are kept until every other slot has answered once, because one of those may
//! have failed unnoticed.

use crate::set::slot_mask::{SlotMask, bit};
use openlake_drive::Request;

/// A slot, the number of stripes in its request, and the request.
pub(super) type Withheld = (u8, usize, Request);

#[derive(Default)]
pub(super) struct Standby {
    slots: SlotMask,
    requests: Vec<Withheld>,
    answered: SlotMask,
}

impl Standby {
    pub fn new(slots: SlotMask) -> Standby {
        Standby {
            slots,
            ..Standby::default()
        }
    }
    pub fn has(&self, slot: u8) -> bool {
        self.slots & bit(slot) != 0
    }
    pub fn withhold(&mut self, request: Withheld) {
        self.requests.push(request);
    }
    /// A slot has taken its stripes. `alive`: all that the upload still uses.
    pub fn note_staged(&mut self, slot: u8, alive: SlotMask) {
        self.answered |= bit(slot);
        if self.slots != 0 && self.have_answered(alive) {
            (self.slots, self.requests) = (0, Vec::new());
        }
    }
    pub fn have_answered(&self, slots: SlotMask) -> bool {
        slots & !self.answered == 0
    }
    /// The slots that can still join, with all that they have missed.
    pub fn recall(&mut self) -> (SlotMask, Vec<Withheld>) {
        (std::mem::take(&mut self.slots), std::mem::take(&mut self.requests))
    }
}
