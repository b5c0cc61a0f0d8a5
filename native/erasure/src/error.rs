//! Errors caused by invalid arguments. Each message states the expected and the actual value.

use std::fmt;

use crate::matrix::MAX_SHARDS;

/// Why a code is impossible, or shards can't be encoded or rebuilt. Nothing was written then.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum ErasureError {
    /// A code without data shards, or with more than [`MAX_SHARDS`](crate::MAX_SHARDS) shards.
    UnsupportedCode {
        /// Data shards.
        data: u8,
        /// Parity shards.
        parity: u8,
    },
    /// Another number of shards than the code has.
    WrongShardCount {
        /// The list: "data", "parity", "present" or "output".
        list: &'static str,
        /// How many shards it must have.
        expected: usize,
        /// How many were given.
        actual: usize,
    },
    /// An index that the code does not have.
    UnknownShard {
        /// The index given.
        index: u8,
        /// Indexes must be below this.
        shards: u8,
    },
    /// A shard that was given twice for a rebuild.
    RepeatedShard {
        /// The index given twice.
        index: u8,
    },
    /// An input that is longer than the output.
    InputTooLong {
        /// Its position in the list of inputs.
        position: usize,
        /// Its length in bytes.
        length_bytes: usize,
        /// The output's length in bytes.
        output_bytes: usize,
    },
    /// Outputs of different lengths.
    UnequalOutputs {
        /// Length of the first in bytes.
        first_bytes: usize,
        /// Length of another in bytes.
        other_bytes: usize,
    },
}

impl fmt::Display for ErasureError {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::UnsupportedCode { data, parity } => {
                write!(
                    formatter,
                    "cannot make an erasure code of {data} data and {parity} parity shards: \
                     it needs at least 1 data shard and at most {MAX_SHARDS} shards in all"
                )
            }
            Self::WrongShardCount { list, expected, actual } => {
                write!(formatter, "cannot code {actual} {list} shards: this code takes {expected}")
            }
            Self::UnknownShard { index, shards } => {
                write!(
                    formatter,
                    "cannot use shard {index}: this code has shards 0 to {}",
                    shards.saturating_sub(1)
                )
            }
            Self::RepeatedShard { index } => write!(formatter, "cannot rebuild from shard {index} given twice"),
            Self::InputTooLong {
                position,
                length_bytes,
                output_bytes,
            } => {
                write!(
                    formatter,
                    "cannot code input {position} of {length_bytes} bytes into outputs of {output_bytes} bytes"
                )
            }
            Self::UnequalOutputs { first_bytes, other_bytes } => {
                write!(
                    formatter,
                    "cannot code into outputs of different lengths: {first_bytes} and {other_bytes} bytes"
                )
            }
        }
    }
}

impl std::error::Error for ErasureError {}
