//! Why healing is stalled. The text appears in the drive's status.

use crate::error::StoreError;
use crate::read::version::ReadError;
use openlake_drive::Answer;
use std::fmt;

#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) enum HealError {
    /// The drive itself did not do what it was asked: the others' shards are not to blame.
    Own(Box<Answer>),
    /// The version was overwritten meanwhile.
    Overwritten,
    /// What has to change first, outside of the drive.
    Waiting(String),
}

impl fmt::Display for HealError {
    fn fmt(&self, out: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            HealError::Own(answer) => write!(out, "the local drive returned: {answer}"),
            HealError::Overwritten => out.write_str("the version was overwritten concurrently"),
            HealError::Waiting(text) => out.write_str(text),
        }
    }
}

impl From<Answer> for HealError {
    fn from(answer: Answer) -> HealError {
        HealError::Own(Box::new(answer))
    }
}

impl From<String> for HealError {
    fn from(text: String) -> HealError {
        HealError::Waiting(text)
    }
}

impl From<StoreError> for HealError {
    fn from(error: StoreError) -> HealError {
        HealError::Waiting(error.to_string())
    }
}

impl From<ReadError> for HealError {
    fn from(error: ReadError) -> HealError {
        match error {
            ReadError::Vanished => HealError::Overwritten,
            ReadError::Failed(error) => error.into(),
        }
    }
}
