//! Why slots did not answer, or may lack what they were asked for.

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

/// Whether the answering drive is being backfilled.
pub(super) fn is_backfilling(answer: &Answer) -> bool {
    match answer {
        Answer::State { state, .. } | Answer::Promise(state) => state.backfilling.is_some(),
        Answer::Refuse { backfilling, .. } => backfilling.is_some(),
        Answer::Page { backfilling, .. } => *backfilling,
        _ => false,
    }
}
