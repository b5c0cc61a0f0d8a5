//! Looks in a target for the records with which a copy may share shards.

use crate::body::stripe::{INLINE_BYTES, geometry_of};
use crate::error::StoreError;
use crate::list::drive_pages::{clean_pages, common_cover, scan};
use crate::list::set_cursor::after;
use crate::protocol::evaluate::Finding;
use crate::rebalance::mover::Mover;
use crate::set::noncurrent_key::noncurrent_prefix;
use crate::set::operation::Operation;
use crate::write::copy_version::is_inline;
use crate::write::duplicates::{Candidates, Fingerprint, VersionRows};
use bytes::Bytes;
use openlake_drive::mutation::{Mutation, is_on};
use openlake_drive::{Head, Key, Space};
use std::rc::Rc;

/// The fingerprint of the version that a row shows, if its shards can be shared.
pub(super) fn fingerprint_of(key: &Key, finding: &Finding) -> Option<Fingerprint> {
    let head = finding.found().map(|found| &found.head).filter(|head| !is_inline(head))?;
    (!is_on(Mutation::MoveUnshared)).then(|| Fingerprint::of(key, head))
}

impl Mover {
    /// The candidates in the target for a version of the target operation's key.
    pub async fn candidates(&self, target: &Rc<Operation>, head: &Head) -> Result<Candidates, StoreError> {
        let geometry = geometry_of(target.coding(head.payload_size, head.coding.manifest), head.payload_size);
        if geometry.shard_length(0) <= INLINE_BYTES as u64 || is_on(Mutation::MoveUnshared) {
            return Ok(Candidates::default());
        }
        let prefix = noncurrent_prefix(target.key.placement_name());
        let read = async |from: Bytes, limit: usize| {
            let versions = target.sibling(Key::new(target.key.bucket, Space::Version, from.clone()))?;
            let pages = clean_pages(&versions, &scan(&versions, &prefix, from.clone(), limit)).await?;
            let next = common_cover(&versions, &pages, &from)?.map(|name| after(&name));
            // A record that any drive holds is worth a look.
            let rows = pages.iter().flat_map(|page| page.rows.to_rows());
            let mut rows: Vec<_> = rows
                .flat_map(|row| row.state.records.into_iter().map(move |head| (row.name.clone(), head)))
                .collect();
            rows.sort_by(|(one, _), (other, _)| one.cmp(other));
            Ok(VersionRows { rows, next })
        };
        let now = self.coordinator.runtime.now();
        self.duplicates.candidates((&target.key, head), now, read).await
    }
}
