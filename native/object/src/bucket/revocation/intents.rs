//! The records of revocations that are not complete. They have no fixed home: each is written under several names, to sets that accept it.
//!
//! Record: key `revoked/ID/KIND SALT` (the id of the signer record as 16 hex digits; `deactivate` or `delete`), no payload, metadata pairs
//! `bucket` and `token` (16 hex digits).

use crate::bucket::copies::place::home_of;
use crate::bucket::preflight::check_set;
use crate::bucket::reserved::{at_home, list_all, list_in_set};
use crate::commit::condition::Condition;
use crate::commit::label::Label;
use crate::error::StoreError;
use crate::metadata::{Metadata, with_pairs};
use crate::set::coordinator::Coordinator;
use crate::write::put::{put_payload, put_tombstone};
use bytes::Bytes;
use futures_util::future::join_all;
use openlake_drive::{Ballot, Head};
use std::collections::HashSet;
use std::rc::Rc;

const PREFIX: &str = "revoked/";
const SETS_AT_ONCE: usize = 4;
/// Finds every set that has a thousandth of the total weight.
const MAX_SALTS: u32 = 1 << 14;

/// A revocation that the identities may not have yet.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Revocation {
    /// The hidden bucket that is the signer's record.
    pub bucket: String,
    /// The key is to be deleted instead of deactivated.
    pub is_deletion: bool,
    /// Random for each call.
    pub token: u64,
    pub(super) id: u64,
    record: String,
    version: Ballot,
}

/// Returns once a set has the intent. `Unavailable`: none has.
pub(super) async fn store(coordinator: &Rc<Coordinator>, bucket: &str, id: u64, is_deletion: bool) -> Result<(), StoreError> {
    let (layout, kind) = (coordinator.slots.layout(), if is_deletion { "delete" } else { "deactivate" });
    let token = format!("{:016x}", coordinator.runtime.random_u64());
    let label = Label {
        metadata: with_pairs(&Bytes::new(), [("bucket", bucket), ("token", token.as_str())]),
        ..Label::default()
    };
    let mut homes = HashSet::new();
    let salted = (0..MAX_SALTS).map(|salt| format!("{PREFIX}{id:016x}/{kind} {salt}"));
    let in_new_set = salted.filter(|name| homes.insert(home_of(&layout, name)));
    let names: Vec<String> = in_new_set.take(layout.sets_with_keys().count()).collect();
    let mut error = StoreError::Unavailable("no set accepts writes".to_owned());
    for some in names.chunks(SETS_AT_ONCE) {
        let results = join_all(some.iter().map(|name| write(coordinator, name, &label))).await;
        if results.iter().any(Result::is_ok) {
            return Ok(());
        }
        let mut errors = results.into_iter().filter_map(Result::err);
        error = errors.find(|error| matches!(error, StoreError::Unknown(_))).unwrap_or(error);
    }
    Err(error)
}

async fn write(coordinator: &Rc<Coordinator>, name: &str, label: &Label) -> Result<(), StoreError> {
    // A version in doubt would fail the listings of a set that can still be read.
    at_home(coordinator, name, check_set).await?;
    let written = at_home(coordinator, name, async |record| {
        put_payload(record, coordinator.new_write_id(), &Bytes::new(), label, &Condition::None).await
    });
    written.await.map(drop)
}

/// The records in all sets that answer, and whether all did.
pub(super) async fn list(coordinator: &Rc<Coordinator>) -> (Vec<Revocation>, bool) {
    if let Ok(rows) = list_all(coordinator, PREFIX).await {
        return (rows.iter().filter_map(parse).collect(), true);
    }
    let layout = coordinator.slots.layout();
    let sets = layout
        .sets_with_keys()
        .map(|position| list_in_set(coordinator, (&layout, position), PREFIX));
    let listed = join_all(sets).await;
    (listed.iter().flatten().flatten().filter_map(parse).collect(), false)
}

fn parse((record, head): &(String, Head)) -> Option<Revocation> {
    let (id, kind) = record.strip_prefix(PREFIX)?.split_once('/')?;
    let metadata = Metadata::decode(&head.metadata);
    Some(Revocation {
        bucket: metadata.get("bucket")?.to_owned(),
        is_deletion: kind.starts_with("delete"),
        token: u64::from_str_radix(metadata.get("token")?, 16).ok()?,
        id: u64::from_str_radix(id, 16).ok()?,
        record: record.clone(),
        version: head.origin,
    })
}

/// Removes a record, unless a later call has replaced it.
pub(super) async fn remove(coordinator: &Rc<Coordinator>, intent: &Revocation) -> Result<(), StoreError> {
    let unchanged = Condition::Version(intent.version);
    match at_home(coordinator, &intent.record, async |record| put_tombstone(record, &unchanged).await).await {
        Ok(_) | Err(StoreError::PreconditionFailed | StoreError::NoSuchKey) => Ok(()),
        Err(error) => Err(error),
    }
}
