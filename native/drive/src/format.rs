//! The formats of a drive, drawn above their codecs. Reading never panics, whatever the bytes.

pub mod batch;
pub mod extent;
pub mod fields;
pub mod freed_page;
pub mod geometry;
pub mod identity;
pub mod log_end;
pub mod log_record;
pub mod manifest;
pub mod mark_record;
pub mod place;
pub mod record;
pub mod root;
pub mod segment_open;
pub mod state;
pub mod state_record;
pub mod superblock;

pub(crate) use batch::{BATCH_HEADER_BYTES, BATCH_LIMIT_BYTES, BatchHeader, BatchKind, DriveSeed, PAGE_BYTES, round_to_page};
pub(crate) use extent::{Extent, pieces};
pub(crate) use fields::{FieldReader, FieldWriter};
pub(crate) use freed_page::FreedPage;
pub(crate) use geometry::Geometry;
pub use identity::Identity;
pub(crate) use log_end::LogEnd;
pub(crate) use log_record::LogRecord;
pub(crate) use manifest::{LogSegmentImage, Manifest, ManifestRun};
pub(crate) use mark_record::{MarkKind, MarkParts, StoredMark, mark_bytes};
pub(crate) use place::Place;
pub(crate) use record::{RecordParts, RecordType, StoredRecord, block_count, peek_record};
pub(crate) use root::{MANIFEST_EXTENTS_LIMIT, ManifestPlace, ROOT_BYTES, ROOT_SLOTS, Root};
pub(crate) use segment_open::{Predecessor, SEGMENT_OPEN_BYTES, SEGMENT_OPEN_TYPE, SegmentOpen};
pub(crate) use state::AcceptorState;
pub(crate) use state_record::{STATE_RECORD_BYTES, STATE_RECORD_TYPE, decode_state_record, encode_state_record};
pub(crate) use superblock::{Feature, Features, SUPERBLOCK_BYTES, SUPERBLOCK_COPIES, SUPERBLOCK_USED_BYTES, Superblock, SuperblockError};

#[cfg(test)]
mod tests;
