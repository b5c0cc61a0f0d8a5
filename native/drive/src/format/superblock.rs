//! The superblock: a drive's identity and geometry. Of the two copies that every drive has, the valid one with the higher sequence wins.
//! The one in a device's spare counts if neither is valid, and only at the position where that geometry has its spare.
//!
//! ```text
//!  offset bytes field
//!       0     8 magic "OLDRIVE1"
//!       8     2 version            2
//!      10     2 oldest reader      a program that knows less than this version must not open the drive
//!      12     8 sequence
//!      20    16 cluster
//!      36    16 drive
//!      52     4 set
//!      56     4 slot
//!      60     8 salt               random; seeds the checksums of batches and records
//!      68     4 segment bytes
//!      72     4 segments
//!      76     4 granule bytes
//!      80     8 container bytes
//!      88     4 state              0 new, 1 healing, 2 active, 3 leaving
//!      92     8 features that a reader must know: 1 records share shards, 2 keys are handed off to other sets
//!     100     8 features that a reader may ignore
//!     108     4 drive generation
//!     112     4 set epoch
//!     116     8 crc                CRC-64/NVME of all before
//!     124       zeros to 4,096
//! ```

use crate::format::fields::{FieldReader, FieldWriter};
use crate::format::geometry::Geometry;
use crate::format::identity::Identity;
use openlake_checksum::crc64;

/// Bytes of one copy: one page, so that a write is either complete or fails its checksum.
pub(crate) const SUPERBLOCK_BYTES: usize = 4096;
/// Copies of the superblock.
pub(crate) const SUPERBLOCK_COPIES: usize = 2;
/// Behind these there are zeros.
pub(crate) const SUPERBLOCK_USED_BYTES: usize = CHECKED_BYTES + 8;
const MAGIC: [u8; 8] = *b"OLDRIVE1";
/// Version 1 kept no index on the drive; there is no way from it to this one.
const VERSION: u16 = 2;
const CHECKED_BYTES: usize = 116;
const STATE_ACTIVE: u32 = 2;

/// What a drive begins to use at run time, and a program must know to open it.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
#[repr(u64)]
pub(crate) enum Feature {
    /// Records may share shards. A program that does not count references would free a shard that is still in use.
    SharedShards = 1,
    /// The drive has a handoff state. A program that ignores it would serve keys that have moved.
    Handoff = 2,
}

/// A set of features.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub(crate) struct Features(u64);

impl Features {
    const KNOWN: Features = Features(0).with(Feature::SharedShards).with(Feature::Handoff);

    pub const fn with(self, feature: Feature) -> Features {
        Features(self.0 | feature as u64)
    }
    pub fn has(self, feature: Feature) -> bool {
        self.with(feature) == self
    }
}

/// The fields of a superblock that mean something to this version.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) struct Superblock {
    pub sequence: u64,
    pub identity: Identity,
    pub salt: u64,
    pub geometry: Geometry,
    pub features: Features,
}

/// Why 4 KiB are no superblock.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) enum SuperblockError {
    /// Magic, length or checksum do not fit.
    Invalid,
    /// Written by a program of another version; what it asks for.
    OtherVersion(String),
}

impl Superblock {
    /// The page as it is written.
    pub fn encode(&self) -> [u8; SUPERBLOCK_BYTES] {
        let mut page = [0; SUPERBLOCK_BYTES];
        let mut fields = FieldWriter::new(&mut page);
        fields.put(&MAGIC).u16(VERSION).u16(VERSION).u64(self.sequence);
        fields
            .put(&self.identity.cluster)
            .put(&self.identity.drive)
            .u32(self.identity.set)
            .u32(self.identity.slot)
            .u64(self.salt);
        fields
            .u32(self.geometry.segment_bytes)
            .u32(self.geometry.segments)
            .u32(self.geometry.granule_bytes);
        let must_know = self.features.0;
        fields.u64(self.geometry.container_bytes).u32(STATE_ACTIVE).u64(must_know).u64(0);
        fields.u32(self.identity.generation).u32(self.identity.set_epoch);
        debug_assert_eq!(fields.position(), CHECKED_BYTES);
        let crc = crc64(&page[..CHECKED_BYTES]);
        page[CHECKED_BYTES..CHECKED_BYTES + 8].copy_from_slice(&crc.to_le_bytes());
        page
    }

    /// Reads a page written by [`Superblock::encode`] of this version.
    pub fn decode(page: &[u8]) -> Result<Superblock, SuperblockError> {
        Superblock::read(page).unwrap_or(Err(SuperblockError::Invalid))
    }

    /// Whether a page begins as a superblock does, damaged or not.
    pub fn has_magic(page: &[u8]) -> bool {
        page.starts_with(&MAGIC)
    }

    fn read(page: &[u8]) -> Option<Result<Superblock, SuperblockError>> {
        let checked = page.get(..CHECKED_BYTES)?;
        let mut fields = FieldReader::new(page);
        if fields.array::<8>()? != MAGIC || crc64(checked) != u64::from_le_bytes(*page[CHECKED_BYTES..].first_chunk()?) {
            return None;
        }
        let (version, oldest_reader) = (fields.u16()?, fields.u16()?);
        if oldest_reader > VERSION {
            let text = format!(
                "superblock version {version} requires a release that supports version {oldest_reader}, this one supports {VERSION}"
            );
            return Some(Err(SuperblockError::OtherVersion(text)));
        }
        if version < VERSION {
            let text = format!("superblock version {version} is older than {VERSION}, the only version that this release supports");
            return Some(Err(SuperblockError::OtherVersion(text)));
        }
        let sequence = fields.u64()?;
        let (cluster, drive, set, slot) = (fields.array()?, fields.array()?, fields.u32()?, fields.u32()?);
        let salt = fields.u64()?;
        let (segment_bytes, segments, granule_bytes) = (fields.u32()?, fields.u32()?, fields.u32()?);
        let container_bytes = fields.u64()?;
        let (_state, must_know, _may_ignore) = (fields.u32()?, fields.u64()?, fields.u64()?);
        let unknown = must_know & !Features::KNOWN.0;
        if unknown != 0 {
            return Some(Err(SuperblockError::OtherVersion(format!(
                "features {unknown:#x} are not supported by this release"
            ))));
        }
        let (generation, set_epoch) = (fields.u32()?, fields.u32()?);
        let geometry = Geometry {
            segment_bytes,
            segments,
            granule_bytes,
            container_bytes,
        };
        if !geometry.is_sound() {
            return None;
        }
        let identity = Identity {
            cluster,
            drive,
            set,
            slot,
            generation,
            set_epoch,
        };
        Some(Ok(Superblock {
            sequence,
            identity,
            salt,
            geometry,
            features: Features(must_know),
        }))
    }
}
