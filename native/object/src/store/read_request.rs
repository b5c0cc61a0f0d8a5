//! What a reader asks for: a range, and its purpose.

use crate::error::StoreError;

/// A byte range as a client asks for it.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Range {
    /// Both ends included.
    FromTo(u64, u64),
    From(u64),
    Last(u64),
}

/// The range in an object of `size` bytes: (first, length).
pub fn clip(range: Option<Range>, size: u64) -> Result<(u64, u64), StoreError> {
    let (first, last) = match range {
        None => return Ok((0, size)),
        Some(Range::FromTo(first, last)) => (first, last.min(size.saturating_sub(1))),
        Some(Range::From(first)) => (first, size.saturating_sub(1)),
        Some(Range::Last(length)) if length > 0 => (size.saturating_sub(length), size.saturating_sub(1)),
        Some(Range::Last(_)) => return Err(StoreError::InvalidRange { size }),
    };
    if first >= size || last < first {
        return Err(StoreError::InvalidRange { size });
    }
    Ok((first, last - first + 1))
}

/// What an object is read for.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Purpose {
    Reply,
    /// Its body goes into a client's memory region, so no blocks come here that their holders can deliver. It is read with
    /// [`crate::ObjectBody::next_into`]. If the version is overwritten, even its first read may fail.
    Region,
    /// Its client can read the shards itself, if [`crate::ObjectBody::shard_maps`] has any. Otherwise as for a reply.
    Direct,
    /// Its body is stored again at once. It brings the memory for that too: a write that waited for memory while it holds some could
    /// wait for another one that does the same. So its [`crate::Body::brings_memory`] must be true.
    Copy,
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn ranges_are_clipped_or_refused_as_http_specifies() {
        assert_eq!(clip(None, 10), Ok((0, 10)));
        assert_eq!(clip(None, 0), Ok((0, 0)));
        assert_eq!(clip(Some(Range::FromTo(2, 4)), 10), Ok((2, 3)));
        assert_eq!(clip(Some(Range::FromTo(2, 400)), 10), Ok((2, 8)));
        assert_eq!(clip(Some(Range::From(9)), 10), Ok((9, 1)));
        assert_eq!(clip(Some(Range::Last(3)), 10), Ok((7, 3)));
        assert_eq!(clip(Some(Range::Last(30)), 10), Ok((0, 10)));
        for range in [Range::FromTo(10, 11), Range::FromTo(4, 3), Range::From(10), Range::Last(0)] {
            assert_eq!(clip(Some(range), 10), Err(StoreError::InvalidRange { size: 10 }), "{range:?}");
        }
        assert_eq!(clip(Some(Range::From(0)), 0), Err(StoreError::InvalidRange { size: 0 }));
    }
}
