//! A drive's record of the slot owners of its set, and its encoding.

use crate::protocol::{Ballot, SlotOwner};
use bytes::{BufMut, Bytes, BytesMut};
use openlake_io::Notify;
use std::cell::{Cell, RefCell};

/// Slot owners, as one drive knows them.
#[derive(Default)]
pub(crate) struct KnownOwners {
    pub round: Cell<Ballot>,
    pub owners: RefCell<Vec<SlotOwner>>,
    /// Counts changes; those up to `written` are durable.
    pub changes: Cell<u64>,
    pub written: Cell<u64>,
    pub writing: Cell<bool>,
    pub was_written: Notify,
    /// The record of an earlier run is unreadable: nothing can be reported.
    pub is_lost: Cell<bool>,
}

impl KnownOwners {
    /// Records a slot owner, unless a newer one is known. Returns whether that changed anything.
    pub fn note(&self, owner: SlotOwner) -> bool {
        let mut owners = self.owners.borrow_mut();
        match owners.iter_mut().find(|known| known.slot == owner.slot) {
            Some(known) if known.generation > owner.generation => return false,
            Some(known) if known.generation == owner.generation => {
                if known.drive != owner.drive || known.filled || !owner.filled {
                    return false;
                }
                known.filled = true;
            }
            Some(known) => *known = owner,
            None => owners.push(owner),
        }
        self.changes.set(self.changes.get() + 1);
        true
    }
    pub fn raise(&self, round: Ballot) {
        if round > self.round.get() {
            self.round.set(round);
            self.changes.set(self.changes.get() + 1);
        }
    }
    pub fn has_other(&self, owner: &SlotOwner) -> bool {
        let other = |known: &SlotOwner| {
            known.slot == owner.slot
                && (known.generation, known.drive) != (owner.generation, owner.drive)
                && known.generation >= owner.generation
        };
        self.owners.borrow().iter().any(other)
    }
}

/// Bytes of a slot owner: slot 1, generation 4, drive 16, filled 1.
const SLOT_OWNER_BYTES: usize = 22;

/// Round 16, slot owners.
pub(crate) fn encode_owners(round: Ballot, owners: &[SlotOwner]) -> Bytes {
    let mut bytes = BytesMut::with_capacity(16 + owners.len() * SLOT_OWNER_BYTES);
    bytes.put_slice(&round.to_bytes());
    for owner in owners {
        bytes.put_u8(owner.slot);
        bytes.put_u32(owner.generation);
        bytes.put_slice(&owner.drive);
        bytes.put_u8(u8::from(owner.filled));
    }
    bytes.freeze()
}

pub(crate) fn decode_owners(bytes: &[u8]) -> Option<(Ballot, Vec<SlotOwner>)> {
    let (round, rest) = bytes.split_first_chunk::<16>()?;
    let (rows, []) = rest.as_chunks::<SLOT_OWNER_BYTES>() else {
        return None;
    };
    let owners = rows.iter().map(|row| {
        let (slot, rest) = row.split_first()?;
        let (generation, rest) = rest.split_first_chunk::<4>()?;
        let (drive, rest) = rest.split_first_chunk::<16>()?;
        Some(SlotOwner {
            slot: *slot,
            generation: u32::from_be_bytes(*generation),
            drive: *drive,
            filled: rest == [1],
        })
    });
    Some((Ballot::from_bytes(*round), owners.collect::<Option<Vec<SlotOwner>>>()?))
}

#[cfg(test)]
mod tests {
    use super::*;

    fn owner(slot: u8, generation: u32, filled: bool) -> SlotOwner {
        SlotOwner {
            slot,
            generation,
            drive: [slot + generation as u8; 16],
            filled,
        }
    }

    #[test]
    fn what_is_known_is_read_as_it_was_written() {
        let round = Ballot {
            clock: 5,
            node: 6,
            boot: 7,
        };
        let owners = vec![owner(0, 2, true), owner(3, 9, false)];
        assert_eq!(decode_owners(&encode_owners(round, &owners)), Some((round, owners)));
        assert_eq!(decode_owners(b"short"), None);
        assert_eq!(decode_owners(&[0; 17]), None);
    }

    #[test]
    fn later_slot_owners_replace_earlier_ones_and_a_filled_one_stays_filled() {
        let known = KnownOwners::default();
        assert!(known.note(owner(1, 2, false)) && known.note(owner(1, 2, true)));
        assert!(!known.note(owner(1, 2, false)) && !known.note(owner(1, 1, true)));
        assert_eq!(*known.owners.borrow(), [owner(1, 2, true)]);
        assert!(known.has_other(&owner(1, 1, false)) && !known.has_other(&owner(1, 3, false)));
        assert!(known.note(owner(1, 3, false)) && known.note(owner(0, 2, false)));
        assert_eq!(*known.owners.borrow(), [owner(1, 3, false), owner(0, 2, false)]);
    }
}
