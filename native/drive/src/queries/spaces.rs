//! Further requests of healing: the spaces that hold keys, and pages that require a barrier (protocol.md, "Backfilling").

use crate::index::{MergeCursor, RunError, decode_key, encode_key};
use crate::protocol::{Answer, Ballot, Key, LOCAL_BUCKET, Space};
use crate::queries::Queries;
use crate::queries::page::Omits;
use bytes::Bytes;

/// A step of the search for the next space.
const READ_BYTES: usize = 4 << 10;

impl Queries {
    /// The first space behind `after` that may hold keys.
    pub async fn next_space(&self, after: Option<(u64, Space)>) -> Answer {
        let start = match after {
            None => Some((0, Space::Object)),
            Some((bucket, Space::Object)) => Some((bucket, Space::Upload)),
            Some((bucket, Space::Upload)) => Some((bucket, Space::Part)),
            Some((bucket, Space::Part)) => Some((bucket, Space::Version)),
            Some((bucket, Space::Version)) => bucket.checked_add(1).map(|bucket| (bucket, Space::Object)),
        };
        let Some((bucket, space)) = start else { return Answer::Space(None) };
        let start = Key::new(bucket, space, Bytes::new());
        loop {
            let generation = self.index.borrow().generation();
            let stored = match self.next_stored(&start).await {
                Ok(stored) => stored,
                Err(error) => return self.index.fail(&error),
            };
            let index = self.index.borrow();
            if index.generation() != generation {
                continue;
            }
            let unrecoverable = self.acceptor.gaps.unrecoverable.first_space(&start);
            let found = stored.into_iter().chain(index.first_space(&start)).chain(unrecoverable).min();
            return Answer::Space(found.filter(|(bucket, _)| *bucket < LOCAL_BUCKET));
        }
    }
    async fn next_stored(&self, start: &Key) -> Result<Option<(u64, Space)>, RunError> {
        let runs = self.index.borrow().runs();
        let mut cursor = MergeCursor::seek(&runs, &self.io, &encode_key(start), READ_BYTES).await?;
        while let Some(key) = cursor.key().and_then(decode_key) {
            if !cursor.value().is_empty() {
                return Ok(Some((key.bucket, key.space)));
            }
            cursor.advance(&self.io).await?;
        }
        Ok(None)
    }
    /// A page of one space, returned only behind a barrier.
    pub async fn heal_scan(&self, space: (u64, Space), from: Bytes, limit: u32, barrier: Ballot, omits: Omits<'_>) -> Answer {
        let min_ballot = self.acceptor.state().drive_min_ballot;
        if min_ballot < barrier {
            return Answer::Failed(format!(
                "a healing read requires barrier {barrier}, but the drive's minimum ballot is {min_ballot}"
            ));
        }
        self.scan(space, Bytes::new(), from, limit, omits).await
    }
}
