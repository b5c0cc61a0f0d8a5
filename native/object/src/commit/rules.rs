//! What a write must check and do between its prepare and its proposal.

use crate::commit::condition::Condition;
use crate::error::StoreError;
use crate::protocol::shared_write::SharedWrite;
use crate::set::operation::Operation;
use crate::set::slot_mask::SlotMask;
use futures_util::future::LocalBoxFuture;
use openlake_drive::{Ballot, Head};
use std::rc::Rc;

/// Asked after each prepare whether the write may still be proposed, in the place of what the key holds.
pub(crate) type Permit = Box<dyn Fn(Option<Head>) -> LocalBoxFuture<'static, Result<(), StoreError>>>;

/// Keeps the version, found on these slots, that the write replaces. `false`: the key holds another one by now.
pub(crate) type Preserve = fn(Rc<Operation>, Head, SlotMask) -> LocalBoxFuture<'static, Result<bool, StoreError>>;

/// What became of the attempts of all coordinators below a promised ballot.
pub(crate) enum PastAttempts {
    /// One became the version that was first proposed at this ballot.
    Committed(Ballot),
    NeverCommitted,
    Unknown,
}

/// Asked after a prepare that has found another write's version, and does not show what became of this write.
pub(crate) type LookUpAttempts = Box<dyn Fn() -> LocalBoxFuture<'static, PastAttempts>>;

/// The ballot that a new version must exceed, and what is known of other coordinators that propose it under the same write id.
#[derive(Clone, Copy, Default)]
pub(crate) struct Bounds {
    pub min_ballot: Ballot,
    pub shared: Option<SharedWrite>,
}

pub(crate) struct WriteRules {
    pub condition: Condition,
    pub permit: Option<Permit>,
    pub preserve: Option<Preserve>,
    pub look_up_attempts: Option<LookUpAttempts>,
    /// The write is a consequence of what the key holds, so it never counts as overwritten by a concurrent one.
    pub depends_on_found: bool,
}

impl WriteRules {
    pub fn new(condition: &Condition) -> WriteRules {
        WriteRules {
            condition: condition.clone(),
            permit: None,
            preserve: None,
            look_up_attempts: None,
            depends_on_found: false,
        }
    }
    /// For a write that is a consequence of what `permit` finds.
    pub fn depending_on(condition: &Condition, permit: Permit) -> WriteRules {
        WriteRules {
            depends_on_found: true,
            ..WriteRules::new(condition).with_permit(permit)
        }
    }
    pub fn with_permit(self, permit: Permit) -> WriteRules {
        let permit = Some(permit);
        WriteRules { permit, ..self }
    }
    /// Whether the write has to begin with a prepare.
    pub fn must_look_first(&self) -> bool {
        self.depends_on_found || self.preserve.is_some()
    }
    /// Whether the write may still be proposed in the place of `found`.
    pub async fn ask_permit(&self, found: Option<Head>) -> Result<(), StoreError> {
        match &self.permit {
            Some(permit) => permit(found).await,
            None => Ok(()),
        }
    }
}
