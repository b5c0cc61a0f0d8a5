//! The checksum algorithm and type of an object or upload, as listings show them.

use crate::metadata::pairs_of;
use openlake_checksum::Algorithm;

/// What an upload was created with, and what the finished object's type of checksum is called.
pub(crate) const ALGORITHM: &str = "x-amz-checksum-algorithm";
pub(crate) const TYPE: &str = "x-amz-checksum-type";
pub(crate) const COMPOSITE: &str = "COMPOSITE";

/// An algorithm, and whether it went over the checksums of the parts instead of all bytes.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct ChecksumKind {
    pub algorithm: Algorithm,
    pub composite: bool,
}

impl ChecksumKind {
    /// That of encoded metadata.
    pub fn of(metadata: &[u8]) -> Option<ChecksumKind> {
        let (mut algorithm, mut composite) = (None, false);
        for (name, value) in pairs_of(metadata) {
            match name {
                ALGORITHM => algorithm = Algorithm::from_header(value),
                TYPE => composite = value == COMPOSITE,
                _ => algorithm = algorithm.or_else(|| Algorithm::from_header(name)),
            }
        }
        algorithm.map(|algorithm| ChecksumKind { algorithm, composite })
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::Metadata;

    #[test]
    fn objects_and_uploads_report_their_checksum() {
        let kind = |pairs: &[(&str, &str)]| {
            let pairs = pairs.iter().map(|(name, value)| ((*name).to_owned(), (*value).to_owned()));
            ChecksumKind::of(&Metadata { pairs: pairs.collect() }.encode()).map(|kind| (kind.algorithm, kind.composite))
        };
        assert_eq!(kind(&[("content-type", "text/plain"), ("x-amz-meta-a", "CRC32")]), None);
        assert_eq!(kind(&[("x-amz-checksum-crc32", "AAAAAA==")]), Some((Algorithm::Crc32, false)));
        let composite = (TYPE, COMPOSITE);
        assert_eq!(kind(&[("x-amz-checksum-sha1", "x-2"), composite]), Some((Algorithm::Sha1, true)));
        assert_eq!(kind(&[(ALGORITHM, "SHA256"), composite]), Some((Algorithm::Sha256, true)));
        assert_eq!(ChecksumKind::of(b""), None);
    }
}
