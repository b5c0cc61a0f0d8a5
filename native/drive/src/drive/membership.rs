//! The drive's membership in its set: whether it may answer, and what it knows of the other slots' owners.

use crate::drive::Drive;
use crate::protocol::{Answer, Ballot, SetView, SlotOwner};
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
    /// What it knows of the drives of its set.
    pub fn set_view(&self) -> SetView {
        self.parts().ownership.set_view()
    }
    /// Durably records what other drives know of the slot owners.
    pub fn learn_slot_owners<'a>(&'a self, round: Ballot, owners: &'a [SlotOwner]) -> LocalBoxFuture<'a, Result<(), Answer>> {
        Box::pin(async move {
            self.refuse_unless_serving().map_err(Answer::Failed)?;
            self.parts().ownership.learn_slot_owners(round, owners).await
        })
    }
}
