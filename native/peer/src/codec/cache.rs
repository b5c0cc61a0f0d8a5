//! The wire format of what cache buckets add to requests and responses.
//!
//! ```text
//! cache route   generation u64, share bytes u64, max bytes u64, max age u32 (seconds)
//! cache usage   12 numbers u64, in the order of `CacheUsage::to_array`
//! ```

use super::{Cursor, DecodeError, Wire, Writer};
use bytes::Bytes;
use openlake_drive::{CacheRoute, CacheUsage, MAX_LOOKUPS, Request};

wire_struct!(
    CacheRoute {
        generation,
        share_bytes,
        max_bytes,
        max_age_seconds
    },
    min_bytes = 28
);

impl Wire for CacheUsage {
    const MIN_BYTES: usize = CacheUsage::FIELDS * 8;
    fn encode(&self, writer: &mut Writer<'_>) {
        self.to_array().iter().for_each(|field| writer.u64(*field));
    }
    fn decode(cursor: &mut Cursor<'_>) -> Result<CacheUsage, DecodeError> {
        let mut fields = [0; CacheUsage::FIELDS];
        for field in &mut fields {
            *field = cursor.u64()?;
        }
        Ok(CacheUsage::from_array(fields))
    }
}

pub fn encode_names(writer: &mut Writer<'_>, tag: u8, bucket: u64, names: &[Bytes]) {
    writer.u8(tag);
    writer.u64(bucket);
    writer.u32(names.len() as u32);
    names.iter().for_each(|name| writer.bytes(name));
}

pub fn decode_names(cursor: &mut Cursor<'_>) -> Result<(u64, Vec<Bytes>), DecodeError> {
    Ok((cursor.u64()?, decode_list(cursor, "number of names", Cursor::bytes)?))
}

pub fn encode_usage(writer: &mut Writer<'_>, buckets: &[u64]) {
    writer.u8(25);
    writer.u32(buckets.len() as u32);
    buckets.iter().for_each(|bucket| writer.u64(*bucket));
}

pub fn decode_usage(cursor: &mut Cursor<'_>) -> Result<Request, DecodeError> {
    let buckets = decode_list(cursor, "number of buckets", Cursor::u64)?;
    Ok(Request::CacheUsage { buckets })
}

/// A drive answers for a whole list without yielding, so its length is limited.
fn decode_list<'a, T>(
    cursor: &mut Cursor<'a>,
    field: &'static str,
    item: fn(&mut Cursor<'a>) -> Result<T, DecodeError>,
) -> Result<Vec<T>, DecodeError> {
    match cursor.u32()? {
        count if count as usize > MAX_LOOKUPS => Err(DecodeError::Unknown {
            field,
            value: count.into(),
        }),
        count => (0..count).map(|_| item(cursor)).collect(),
    }
}
