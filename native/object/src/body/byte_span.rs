//! A range of bytes that has been resolved against the size of an object or a payload.

/// The bytes `first..first + length`.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct ByteSpan {
    pub first: u64,
    pub length: u64,
}

impl ByteSpan {
    /// All bytes of something that has this length.
    pub fn whole(length: u64) -> ByteSpan {
        ByteSpan { first: 0, length }
    }
}
