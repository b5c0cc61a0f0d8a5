//! The drive's membership in its set: whether it may answer, and what it knows of the layout and of the other slots' owners.

use crate::drive::Drive;
use crate::protocol::{Answer, Ballot, SetView, SlotOwner};
use bytes::Bytes;
use futures_util::future::LocalBoxFuture;

impl Drive {
    /// Lets it answer nothing until it is admitted: it may have been replaced while it was unavailable.
    pub fn hold(&self) {
        self.parts().ownership.set_awaiting_admission(true);
    }
    /// No other drive took its place: it serves.
    pub fn admit(&self) {
        self.parts().ownership.set_awaiting_admission(false);
    }
    pub fn is_held(&self) -> bool {
        self.parts().ownership.why_silent().is_some()
    }
    /// What it has yet to do before it serves. `None`: it serves, or never will.
    pub fn why_starting(&self) -> Option<&'static str> {
        let parts = self.parts();
        if self.is_closed() || self.why_over().is_some() {
            return None;
        }
        let steps = [
            (parts.rebuilding.reason().is_some(), "the drive is rebuilding its index"),
            (parts.ownership.is_blank(), "the drive is blank and waits for its adoption"),
            (self.is_handoff_unknown(), "the drive has not yet read which keys have moved"),
        ];
        let unfinished = steps.into_iter().find(|(is_unfinished, _)| *is_unfinished);
        unfinished.map(|(_, reason)| reason).or_else(|| parts.ownership.why_silent())
    }
    /// What it knows of the drives of its set.
    pub fn set_view(&self) -> SetView {
        self.parts().ownership.set_view()
    }
    /// Durably records what other drives know of the slot owners.
    pub fn learn_slot_owners<'a>(&'a self, round: Ballot, owners: &'a [SlotOwner]) -> LocalBoxFuture<'a, Result<(), Answer>> {
        self.if_serving(self.parts().ownership.learn_slot_owners(round, owners))
    }
    /// The layout record; `None` if it has none.
    pub fn read_layout(&self) -> LocalBoxFuture<'_, Result<Option<Bytes>, String>> {
        Box::pin(async move {
            self.refuse_unless_serving()?;
            self.parts().acceptor.read_layout().await
        })
    }
    /// Replaces the layout record, atomically and durably. Calls must not overlap.
    pub fn write_layout<'a>(&'a self, content: &'a [u8]) -> LocalBoxFuture<'a, Result<(), String>> {
        Box::pin(async move {
            self.refuse_unless_serving()?;
            let parts = self.parts();
            if parts.health.is_closed() || parts.health.is_closing() {
                return Err("the drive is closed".to_owned());
            }
            // Recovery takes a record as evidence that its drive belongs to the member that wrote it.
            if parts.ownership.is_blank() || self.is_held() {
                return Err("the drive is not admitted to its set".to_owned());
            }
            parts.acceptor.write_layout(content).await
        })
    }
}
