//! Lists the records of buckets. Hidden buckets sort before all others, so a list of either kind does not read the other.

use crate::bucket::buckets::{Buckets, PREFIX};
use crate::bucket::copies::read::read_page;
use crate::bucket::copies::restore::restore_records;
use crate::bucket::record::{BucketRecord, BucketState, HIDDEN, parse};
use crate::bucket::reserved::{PAGE_ROWS, list_all};
use crate::error::StoreError;
use std::collections::HashSet;
use std::rc::Rc;

/// No bucket has a longer name.
const MAX_NAME_BYTES: usize = 255;

/// Which buckets to list.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct BucketQuery {
    pub prefix: String,
    /// Exclusive.
    pub after: String,
    pub limit: usize,
    /// The control plane's own buckets instead of those of clients.
    pub is_hidden: bool,
}

impl BucketQuery {
    /// All buckets of clients.
    pub const ALL: BucketQuery = BucketQuery {
        prefix: String::new(),
        after: String::new(),
        limit: usize::MAX,
        is_hidden: false,
    };
    /// Whether a bucket of this name is wanted.
    pub fn matches(&self, name: &str) -> bool {
        name.starts_with(HIDDEN) == self.is_hidden && name.starts_with(&self.prefix) && name > self.after.as_str()
    }
}

/// The live buckets that a query names, in order. Fills the table.
pub(crate) async fn list_live(buckets: &Rc<Buckets>, query: &BucketQuery) -> Result<Vec<(String, BucketRecord)>, StoreError> {
    let after = &query.after[..query.after.floor_char_boundary(MAX_NAME_BYTES)];
    let (prefix, after) = match query.is_hidden {
        true if HIDDEN.starts_with(&query.prefix) => (HIDDEN, after.to_owned()),
        true => (query.prefix.as_str(), after.to_owned()),
        false => (query.prefix.as_str(), after.to_owned().max(format!("{HIDDEN}\x7f"))),
    };
    let mut next = (prefix.len() <= MAX_NAME_BYTES).then(|| format!("{PREFIX}{after}"));
    let (prefix, mut records) = (format!("{PREFIX}{prefix}"), Vec::new());
    while let Some(after) = next.filter(|_| records.len() < query.limit) {
        let page = read_page(&buckets.coordinator, &prefix, &after, PAGE_ROWS.min(query.limit - records.len())).await?;
        for (key, head) in page.rows {
            let name = key.strip_prefix(PREFIX).unwrap_or(&key);
            let record = parse(name, &head)?;
            buckets.learn(name, &record);
            if record.state == BucketState::Live && query.matches(name) {
                records.push((name.to_owned(), record));
            }
        }
        next = page.next;
    }
    records.truncate(query.limit);
    Ok(records)
}

/// Fills the table and the fences with all buckets. Returns their ids.
pub(crate) async fn load_all(buckets: &Rc<Buckets>) -> Result<HashSet<u64>, StoreError> {
    let (mut ids, mut next) = (HashSet::new(), Some(String::new()));
    while let Some(after) = next {
        let page = read_page(&buckets.coordinator, PREFIX, &after, PAGE_ROWS).await?;
        for (key, head) in page.rows {
            let name = key.strip_prefix(PREFIX).unwrap_or(&key);
            let record = parse(name, &head)?;
            buckets.learn(name, &record);
            ids.insert(record.view.id);
        }
        next = page.next;
    }
    Ok(ids)
}

/// The ids of all buckets, for removing what belongs to none. Copies do not count: a bucket may exist before they do.
pub(crate) async fn list_ids(buckets: &Rc<Buckets>) -> Result<HashSet<u64>, StoreError> {
    restore_records(&buckets.coordinator).await?;
    let records = list_all(&buckets.coordinator, PREFIX).await?;
    records.iter().map(|(key, head)| Ok(parse(key, head)?.view.id)).collect()
}
