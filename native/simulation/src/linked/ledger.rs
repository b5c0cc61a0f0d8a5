//! What the keys of a linked bucket may hold. Each key has one client, whose values rise.

use std::collections::{BTreeMap, BTreeSet};

/// `None`: the key is absent.
type Content = Option<u64>;

#[derive(Default)]
struct Entry {
    acknowledged: Content,
    /// Changes without an answer, which may take effect at any time.
    unknown: BTreeSet<Content>,
    /// The highest value that has reached the remote and is not among those.
    uploaded: u64,
}

#[derive(Default)]
pub(super) struct Ledger {
    entries: BTreeMap<String, Entry>,
    values: u64,
}

impl Ledger {
    pub fn new_value(&mut self) -> u64 {
        self.values += 1;
        self.values
    }
    fn entry(&mut self, key: &str) -> &mut Entry {
        self.entries.entry(key.to_owned()).or_default()
    }
    /// Returns whether an earlier change with this content has no answer.
    pub fn begin(&mut self, key: &str, content: Content) -> bool {
        !self.entry(key).unknown.insert(content)
    }
    pub fn acknowledge(&mut self, key: &str, content: Content, stays_unknown: bool) {
        let entry = self.entry(key);
        entry.acknowledged = content;
        entry.unknown.retain(|unknown| *unknown != content || stays_unknown);
    }
    pub fn check_read(&mut self, key: &str, found: Content) -> Result<(), String> {
        let Entry { acknowledged, unknown, .. } = self.entry(key);
        match found == *acknowledged || unknown.contains(&found) {
            true => Ok(()),
            false => Err(format!(
                "the linked key {key} is {found:?}, expected {acknowledged:?} or one of {unknown:?}"
            )),
        }
    }
    /// The same when no change is in progress any more.
    pub fn settle(&mut self, key: &str, found: Content) -> Result<(), String> {
        self.check_read(key, found)?;
        let entry = self.entry(key);
        (entry.acknowledged, entry.unknown, entry.uploaded) = (found, BTreeSet::new(), found.unwrap_or(0));
        Ok(())
    }
    pub fn check_upload(&mut self, key: &str, value: u64) -> Result<(), String> {
        let entry = self.entry(key);
        if entry.unknown.contains(&Some(value)) {
            return Ok(());
        }
        match std::mem::replace(&mut entry.uploaded, value) {
            earlier if earlier > value => Err(format!("it went back from value {earlier} to {value}")),
            _ => Ok(()),
        }
    }
}
