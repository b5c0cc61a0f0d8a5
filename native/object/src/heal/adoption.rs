//! Adopts a blank drive as the replacement of a lost one (protocol.md, "Blank drives"), and registers it for the slot.

use crate::cluster::registration::{LocalSlot, SlotRecord, replace_registration, slot_record, taken};
use crate::error::StoreError;
use crate::heal::error::HealError;
use crate::heal::healer::Healer;
use crate::heal::slot_ownership::SetViews;
use openlake_drive::mutation::{Mutation, is_on};
use openlake_drive::{Ballot, Identity, SlotOwner, Step};
use openlake_peer::MAX_SKEW_MS;

impl Healer {
    /// Sets the drive's minimum ballot, backfill ballot and generation.
    pub async fn adopt(&mut self) -> Result<(), HealError> {
        let generation = self.become_slot_owner().await?;
        let answered = self.raise_barrier(Ballot::ZERO).await?;
        if is_on(Mutation::HealBeforeAdoption) {
            self.early = self.read_all(Ballot::ZERO).await?;
        }
        let clock = (self.coordinator.wall_ms() + MAX_SKEW_MS) << 16;
        let now = Ballot {
            clock,
            node: u32::MAX,
            boot: u32::MAX,
        };
        let above = Ballot {
            clock: answered.highest.clock.saturating_add(1),
            ..now
        };
        let min_ballot = if answered.highest < now { now } else { above };
        // Drives whose clocks are far behind this node's refuse: this minimum ballot would block their writes until their clocks reach it.
        if !is_on(Mutation::HealBeforeAdoption) {
            self.raise_barrier(min_ballot).await?;
        }
        // The previous drive may have acknowledged a seal. This one must not serve until it has read the handoff record.
        if !is_on(Mutation::BlankServes) && !self.is_handoff_absent().await {
            self.drive.forget_handoff().await?;
        }
        self.drive.adopt(min_ballot, generation).await?;
        self.registered = false;
        Ok(())
    }

    /// Makes the drive the owner of its slot, and returns its generation.
    async fn become_slot_owner(&mut self) -> Result<u32, HealError> {
        let quorum = self.set_operation()?.quorum;
        let (ownership, others) = (quorum.ownership(), quorum.slots() - 1);
        let record = slot_record(&self.coordinator, self.slot).await.map_err(unregistered)?;
        let slots = &self.coordinator.slots;
        // The slot's previous drive is in another machine, which may still be running.
        if record.map_or(0, |record| record.incarnation) < slots.incarnation() && !is_on(Mutation::AdoptUnfenced) {
            slots.check_predecessor_fenced(self.set_operation()?.set(), quorum.write())?;
        }
        // Only ask at first: announcing would make the others refuse, and it may still have to wait.
        let asked = self.ask_set(Step::Ask, usize::MAX).await?;
        self.may_replace(&asked)?;
        if is_on(Mutation::AdoptUnseen) {
            return Ok(record.map_or(1, |record| record.generation + 1));
        }
        let round = self.coordinator.next_ballot(asked.round());
        let agreed = self.ask_set(Step::Announce { round }, usize::MAX).await?;
        self.may_replace(&agreed)?;
        let drive = self.drive.identity().drive;
        let registered = record.map_or(0, |record| record.generation);
        let last = agreed.slot_owner_of(self.slot.slot);
        let generation = match last {
            // Its node ended while it was being adopted.
            Some(owner) if owner.drive == drive && owner.generation > registered => owner.generation,
            Some(owner) => registered.max(owner.generation).saturating_add(1),
            None => registered.saturating_add(1),
        };
        let owner = SlotOwner {
            slot: self.slot.slot,
            generation,
            drive,
            filled: false,
        };
        let mut had = agreed.len();
        if had >= ownership {
            had = self.ask_set(Step::Take { round, owner }, usize::MAX).await?.len();
        }
        if had < ownership {
            return Err(format!(
                "{had} of {others} other drives of set {} agreed to the replacement, {ownership} needed",
                self.slot.set
            )
            .into());
        }
        let mut owners = agreed.owners();
        owners.retain(|known| known.slot != owner.slot);
        owners.push(owner);
        self.drive.learn_slot_owners(round, &owners).await?;
        Ok(generation)
    }

    /// Whether the set can bear another blank drive. The first one is adopted in any case, as nothing gets better by waiting. Instead of a
    /// second one, the old drive might still be found and brought back.
    fn may_replace(&self, views: &SetViews) -> Result<(), HealError> {
        let bearable = self.set_operation()?.quorum.parity() / 2;
        let unknown = views.unknown(self.slot.slot).len();
        if unknown > 0 && unknown + 1 > bearable {
            return Err(format!(
                "{unknown} other drives of set {} are being backfilled; with this one more than {bearable} would be incomplete",
                self.slot.set
            )
            .into());
        }
        Ok(())
    }

    /// Takes a drive out of service that was replaced while it was unavailable. Keys that it missed would count as absent.
    pub async fn check_registration(&mut self) -> Result<(), HealError> {
        let record = slot_record(&self.coordinator, self.slot).await;
        let record = record.map_err(unregistered)?;
        let (local, layout) = (self.local_slot(), self.coordinator.slots.layout());
        let generation = local.generation;
        let is_newer = |record: &SlotRecord| !record.is(&local) && record.excludes(&local, &layout);
        if let Some(newer) = record.filter(is_newer) {
            let text = format!(
                "{} was reassigned to a drive of generation {}; this one has generation {generation} and is out of service; once \
             its set is fully redundant, 'openlake drive wipe' prepares the disk for reuse",
                self.slot, newer.generation
            );
            self.drive.supersede(text.clone());
            return Err(text.into());
        }
        self.checked = true;
        Ok(())
    }

    fn local_slot(&self) -> LocalSlot {
        let Identity { drive, generation, .. } = self.drive.identity();
        LocalSlot {
            slot: self.slot,
            drive,
            generation,
        }
    }

    /// Registers the drive for its slot.
    pub async fn register(&mut self) -> Result<(), HealError> {
        let local = self.local_slot();
        let result = replace_registration(&self.coordinator, &local).await;
        if let Some(found) = result.map_err(unregistered)? {
            return Err(taken(&local, &found).into());
        }
        self.registered = true;
        Ok(())
    }
}

fn unregistered(error: StoreError) -> HealError {
    HealError::Waiting(format!("the slot's registration: {error}"))
}
