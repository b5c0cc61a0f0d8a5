//! The wire format of numbers, flags, texts and byte strings as values of their own.

use super::{Cursor, DecodeError, Wire, Writer};
use bytes::Bytes;

macro_rules! primitive {
    ($type:ty, $min_bytes:expr, |$value:ident, $writer:ident| $encode:expr, |$cursor:ident| $decode:expr) => {
        impl Wire for $type {
            const MIN_BYTES: usize = $min_bytes;
            fn encode(&self, $writer: &mut Writer<'_>) {
                let $value = self;
                $encode;
            }
            fn decode($cursor: &mut Cursor<'_>) -> Result<$type, DecodeError> {
                $decode
            }
        }
    };
}

primitive!(bool, 1, |value, writer| writer.u8(u8::from(*value)), |cursor| cursor.flag("flag"));
primitive!(u8, 1, |value, writer| writer.u8(*value), |cursor| cursor.u8());
primitive!(u16, 2, |value, writer| writer.u16(*value), |cursor| cursor.u16());
primitive!(u32, 4, |value, writer| writer.u32(*value), |cursor| cursor.u32());
primitive!(u64, 8, |value, writer| writer.u64(*value), |cursor| cursor.u64());
primitive!(String, 4, |value, writer| writer.bytes(value.as_bytes()), |cursor| cursor.text());
primitive!(Bytes, 4, |value, writer| writer.bytes(value), |cursor| cursor.bytes());

impl<const N: usize> Wire for [u8; N] {
    const MIN_BYTES: usize = N;
    fn encode(&self, writer: &mut Writer<'_>) {
        writer.raw(self);
    }
    fn decode(cursor: &mut Cursor<'_>) -> Result<[u8; N], DecodeError> {
        cursor.array()
    }
}
