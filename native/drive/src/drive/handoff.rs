//! The drive's interface for rebalancing: its handoff state, and the purge of families that have moved (rebalancing.md).

use crate::drive::Drive;
use crate::protocol::{Answer, HandoffState, Route};
use futures_util::future::LocalBoxFuture;
use std::rc::Rc;

/// The route of the drive's own healer, which no placement epoch precedes.
pub(super) const OWN_ROUTE: Route = Route {
    epoch: u32::MAX,
    seal: 0,
    cache: None,
};

impl Drive {
    /// The state by which it admits requests; `None` if its set has none, or if it is unknown.
    pub fn handoff(&self) -> Option<Rc<HandoffState>> {
        self.parts().handoff.state()
    }
    /// Whether it waits for [`Drive::learn_handoff`].
    pub fn is_handoff_unknown(&self) -> bool {
        self.parts().handoff.is_unknown()
    }
    /// Before [`Drive::adopt`]: durably serves only handoff records and requests about no key, until [`Drive::learn_handoff`].
    pub fn forget_handoff(&self) -> LocalBoxFuture<'_, Result<(), Answer>> {
        self.if_serving(self.parts().handoff.forget())
    }
    /// Takes the result of a quorum read that its own healer began after the adoption. `None`: there is no record.
    pub fn learn_handoff(&self, state: Option<HandoffState>) -> LocalBoxFuture<'_, Result<(), Answer>> {
        Box::pin(async move {
            self.refuse_unless_serving().map_err(Answer::Failed)?;
            if self.parts().ownership.is_blank() {
                return Err(Answer::Blank);
            }
            self.parts().handoff.learn(state).await
        })
    }
    /// Whether it holds no family that has left.
    pub fn is_purged(&self) -> bool {
        self.parts().handoff.is_purged()
    }
    /// Purges up to `limit` rows, and examines a bounded number. False: nothing is due.
    pub fn purge(&self, limit: usize) -> LocalBoxFuture<'_, Result<bool, Answer>> {
        Box::pin(async move {
            self.refuse_unless_serving().map_err(Answer::Failed)?;
            let parts = self.parts();
            parts.handoff.purge(&parts.queries, limit, |moved| parts.cache.purge(moved)).await
        })
    }
}
