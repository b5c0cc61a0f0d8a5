//! Keys that a drive cannot report as absent: those that backfilling has not reached yet, and unrecoverable ones.
//!
//! A backfilling drive is filled in the order of its keys. How far it has come is one *cursor*: below it, what the drive lacks is absent
//! again.

use crate::mutation::{Mutation, is_on};
use crate::protocol::{Ballot, Key, Space};
use crate::repair::unrecoverable::Unrecoverable;
use bytes::{BufMut, Bytes, BytesMut};
use std::cell::RefCell;

/// Gaps in what a drive knows. They are durable before an answer relies on them: see `acceptor/own_records.rs`.
#[derive(Default)]
pub(crate) struct Gaps {
    /// Keys below this one are filled, for a drive that is backfilling up to this ballot.
    healed: RefCell<Option<(Ballot, Key)>>,
    pub unrecoverable: Unrecoverable,
}

/// How much a drive still lacks.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct HealProgress {
    /// A replacement that is not adopted yet.
    pub blank: bool,
    /// For ballots up to this one, what it lacks is unknown, from `healed` on.
    pub backfilling: Option<Ballot>,
    /// Keys below are filled.
    pub healed: Option<Key>,
    pub missed: u64,
    pub damaged: u64,
}

impl Gaps {
    /// For ballots up to this, a record of the key that the drive lacks is unknown rather than absent. `backfilling`: the ballot that the
    /// entire drive is backfilling up to.
    pub fn unknown_of(&self, bucket: u64, space: Space, name: &[u8], backfilling: Option<Ballot>) -> Option<Ballot> {
        let unrecoverable = self.unrecoverable.unknown_of(bucket, space, name);
        let Some(backfilling) = backfilling else {
            return unrecoverable;
        };
        let below = |cursor: &Key| (bucket, space, name) < (cursor.bucket, cursor.space, &cursor.name);
        let healed = self.healed.borrow().as_ref().is_some_and(|(_, cursor)| below(cursor));
        unrecoverable.max((!healed && !is_on(Mutation::BlankCounts)).then_some(backfilling))
    }
    /// Whether all keys of a space up to `to` (`None`: its end) are filled, given that all preceding keys are requested too.
    pub fn is_filled_up_to(&self, bucket: u64, space: Space, to: Option<&Bytes>) -> bool {
        let healed = self.healed.borrow();
        healed.as_ref().is_some_and(|(_, cursor)| match to {
            Some(name) => (bucket, space, name) < (cursor.bucket, cursor.space, &cursor.name),
            None => (bucket, space) < (cursor.bucket, cursor.space),
        })
    }
    /// Keys below this one are filled.
    pub fn healed(&self) -> Option<Key> {
        self.healed.borrow().as_ref().map(|(_, cursor)| cursor.clone())
    }
    /// The drive was filled up to a key, or, without one, nothing is known of that.
    pub fn set_healed(&self, healed: Option<(Ballot, Key)>) {
        *self.healed.borrow_mut() = healed;
    }
}

/// Ballot F 16, bucket 8, space 1, name.
pub(crate) fn encode_cursor(backfilling: Ballot, cursor: &Key) -> Bytes {
    let mut bytes = BytesMut::with_capacity(25 + cursor.name.len());
    bytes.put_slice(&backfilling.to_bytes());
    bytes.put_u64(cursor.bucket);
    bytes.put_u8(cursor.space as u8);
    bytes.put_slice(&cursor.name);
    bytes.freeze()
}

pub(crate) fn decode_cursor(bytes: &Bytes) -> Option<(Ballot, Key)> {
    let (backfilling, rest) = bytes.split_first_chunk::<16>()?;
    let (bucket, rest) = rest.split_first_chunk::<8>()?;
    let (space, name) = rest.split_first()?;
    let key = Key::new(u64::from_be_bytes(*bucket), Space::from_byte(*space)?, Bytes::copy_from_slice(name));
    Some((Ballot::from_bytes(*backfilling), key))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_cursor_is_read_as_it_was_written() {
        let key = Key {
            bucket: 7,
            space: Space::Part,
            name: Bytes::from_static(b"a\0b"),
        };
        let backfilling = Ballot {
            clock: 5,
            node: 6,
            boot: 7,
        };
        assert_eq!(decode_cursor(&encode_cursor(backfilling, &key)), Some((backfilling, key)));
        assert_eq!(decode_cursor(&Bytes::from_static(b"short")), None);
    }
}
