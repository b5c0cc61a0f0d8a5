//! The wire format of the requests for a range of keys, which `request.rs` lists.

use super::record::decode_space;
use super::{Cursor, DecodeError, Writer};
use bytes::Bytes;
use openlake_drive::{Request, Shows, Space};

pub(super) const SCAN: u8 = 8;
pub(super) const LIST: u8 = 16;
pub(super) const LIST_VERSIONS: u8 = 55;
pub(super) const LIST_PENDING: u8 = 56;

/// `listing`: the delimiter, and what is shown. A scan has none.
pub(super) fn encode_range(
    writer: &mut Writer<'_>,
    (bucket, space): (u64, Space),
    [prefix, from]: [&Bytes; 2],
    limit: u32,
    listing: Option<(&Bytes, Shows)>,
) {
    let (tag, delimiter) = match listing {
        Some((delimiter, Shows::Objects)) => (LIST, Some(delimiter)),
        Some((delimiter, Shows::Markers)) => (LIST_VERSIONS, Some(delimiter)),
        Some((delimiter, Shows::Pending { .. })) => (LIST_PENDING, Some(delimiter)),
        None => (SCAN, None),
    };
    writer.u8(tag);
    writer.u64(bucket);
    writer.u8(space as u8);
    writer.bytes(prefix);
    if let Some(delimiter) = delimiter {
        writer.bytes(delimiter);
    }
    writer.bytes(from);
    writer.u32(limit);
    if let Some((_, Shows::Pending { link })) = listing {
        writer.u64(link);
    }
}

/// What follows one of the four tags.
pub(super) fn decode_range(cursor: &mut Cursor<'_>, tag: u8) -> Result<Request, DecodeError> {
    let (bucket, space, prefix) = (cursor.u64()?, decode_space(cursor)?, cursor.bytes()?);
    Ok(match tag {
        SCAN => Request::Scan {
            bucket,
            space,
            prefix,
            from: cursor.bytes()?,
            limit: cursor.u32()?,
        },
        _ => Request::List {
            bucket,
            space,
            prefix,
            delimiter: cursor.bytes()?,
            from: cursor.bytes()?,
            limit: cursor.u32()?,
            shows: match tag {
                LIST_VERSIONS => Shows::Markers,
                LIST_PENDING => Shows::Pending { link: cursor.u64()? },
                _ => Shows::Objects,
            },
        },
    })
}
