//! The region of roots, and on a device its copy in the spare.

use crate::device::region::Region;
use crate::format::{ROOT_BYTES, ROOT_SLOTS, Root};
use crate::mutation::{Mutation, is_on};
use openlake_io::{AlignedBuffer, Durability};
use std::cell::Cell;
use std::io;

/// Writes roots, slot after slot.
pub(crate) struct Roots {
    region: Region,
    /// Gets every root as well.
    spare: Option<Region>,
    salt: u64,
    last_sequence: Cell<u64>,
}

impl Roots {
    /// Reads all slots; also the valid roots in them, newest first.
    pub async fn open((region, spare): (Region, Option<Region>), salt: u64) -> (Roots, Vec<Root>) {
        let last_sequence = Cell::new(0);
        let roots = Roots {
            region,
            spare,
            salt,
            last_sequence,
        };
        let found = roots.read_all().await;
        roots.last_sequence.set(found.first().map_or(0, |root| root.sequence));
        (roots, found)
    }
    /// The valid roots in all slots, newest first.
    pub async fn read_all(&self) -> Vec<Root> {
        read_roots(&self.region, self.salt).await
    }
    /// Writes `root` into the next slot, durably, under the next sequence.
    pub async fn write(&self, mut root: Root) -> io::Result<()> {
        root.sequence = self.last_sequence.get() + 1;
        self.last_sequence.set(root.sequence);
        let offset = root_offset(root.sequence);
        let page = root.encode(self.salt);
        if is_on(Mutation::LazyRoot) {
            let mut buffer = AlignedBuffer::with_capacity(page.len());
            buffer.append(&page);
            return self.region.write(offset, vec![buffer.freeze()], Durability::None).await;
        }
        self.region.write_page(offset, &page).await?;
        match &self.spare {
            Some(spare) => spare.write_page(offset, &page).await,
            None => Ok(()),
        }
    }
}

/// Where a root is stored among the others.
fn root_offset(sequence: u64) -> u64 {
    (sequence % ROOT_SLOTS) * ROOT_BYTES as u64
}

/// The valid roots of a region, newest first.
async fn read_roots(region: &Region, salt: u64) -> Vec<Root> {
    let mut found: Vec<Root> = Vec::new();
    for slot in 0..ROOT_SLOTS {
        if let Ok(page) = region.read(slot * ROOT_BYTES as u64, ROOT_BYTES).await
            && let Some(root) = Root::decode(page.as_slice(), salt)
        {
            found.push(root);
        }
    }
    found.sort_unstable_by_key(|root| std::cmp::Reverse(root.sequence));
    found
}

/// Synchronizes the newest roots of two regions: the spare gets what only the region has, as after a start of an older release, and the
/// region what only the spare has, as after its start was overwritten. If interrupted, it continues the next time.
pub(crate) async fn match_roots(region: &Region, spare: &Region, salt: u64) -> io::Result<()> {
    let (own, copies) = (read_roots(region, salt).await, read_roots(spare, salt).await);
    let newest = |roots: &[Root]| roots.first().map_or(0, |root| root.sequence);
    let (known, copied) = (newest(&own), newest(&copies));
    for root in own.iter().rev().filter(|root| root.sequence > copied) {
        spare.write_page(root_offset(root.sequence), &root.encode(salt)).await?;
    }
    for root in copies.iter().rev().filter(|root| root.sequence > known) {
        // It is not known whether the copy was the newest: nothing may be concluded from where its log ends.
        let restored = Root {
            clean: false,
            restored: true,
            ..root.clone()
        };
        region.write_page(root_offset(root.sequence), &restored.encode(salt)).await?;
    }
    Ok(())
}
