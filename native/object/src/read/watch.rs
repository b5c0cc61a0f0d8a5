//! Tells a call that waits in a drive's queue from one that will not be answered (protocol.md, "Overload").
//!
//! A fixed timeout would fail the calls to all saturated drives at once, and their repetitions would only lengthen the queues.

use crate::read::plan::Plan;
use crate::requester::account::has_client_gone;
use crate::set::operation::Operation;
use crate::set::slot_call::QUEUED_DEADLINES;
use crate::set::slot_mask::{SlotMask, bit};
use futures_util::FutureExt;
use futures_util::future::{LocalBoxFuture, join_all};
use openlake_drive::{Answer, Request, Route};
use openlake_io::Instant;
use std::rc::Rc;
use std::task::{Context, Poll, ready};

#[derive(Default)]
pub(super) struct Watch {
    comparison: Option<LocalBoxFuture<'static, SlotMask>>,
    /// When the last comparison began.
    pub began: Instant,
}

impl Watch {
    /// Begins a comparison once a round has waited for long enough, also for grants. Returns when to call it again.
    pub fn tend(&mut self, operation: &Rc<Operation>, plan: &Plan, began: Instant) -> Instant {
        let coordinator = &operation.coordinator;
        let (now, due) = (coordinator.runtime.now(), began.after(coordinator.deadline / 16));
        if now < due {
            return due;
        }
        if self.comparison.is_none() {
            self.comparison = Some(idle_slots(operation.clone(), plan.awaited(), began).boxed_local());
            self.began = now;
        }
        Instant(u64::MAX)
    }

    /// The slots that the comparison has found idle.
    pub fn poll(&mut self, context: &mut Context<'_>) -> Poll<SlotMask> {
        let Some(comparison) = &mut self.comparison else {
            return Poll::Pending;
        };
        let idle = ready!(comparison.poll_unpin(context));
        self.comparison = None;
        Poll::Ready(idle)
    }
}

/// Those of `slots` whose drives do no work for the time that other calls may take. If any drive does, the operation gets more time.
async fn idle_slots(operation: Rc<Operation>, slots: SlotMask, began: Instant) -> SlotMask {
    let coordinator = &operation.coordinator;
    let (runtime, interval) = (&coordinator.runtime, coordinator.deadline / 4);
    let work_bytes = async |slot| {
        let call = coordinator
            .slots
            .call(operation.slot_id(slot), None, Route::default(), Request::Load, interval);
        match call.await {
            Ok(Answer::Load { work_bytes, .. }) => Some(work_bytes),
            _ => None,
        }
    };
    let if_working = async |slot| {
        let before = work_bytes(slot).await?;
        runtime.sleep(interval).await;
        (work_bytes(slot).await? > before).then(|| bit(slot))
    };
    // A node that refuses the question at once must not make its calls time out sooner.
    let asked = join_all(operation.slots().filter(|slot| slots & bit(*slot) != 0).map(if_working));
    let (found, _) = futures_util::join!(asked, runtime.sleep(interval));
    let working: SlotMask = found.into_iter().flatten().sum();
    let waited = runtime.now().since(began);
    if working != 0 && waited < coordinator.deadline * QUEUED_DEADLINES && !has_client_gone(waited) {
        operation.deadline.extend(coordinator.deadline * 3 / 4);
    }
    slots & !working
}
