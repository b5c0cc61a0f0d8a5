//! `Stage`: bytes of a shard before its record; the answer reports the key's minimum ballot (protocol.md, "Staging").

use crate::acceptor::Acceptor;
use crate::protocol::{Answer, RESERVED_BUCKET, Space, StagePart};

impl Acceptor {
    /// Writes part of a shard to space of its own; answers when the device has it (not yet durably).
    pub async fn stage(&self, part: StagePart) -> Answer {
        let key = part.key.clone();
        if let Some(text) = self.health.failure() {
            return Answer::Failed(text);
        }
        if let Err(answer) = self.index.load(&key).await {
            return answer;
        }
        let min_ballot = self.min_ballot(&key);
        if let Some(text) = self.stager.why_unfit(&part) {
            return Answer::Failed(text);
        }
        if part.chunk.is_empty() {
            return Answer::Staged { min_ballot };
        }
        let may_use_reserve = key.space == Space::Upload || key.bucket == RESERVED_BUCKET || self.backfilling_of(&key).is_some();
        if let Err(answer) = self.stager.stage(part, may_use_reserve).await {
            return answer;
        }
        match self.index.load(&key).await {
            Ok(()) => Answer::Staged {
                min_ballot: self.min_ballot(&key),
            },
            Err(answer) => answer,
        }
    }
}
