//! A bucket in the mode `ReadOnly`. Its remote changes only between events, so every answer that is not a 503 must be the remote's.

use super::client::{LinkClient, is_refused};
use super::{Linked, SIZES, is_excused, keys};
use crate::archive::patiently;
use crate::random::Random;
use crate::remote::Operation;
use crate::workload::{AtWork, Shift};
use openlake_object::{LinkOperation, Mode, Range, StoreError};
use std::collections::BTreeMap;
use std::fmt::Debug;
use std::rc::Rc;
use std::time::Duration;

pub(super) const NAME: &str = "read-only";
pub(super) const CLIENTS: usize = 2;
/// The largest object fits only alone, so the leader evicts.
const QUOTA_BYTES: u64 = 340_000;

fn expect<T: PartialEq + Debug>(what: &str, found: T, expected: T) -> Result<(), StoreError> {
    match found == expected {
        true => Ok(()),
        false => Err(StoreError::Invalid(format!("{what} is {found:?}, expected {expected:?}"))),
    }
}

fn expect_refusal<T>(written: Result<T, StoreError>) -> Result<(), StoreError> {
    match written {
        Err(StoreError::Body(error)) if error.code == "AccessDenied" => Ok(()),
        Err(error) => Err(error),
        Ok(_) => Err(StoreError::Invalid("a write was accepted".to_owned())),
    }
}

impl Linked {
    pub(super) async fn link_read_only(self, client: LinkClient) -> Result<(), String> {
        self.vary_remote();
        let created = patiently(&client.serving, async || self.create(&client, Mode::ReadOnly, QUOTA_BYTES).await).await;
        created.map_err(|error| format!("linking the read-only bucket: {error:?}"))
    }

    /// Writes half of the keys, and deletes a quarter.
    pub(super) fn vary_remote(&self) {
        for key in keys().map(|key| format!("{NAME}/{key}")) {
            let value = self.ledger.borrow_mut().new_value();
            match (value % 4, SIZES[value as usize % SIZES.len()]) {
                (0, _) => self.remote.delete(&key),
                (1, _) => {}
                // Empty objects have one ETag, so an import cannot tell them apart.
                (_, 0) => self.remote.write(&key, 0, 0),
                (_, size) => self.remote.write(&key, value, size),
            }
        }
    }

    pub(super) fn empty_remote(&self) {
        keys().for_each(|key| self.remote.delete(&format!("{NAME}/{key}")));
    }

    /// Works until the shift is over or the client's node dies.
    pub(super) async fn read(self, client: LinkClient, shift: Rc<Shift>, mut random: Random) {
        let (at_work, runtime, keys) = (AtWork::begin(shift), &client.serving.runtime, Vec::from_iter(keys()));
        while !at_work.is_over() {
            let (key, request) = (&keys[random.below(keys.len() as u64) as usize], random.below(12));
            let done = match request {
                0..5 => self.compare_key(&client, key, (request == 0).then_some(Range::Last(50))).await,
                5..7 => self.compare_listing(&client).await,
                7 => expect_refusal(client.put(key, 0, 100).await),
                8 => expect_refusal(client.put_in_parts(key, 0, 100).await),
                9 => expect_refusal(client.delete(key).await),
                10 => client.links.step(NAME, LinkOperation::Evict, "", None).await.map(drop),
                _ => client.import_or_flush(LinkOperation::Sync, key).await,
            };
            let text = format!("request {request} for the read-only key {key}: {done:?}");
            self.history.event(runtime.now(), &text);
            match done {
                Ok(()) => self.history.count("read-only requests checked"),
                Err(error) if is_excused(&error) => {}
                Err(_) => self.history.problem(runtime.now(), text),
            }
            client.sleep(Duration::from_millis(random.between(1, 300))).await;
        }
    }

    /// Once nothing is broken: the bucket equals its remote, and does so again after a change there and an import.
    pub(super) async fn follow_remote(&self, client: &LinkClient, change: fn(&Linked)) -> Result<(), String> {
        let compare = async || {
            self.compare_listing(client).await?;
            for key in keys() {
                self.compare_key(client, &key, None).await?;
            }
            Ok(())
        };
        let failed = |error: StoreError| format!("the read-only bucket: {error:?}");
        patiently(&client.serving, compare).await.map_err(failed)?;
        change(self);
        match client.operate(LinkOperation::Sync).await {
            Err(error) if is_refused(&error) => client.operate(LinkOperation::ForcedSync).await,
            imported => imported,
        }
        .map_err(failed)?;
        patiently(&client.serving, compare).await.map_err(failed)?;
        let is_read = |operation| matches!(operation, Operation::Head | Operation::Get | Operation::List);
        let writes = self
            .remote
            .requests(|request| request.key.starts_with(NAME) && !is_read(request.operation));
        expect("the number of writes to its remote", writes.len(), 0).map_err(failed)
    }

    async fn compare_key(&self, client: &LinkClient, key: &str, range: Option<Range>) -> Result<(), StoreError> {
        let theirs = self.remote.value(&format!("{NAME}/{key}"));
        // An empty object has no range.
        expect(key, client.get(key, range.filter(|_| theirs != Some(0))).await?, theirs)
    }

    async fn compare_listing(&self, client: &LinkClient) -> Result<(), StoreError> {
        let objects = self.remote.objects();
        let with_size = |key| Some((objects.get(&format!("{NAME}/{key}"))?.bytes.len() as u64, key));
        let theirs: BTreeMap<String, u64> = keys().filter_map(with_size).map(|(size, key)| (key, size)).collect();
        expect("the listing", client.list().await?, theirs)
    }
}
