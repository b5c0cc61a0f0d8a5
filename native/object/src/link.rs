//! Linked buckets (linked-buckets.md).

/// What a link stores and reports: its settings, state and health, and the tokens of operations.
pub(crate) mod record {
    pub mod difference;
    pub mod failure;
    pub mod health;
    pub mod link_status;
    pub mod settings;
    pub mod state;
    pub mod step;
    pub mod stored;
    pub mod tally;
    pub mod wire;
}

/// What a core knows of a link, its lease and jobs, and the changes of its records.
pub(crate) mod coordination {
    pub mod context;
    pub mod faults;
    pub mod findings;
    pub mod job;
    pub mod lease;
    pub mod node;
    pub mod records;
    pub mod strikes;
}

/// Compares a record with the remote, and decides what follows.
mod decision {
    pub mod compare;
    pub mod facts;
    pub mod hold_text;
    pub mod table;
}

/// Asks the remote about an object, and checks its bytes.
mod inspection {
    pub mod checksum;
    pub mod examine;
    pub mod part_sizes;
    pub mod read_back;
}

/// Clients' reads and warm-ups.
mod fetch {
    pub mod download;
    pub mod fetched_parts;
    pub mod range_checksum;
    pub mod read;
    pub mod warm;
}

/// Follows the remote's listing.
mod import {
    pub mod importer;
    pub mod pairs;
    pub mod position;
    pub mod refresh;
}

/// Compares both sides, and repairs the remote.
mod verification {
    pub mod audit;
    mod compare_key;
    pub mod verify;
}

/// Makes room.
mod eviction {
    pub mod evict;
    pub mod kept_misses;
    pub mod room;
}

/// Rounds: which pending keys are sent, in which order, and by whom.
mod upload {
    pub mod failed;
    pub mod flush;
    pub mod holds;
    mod multipart;
    pub mod plan;
    pub mod receipt;
    pub mod round;
    pub mod send;
    pub mod stuck;
    pub mod transfer;
}

/// The entry points: requests, operations, jobs and the leader.
pub(crate) mod service {
    pub mod admission;
    pub mod change;
    pub mod leader;
    pub mod linked_store;
    pub mod links;
    pub mod operations;
    pub mod report;
    mod rounds;
    pub mod unlink;
    pub mod worker;
}
