//! Lets the client of an operation transfer shards itself, on the terms of the operation's own requests (direct.md).

use crate::set::operation::Operation;
use openlake_direct::{Holder, READ_GRANT_LIFETIME, ShardMap, Span};
use openlake_drive::WriteId;
use openlake_peer::{Bearer, ShardGrant};
use std::rc::Rc;

/// The intakes of a write end sooner, unless its client makes progress.
const WRITE_LIFETIME_MS: u64 = 15 * 60_000;

/// A shard map whose grant is not signed yet.
pub(crate) struct Offer {
    operation: Rc<Operation>,
    write_id: WriteId,
    span: Span,
    holders: Vec<Option<Holder>>,
}

impl Offer {
    /// With the holders that seem available, and are not slow. `None`: the cluster has no direct transfers.
    pub fn new(operation: &Rc<Operation>, write_id: WriteId, span: Span) -> Option<Offer> {
        let coordinator = &operation.coordinator;
        if coordinator.slots.mesh().is_none() || span.geometry.slots() != operation.quorum.slots() {
            return None;
        }
        let holder = |slot: u8| {
            let id = operation.slot_id(slot);
            let is_available = coordinator.slots.is_reachable(id) && !operation.avoids(slot);
            let place = operation.layout().place(id).filter(|_| is_available)?;
            Some(Holder {
                node: place.node,
                drive: place.drive,
            })
        };
        Some(Offer {
            operation: operation.clone(),
            write_id,
            span,
            holders: operation.slots().map(holder).collect(),
        })
    }

    /// Leaves out the drives that are being backfilled, which may lack the version.
    pub fn for_read(mut self) -> Offer {
        for (slot, holder) in self.operation.slots().zip(&mut self.holders) {
            holder.take_if(|_| self.operation.coordinator.slot_health.is_backfilling(self.operation.slot_id(slot)));
        }
        self
    }

    pub fn has_all_holders(&self) -> bool {
        self.holders.iter().all(Option::is_some)
    }

    /// Whether the available shards suffice to read all of its bytes.
    pub fn is_readable(&self) -> bool {
        let available = self.holders.iter().enumerate().filter(|(_, holder)| holder.is_some());
        let usable = available.fold(0, |mask, (shard, _)| mask | 1 << shard);
        openlake_direct::choose_shards(&self.span, &self.span.stripes(), usable, 0).is_some()
    }

    pub fn sign(&self, bearer: Bearer, is_write: bool) -> Option<ShardMap> {
        let (operation, span) = (&self.operation, self.span.clone());
        let lifetime_ms = if is_write {
            WRITE_LIFETIME_MS
        } else {
            READ_GRANT_LIFETIME.as_millis() as u64
        };
        let grant = ShardGrant {
            is_write,
            expires_ms: operation.coordinator.wall_ms() + lifetime_ms,
            bearer,
            slot: operation.slot_id(0),
            epoch: operation.layout().epoch,
            fence: operation.caller().fence(),
            route: operation.router.destination.route.get(),
            key: operation.key.clone(),
            write_id: self.write_id,
            span: span.clone(),
        };
        Some(ShardMap {
            grant: operation.coordinator.slots.mesh()?.sign_grant(&grant)?,
            span,
            holders: self.holders.clone(),
        })
    }
}
