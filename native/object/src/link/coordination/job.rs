//! The work that a node does for another one, and its outcome.
//!
//! ```text
//! job      bucket text, link u64, key bytes, task
//! task     1 upload   head, choice u8, deadline u64      2 upload part  head, upload id text, number u16
//!          3 delete   head, marks u8, deadline u64       4 refresh
//!          5 fetch    stub 16, number u16                6 flush        term u64, round u64
//!          7 report   with reads u8                      8 complete     stub 16
//!          9 room     bytes u64, drives are full u8  10 read back    origin 16, number u16
//!         11 checksum head, first u64, end u64       12 upload part  as 2, for outcome 9
//!         13 upload range  as 12, first u64, length u64     14 revalidate  stub 16
//!         15 admit    hash of the key and part u64, bytes u64
//! outcome  1 done                                        2 failed       cause u8, in doubt u8, text
//!          3 deleted  head                               4 sent         etag text
//!          5 fetched  write id 16, metadata bytes        6 flushing     round u64, done u8
//!          7 report   counters list u64, fill u32, reads list u64
//!          8 checksum CRC-64/NVME u64                     9 sent part    etag text, MD5 text
//! ```
//!
//! Only nodes of 0.6.0 send task 2, after task 12 has got no outcome.

use crate::link::record::failure::Failure;
use bytes::Bytes;
use openlake_drive::{Ballot, Head, WriteId};
use openlake_peer::{wire_enum, wire_struct};

#[derive(Clone, Debug)]
pub(crate) struct Job {
    pub bucket: String,
    pub link: u64,
    pub key: Bytes,
    pub task: Task,
}

/// Which version of a key an upload may send.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Choice {
    /// The current object, or else the listed one.
    Newest,
    Listed,
    /// The listed one, only while it is current: an earlier attempt may have sent a later one.
    Unchanged,
}

#[derive(Clone, Debug)]
pub(crate) enum Task {
    Upload {
        listed: Head,
        choice: Choice,
        not_after_ms: u64,
    },
    UploadPart {
        listed: Head,
        upload: String,
        number: u16,
    },
    /// `marks`: whether the tombstone becomes clean.
    Delete {
        listed: Head,
        marks: bool,
        not_after_ms: u64,
    },
    /// Brings the key's record in line with the remote.
    Refresh,
    /// A part of a stub, or with number 0 all of it.
    Fetch {
        stub: Ballot,
        number: u16,
    },
    /// Waits a while for a round of the leader; round 0 asks for the next one.
    Flush {
        term: u64,
        round: u64,
    },
    Report {
        with_reads: bool,
    },
    /// Checks the fetched parts of a stub, and replaces it by them, if it has all.
    Complete {
        stub: Ballot,
    },
    /// Evicts for a write that was refused.
    MakeRoom {
        bytes: u64,
        are_drives_full: bool,
    },
    /// Derives the CRC of a range of the remote's object from its checksum. `Done`: none is known.
    Checksum {
        head: Head,
        first: u64,
        end: u64,
    },
    /// `UploadPart`, for the outcome `SentPart`.
    UploadHashedPart {
        listed: Head,
        upload: String,
        number: u16,
    },
    /// The same for a remote that takes fewer parts.
    UploadRange {
        listed: Head,
        upload: String,
        number: u16,
        first: u64,
        length: u64,
    },
    /// Compares a part of a clean object with the remote's.
    ReadBack {
        origin: Ballot,
        number: u16,
    },
    /// Precedes a read of a stub's fetched parts. `Superseded`: the key has another record now.
    Revalidate {
        stub: Ballot,
    },
    /// Decides whether a bucket that keeps its objects stores a miss. `Rejected`: it is full.
    Admit {
        miss: u64,
        bytes: u64,
    },
}

impl Task {
    /// The part that it is about, or 0.
    pub fn number(&self) -> u16 {
        match self {
            Task::Fetch { number, .. }
            | Task::UploadPart { number, .. }
            | Task::UploadHashedPart { number, .. }
            | Task::UploadRange { number, .. }
            | Task::ReadBack { number, .. } => *number,
            _ => 0,
        }
    }
}

#[derive(Clone, Debug)]
pub(crate) enum Outcome {
    Done,
    Failed {
        failure: Failure,
    },
    /// The object was deleted before it could be read.
    Deleted {
        tombstone: Head,
    },
    Sent {
        etag: String,
    },
    SentPart {
        etag: String,
        /// In hex.
        md5: String,
    },
    Checksum {
        crc: u64,
    },
    /// `metadata`: that of the part's upload.
    Fetched {
        write_id: WriteId,
        metadata: Bytes,
    },
    Flushing {
        round: u64,
        is_done: bool,
    },
    /// `fill`: the use of the node's fullest drive, in thousandths.
    Report {
        counters: Vec<u64>,
        fill: u32,
        reads: Vec<u64>,
    },
}

wire_struct!(Job { bucket, link, key, task });
wire_enum!(Choice { 1 => Newest {}, 2 => Listed {}, 3 => Unchanged {} });
wire_enum!(Task {
    1 => Upload { listed, choice, not_after_ms }, 2 => UploadPart { listed, upload, number }, 3 => Delete { listed, marks, not_after_ms },
    4 => Refresh {}, 5 => Fetch { stub, number }, 6 => Flush { term, round }, 7 => Report { with_reads },
    8 => Complete { stub }, 9 => MakeRoom { bytes, are_drives_full }, 10 => ReadBack { origin, number },
    11 => Checksum { head, first, end }, 12 => UploadHashedPart { listed, upload, number },
    13 => UploadRange { listed, upload, number, first, length }, 14 => Revalidate { stub }, 15 => Admit { miss, bytes },
});
wire_enum!(Outcome {
    1 => Done {}, 2 => Failed { failure }, 3 => Deleted { tombstone }, 4 => Sent { etag }, 5 => Fetched { write_id, metadata },
    6 => Flushing { round, is_done }, 7 => Report { counters, fill, reads }, 8 => Checksum { crc }, 9 => SentPart { etag, md5 },
});
