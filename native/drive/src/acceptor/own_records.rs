//! A drive's internal state, stored as metadata of records in bucket 2^64 - 2, which no client has: log, checkpoints and cleaner treat them
//! like any other. Numbers are big-endian.
//!
//! ```text
//! key           metadata
//! discards      written at a clean shutdown: that boot 4, then a bit for each segment, lowest first, set if it has space to discard
//! handoff       the handoff state of its set; empty if the set has none, or the single byte 0 if it is unknown
//! healed        how far a backfilling drive has come: its ballot F 16, then the first key that is still missing: bucket 8, space 1, name
//! heirs         who took over the slots of its set: round 16, then for each slot 1, generation 4, drive 16, filled 1
//! irreparable   unrecoverable keys: for each the ballot up to which it is unknown 16, bucket 8, space 1, name length 2, name
//! irreparable/N further pages of the same, numbered from 1 without gaps
//! scrub         when the scrub is due, in ms since 1970, 8; while it runs, the key at which it continues: bucket 8, space 1, name
//! sync          when the last comparison ended, in ms since 1970, 8; then for each other drive: slot 1, log 8, offset 8
//! watermarks    number of issued ones 1, each: slot 1, count 8, nonce 4, disputed count 8; then the witnessed ones, each: slot 1,
//!               count 8, nonce 4, generation 4, drive 16
//! ```

use crate::acceptor::Acceptor;
use crate::acceptor::accept::METADATA_LIMIT_BYTES;
use crate::acceptor::fill::Filling;
use crate::format::STATE_RECORD_BYTES;
use crate::mutation::{Mutation, is_on};
use crate::protocol::{Answer, Ballot, Coding, Key, Kind, LOCAL_BUCKET, Record, Shard, Space, WriteId};
use crate::repair::gaps::{decode_cursor, encode_cursor};
use crate::repair::unrecoverable::{Page, add_to_pages, decode_unrecoverable, encode_unrecoverable};
use crate::space::Claim;
use bytes::Bytes;
use std::collections::BTreeSet;
use std::rc::Rc;

impl Acceptor {
    /// For ballots up to this, a record of the key that the drive lacks is unknown rather than absent.
    pub fn backfilling_of(&self, key: &Key) -> Option<Ballot> {
        self.backfilling_of_name(key.bucket, key.space, &key.name)
    }
    /// The same by the key's parts.
    pub fn backfilling_of_name(&self, bucket: u64, space: Space, name: &[u8]) -> Option<Ballot> {
        self.gaps.unknown_of(bucket, space, name, self.state.get().backfilling)
    }
    /// Whether some key of a space up to `to` (`None`: its end) is backfilling, given that all preceding keys are requested too.
    pub fn is_backfilling_in(&self, bucket: u64, space: Space, to: Option<&Bytes>) -> bool {
        self.state.get().backfilling.is_some() && !self.gaps.is_filled_up_to(bucket, space, to) && !is_on(Mutation::BlankCounts)
    }
    /// Keeps `bytes` under a key of the drive's own, durably, in place of what was there.
    pub async fn keep_local(self: &Rc<Acceptor>, key: Key, bytes: Bytes) -> Result<(), Answer> {
        self.index.load(&key).await?;
        let before = self.index.borrow().get(&key).map_or(0, |row| row.min_ballot().clock);
        let ballot = Ballot {
            clock: before + 1,
            node: 0,
            boot: 0,
        };
        let filling = Filling {
            drive_min_ballot: Ballot::MAX,
            replaces: false,
        };
        match self.fill(key, local_record(ballot, bytes), filling).await {
            Answer::Ack => Ok(()),
            other => Err(other),
        }
    }
    /// Finds how far a run before this one had come.
    pub async fn restore_progress(&self) {
        let Some(backfilling) = self.state.get().backfilling else {
            return;
        };
        let key = cursor_key();
        if self.index.load(&key).await.is_err() {
            return;
        }
        let index = self.index.borrow();
        let metadata = index
            .get(&key)
            .and_then(|row| row.newest())
            .map(|entry| entry.head.metadata.clone());
        let found = metadata.and_then(|metadata| decode_cursor(&metadata));
        self.gaps.set_healed(found.filter(|(of, _)| *of == backfilling));
    }
    /// All keys below `cursor` are filled: durable first, then reported.
    pub async fn note_healed(self: &Rc<Acceptor>, cursor: Key) -> Result<(), Answer> {
        let Some(backfilling) = self.state.get().backfilling else {
            return Ok(());
        };
        self.keep_local(cursor_key(), encode_cursor(backfilling, &cursor)).await?;
        if self.state.get().backfilling == Some(backfilling) {
            self.gaps.set_healed(Some((backfilling, cursor.to_own())));
        }
        Ok(())
    }
    /// Every key is filled: what the drive lacks is absent.
    pub async fn end_healing(self: &Rc<Acceptor>) -> Result<(), Answer> {
        self.capacity.await_log_room(STATE_RECORD_BYTES, Claim::Mark).await?;
        let mut acceptor = self.state.get();
        // Reported before it is durable: after a crash the drive only claims less than it knows.
        acceptor.backfilling = None;
        self.state.set(acceptor);
        self.append_bound(acceptor.bound_clock)
            .map_err(|_| Answer::Failed("the log cannot be written".to_owned()))?;
        self.log.wake();
        self.gaps.set_healed(None);
        self.log.all_durable().await
    }
    /// Notes keys that are unrecoverable, durably, in the first `most_pages` pages. False: there was no room for some of them.
    pub async fn note_unrecoverable(self: &Rc<Acceptor>, found: Vec<(Key, Ballot)>, most_pages: usize) -> Result<bool, Answer> {
        let _turn = self.unrecoverable_lock.lock().await;
        let mut pages = self.gaps.unrecoverable.pages();
        let mut all_fit = true;
        for entry in found {
            all_fit &= add_to_pages(&mut pages, entry, (most_pages, METADATA_LIMIT_BYTES));
        }
        self.keep_unrecoverable(pages).await.map(|()| all_fit)
    }
    /// Removes keys from the unrecoverable ones, durably.
    pub async fn forget_unrecoverable(self: &Rc<Acceptor>, forgotten: &[Key]) -> Result<(), Answer> {
        let _turn = self.unrecoverable_lock.lock().await;
        let (mut pages, forgotten) = (self.gaps.unrecoverable.pages(), BTreeSet::from_iter(forgotten));
        for page in &mut pages {
            page.retain(|(key, _)| !forgotten.contains(key));
        }
        self.keep_unrecoverable(pages).await
    }
    /// No key ever changes its page, so a crash between two pages loses none.
    async fn keep_unrecoverable(self: &Rc<Acceptor>, pages: Vec<Page>) -> Result<(), Answer> {
        let before = self.gaps.unrecoverable.pages();
        for (number, page) in pages.into_iter().enumerate() {
            if before.get(number) != Some(&page) {
                self.keep_local(unrecoverable_key(number), encode_unrecoverable(&page)).await?;
                self.gaps.unrecoverable.set_page(number, page);
            }
        }
        Ok(())
    }
    /// Loads what an earlier run recorded. An error explains why that is unknown: what the drive lacks must not count as absent then.
    pub async fn restore_unrecoverable(self: &Rc<Acceptor>) -> Result<(), String> {
        for number in 0.. {
            let key = unrecoverable_key(number);
            self.index.load_or_explain(&key).await?;
            let index = self.index.borrow();
            let Some(entry) = index.get(&key).and_then(|row| row.newest()) else {
                break;
            };
            let page = decode_unrecoverable(&entry.head.metadata).ok_or("the record of unrecoverable keys is malformed")?;
            self.gaps.unrecoverable.set_page(number, page);
        }
        Ok(())
    }
}

fn own_key(name: &'static [u8]) -> Key {
    Key::new(LOCAL_BUCKET, Space::Object, Bytes::from_static(name))
}

fn cursor_key() -> Key {
    own_key(b"healed")
}

fn unrecoverable_key(page: usize) -> Key {
    match page {
        0 => own_key(b"irreparable"),
        _ => Key::new(LOCAL_BUCKET, Space::Object, Bytes::from(format!("irreparable/{page}"))),
    }
}

pub(super) fn local_record(ballot: Ballot, metadata: Bytes) -> Record {
    Record {
        ballot,
        write_id: WriteId(ballot.to_bytes()),
        origin: ballot,
        base: None,
        kind: Kind::Data,
        unconditional: true,
        size: 0,
        etag: [0; 16],
        etag_parts: 0,
        metadata,
        coding: Coding::default(),
        slot: 0,
        payload_size: 0,
        shard: Shard::None,
    }
}
