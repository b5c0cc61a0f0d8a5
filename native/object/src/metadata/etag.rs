//! The two kinds of ETag of an object or part that was stored in one request (docs/internals/decisions/0048-opaque-etags.md).

/// What an ETag is computed with.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub enum EtagAlgorithm {
    #[default]
    Md5,
    /// Stored with a part count of 1, so that it ends in `-1` and clients do not compare it with an MD5.
    Crc64,
}

impl EtagAlgorithm {
    /// The part count that is stored with such an ETag.
    pub fn parts(self) -> u16 {
        match self {
            EtagAlgorithm::Md5 => 0,
            EtagAlgorithm::Crc64 => 1,
        }
    }
    /// The inverse of [`EtagAlgorithm::parts`], for a record that is not a manifest.
    pub(crate) fn of_parts(parts: u16) -> EtagAlgorithm {
        if parts == 0 { EtagAlgorithm::Md5 } else { EtagAlgorithm::Crc64 }
    }
}
