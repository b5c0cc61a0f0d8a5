//! Why slots did not answer, for the text of an error.

use openlake_drive::Answer;
use openlake_peer::CallError;
use std::fmt;
use std::time::Duration;

/// Why a slot gave no answer.
pub(super) enum Silence {
    Answer(Answer),
    Other(String),
}

impl fmt::Display for Silence {
    fn fmt(&self, out: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Silence::Answer(answer) => answer.fmt(out),
            Silence::Other(text) => out.write_str(text),
        }
    }
}

/// Describes the error of a call whose timeout was `limit`.
pub(super) fn describe(error: &CallError, limit: Duration) -> String {
    match error {
        CallError::Unreachable(text) => text.clone(),
        CallError::Timeout => format!("no answer within {} ms", limit.as_millis()),
        CallError::Lost => "the connection was lost".to_owned(),
    }
}
