//! Slots of an erasure set as bits.

/// Slots as bits: bit s is slot s.
pub type SlotMask = u64;

/// Bit of a slot.
pub fn bit(slot: u8) -> SlotMask {
    1u64.checked_shl(u32::from(slot)).unwrap_or(0)
}

/// Number of slots in a mask.
pub fn count(mask: SlotMask) -> usize {
    mask.count_ones() as usize
}

pub fn mask_of(slots: impl IntoIterator<Item = u8>) -> SlotMask {
    slots.into_iter().fold(0, |mask, slot| mask | bit(slot))
}
