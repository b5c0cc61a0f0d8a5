//! The incarnations that two nodes exchange once they have proven themselves (protocol.md, "Replaced machines").
//!
//! ```text
//! roster   own incarnation u32, confirmed incarnation u32, count u16, (node u32, incarnation u32) ...
//! ```
//! It follows `confirm` and `ready`, unless the sender knows of no replacement.

use crate::cluster::incarnations::{IncarnationMap, revision_of};
use crate::codec::{Cursor, DecodeError, Wire, Writer};

#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Roster {
    /// The incarnation of the sender's machine.
    pub own: u32,
    /// The incarnation of the receiver whose predecessors the sender has fenced for good. Only the initiator confirms.
    pub confirmed: u32,
    pub known: IncarnationMap,
}

impl Roster {
    /// The revision of a connection whose responder sent this roster.
    pub fn revision(&self) -> u64 {
        revision_of(&self.known)
    }
}

/// A message of the handshake, and the roster behind it.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct WithRoster<T>(pub T, pub Roster);

impl<T: Wire> Wire for WithRoster<T> {
    const MIN_BYTES: usize = T::MIN_BYTES;
    fn encode(&self, writer: &mut Writer<'_>) {
        let WithRoster(message, roster) = self;
        message.encode(writer);
        if roster.known.is_empty() {
            return;
        }
        writer.u32(roster.own);
        writer.u32(roster.confirmed);
        writer.u16(roster.known.len() as u16);
        for (node, incarnation) in &roster.known {
            writer.u32(*node);
            writer.u32(*incarnation);
        }
    }
    fn decode(cursor: &mut Cursor<'_>) -> Result<WithRoster<T>, DecodeError> {
        let message = T::decode(cursor)?;
        let mut roster = Roster::default();
        if cursor.left() > 0 {
            roster.own = cursor.u32()?;
            roster.confirmed = cursor.u32()?;
            for _ in 0..cursor.u16()? {
                roster.known.insert(cursor.u32()?, cursor.u32()?);
            }
        }
        Ok(WithRoster(message, roster))
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::codec::decode_all;
    use crate::codec::frame::MAX_HANDSHAKE_BYTES;
    use crate::handshake::message::Confirm;
    use bytes::Bytes;

    fn encoded(roster: &Roster) -> Vec<u8> {
        let (mut head, mut bulk) = (Vec::new(), Vec::new());
        WithRoster(Confirm { proof: [1; 32] }, roster.clone()).encode(&mut Writer::new(&mut head, &mut bulk));
        head
    }

    #[test]
    fn a_roster_of_256_replaced_members_fits_and_an_empty_one_is_omitted() {
        let roster = Roster {
            own: 2,
            confirmed: 1,
            known: (0..256).map(|node| (node, node + 1)).collect(),
        };
        let head = encoded(&roster);
        assert!(head.len() <= MAX_HANDSHAKE_BYTES);
        let read: WithRoster<Confirm> = decode_all(&head, Bytes::new()).expect("a roster");
        assert_eq!(read.1, roster);
        assert_eq!(encoded(&Roster::default()), [1; 32]);
    }
}
