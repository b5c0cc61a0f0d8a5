//! The wire format of a slot ownership step. `request` documents the layout.

use super::{Cursor, DecodeError, Wire, Writer};
use openlake_drive::Step;

impl Wire for Step {
    const MIN_BYTES: usize = 1;
    fn encode(&self, writer: &mut Writer<'_>) {
        match self {
            Step::Ask => writer.u8(0),
            Step::Announce { round } => {
                writer.u8(1);
                round.encode(writer);
            }
            Step::Take { round, owner } => {
                writer.u8(2);
                round.encode(writer);
                owner.encode(writer);
            }
            Step::Filled { slot, generation } => {
                writer.u8(3);
                writer.u8(*slot);
                writer.u32(*generation);
            }
        }
    }
    fn decode(cursor: &mut Cursor<'_>) -> Result<Step, DecodeError> {
        Ok(match cursor.u8()? {
            0 => Step::Ask,
            1 => Step::Announce {
                round: Wire::decode(cursor)?,
            },
            2 => Step::Take {
                round: Wire::decode(cursor)?,
                owner: Wire::decode(cursor)?,
            },
            3 => Step::Filled {
                slot: cursor.u8()?,
                generation: cursor.u32()?,
            },
            value => {
                return Err(DecodeError::Unknown {
                    field: "step",
                    value: value.into(),
                });
            }
        })
    }
}
