//! Reading one key: what the drive knows of it, and blocks of a version.

use crate::format::{PAGE_BYTES, Place};
use crate::protocol::{
    Answer, Key, KeyState, Kind, MAX_INLINE_SHARDS, SMALL_PAYLOAD_BYTES, ShardBytes, ShardName, Verifier, Want, WriteId,
};
use crate::queries::Queries;
use crate::queries::slice::settle_guess;
use crate::versions::Entry;
use futures_util::future::join_all;
use std::rc::Rc;

const SMALL_STATE_BYTES: usize = 8 << 10;

/// Whether a read that wants blocks gets those of this version.
fn comes_with_head(entry: &Entry) -> bool {
    let head = &entry.head;
    head.kind == Kind::Data && !head.coding.is_large_manifest(head.payload_size)
}

impl Queries {
    /// What the drive knows of a key, with blocks of the newest version if wanted. `None`: memory does not hold all of it, or something
    /// in it is damaged.
    pub fn read_in_memory(&self, key: &Key, want: Want) -> Option<Answer> {
        let (state, newest) = match self.look_up(key) {
            Some(found) => found,
            None if self.index.borrow().is_resident(key) => (self.nothing_of(key), None),
            None => return None,
        };
        let want = newest.as_ref().map_or(want, |entry| settle_guess(want, entry));
        let shard = match (want, newest) {
            (Want::Slice(_), Some(entry)) if comes_with_head(&entry) => return None,
            (Want::Blocks { .. }, Some(entry)) if comes_with_head(&entry) => {
                if entry.extents.is_some() {
                    return None;
                }
                let blocks = self.reader.cached_blocks(&entry)?;
                Some(ShardBytes {
                    write_id: entry.head.write_id,
                    first: 0,
                    blocks,
                })
            }
            _ => None,
        };
        Some(Answer::State { state, shard })
    }
    /// The same from memory and the device, where a block that cannot be read is `None`.
    pub async fn read(&self, key: &Key, want: Want) -> Answer {
        let (state, newest) = match self.look_up(key) {
            Some(found) => found,
            None => {
                if let Err(answer) = self.index.load(key).await {
                    return answer;
                }
                self.look_up(key).unwrap_or_else(|| (self.nothing_of(key), None))
            }
        };
        let want = newest.as_ref().map_or(want, |entry| settle_guess(want, entry));
        let shard = match (want, newest) {
            (Want::Slice(slice), Some(entry)) if comes_with_head(&entry) => return self.read_slice(state, &entry, slice).await,
            (Want::Blocks { first, count }, Some(entry)) if comes_with_head(&entry) => {
                Some(self.reader.read_blocks(&entry, (first, count), Verifier::Drive).await)
            }
            _ => None,
        };
        Answer::State { state, shard }
    }
    /// [`Queries::read`] with blocks, if the key has a small object and its state is short: the states of many keys share a frame.
    pub async fn read_small(&self, key: &Key) -> Option<(KeyState, Option<ShardBytes>)> {
        let (state, newest) = match self.look_up(key) {
            Some(found) => found,
            None => {
                Box::pin(self.index.load(key)).await.ok()?;
                self.look_up(key)?
            }
        };
        let entry = newest.filter(|entry| comes_with_head(entry) && entry.extents.is_none())?;
        let state_bytes: usize = state.records.iter().map(|head| size_of_val(head) + head.metadata.len()).sum();
        if entry.head.payload_size > SMALL_PAYLOAD_BYTES || state_bytes > SMALL_STATE_BYTES {
            return None;
        }
        let write_id = entry.head.write_id;
        let shard = match self.reader.cached_blocks(&entry) {
            Some(blocks) => ShardBytes {
                write_id,
                first: 0,
                blocks,
            },
            None => Box::pin(self.reader.read_blocks(&entry, (0, 1), Verifier::Drive)).await,
        };
        Some((state, Some(shard)))
    }
    /// A key's state according to memory.
    pub(super) fn look_up(&self, key: &Key) -> Option<(KeyState, Option<Rc<Entry>>)> {
        let acceptor = self.acceptor.state();
        let index = self.index.borrow();
        // A row that is only a trace holds no promises: those are kept outside the rows.
        let row = index.get(key).filter(|row| !row.entries().is_empty())?;
        Some((
            row.state(acceptor.drive_min_ballot, self.acceptor.backfilling_of(key), false),
            row.newest().cloned(),
        ))
    }
    /// The state of a key without a row.
    fn nothing_of(&self, key: &Key) -> KeyState {
        KeyState {
            records: Vec::new(),
            committed: None,
            backfilling: self.acceptor.backfilling_of(key),
            min_ballot: self.acceptor.min_ballot_without_row(key),
        }
    }
    /// Blocks of a version named by its write id.
    pub async fn read_by_write_id(&self, key: Key, write_id: WriteId, blocks: (u32, u32), verifier: Verifier) -> Answer {
        match self.held(&key, write_id).await {
            Ok(Some(entry)) => {
                let shard = self.reader.read_blocks(&entry, blocks, verifier).await;
                // A missing block counts as lost for good, but a device that reads nothing at all may return.
                if shard.blocks.iter().any(Option::is_none)
                    && let Err(error) = self.io.read(Place::new(0, 0), PAGE_BYTES).await
                {
                    return Answer::Failed(format!("the device cannot be read: {error}"));
                }
                Answer::Blocks(shard)
            }
            Ok(None) => Answer::Gone,
            Err(answer) => answer,
        }
    }
    /// The inline shards of several versions.
    pub async fn inline_shards(&self, names: Vec<ShardName>) -> Answer {
        if names.len() > MAX_INLINE_SHARDS {
            let count = names.len();
            return Answer::Failed(format!("the request names {count} shards: expected at most {MAX_INLINE_SHARDS}"));
        }
        let reads = names.iter().map(|name| async move {
            let entry = self.held(&name.key, name.write_id).await.ok()??;
            self.reader.inline_block(&entry).await
        });
        Answer::InlineShards(join_all(reads).await)
    }
    /// A durable version named by its write id, also one that was overwritten just now.
    pub(super) async fn held(&self, key: &Key, write_id: WriteId) -> Result<Option<Rc<Entry>>, Answer> {
        self.index.load(key).await?;
        let index = self.index.borrow();
        let held = index.get(key).and_then(|row| row.durable_of_write_id(write_id).cloned());
        drop(index);
        Ok(held.or_else(|| self.volume.retired(key, write_id)))
    }
}
