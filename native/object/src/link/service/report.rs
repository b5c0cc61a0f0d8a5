//! Reports on links.

use crate::error::StoreError;
use crate::link::coordination::context::Link;
use crate::link::coordination::node::LinkCounters;
use crate::link::record::failure::{Cause, Failure};
use crate::link::record::health::Health;
use crate::link::record::link_status::LinkStatus;
use crate::link::record::settings::{Expiration, LinkSettings};
use crate::link::record::state::Backlog;
use std::time::Duration;

/// A backlog of up to this many keys is counted for each report. The leader's count of a larger one is some seconds old.
const COUNTED_KEYS: usize = 4096;
/// A refusal of the link is quick. A slow name server must not delay a report.
const OPEN_TIMEOUT: Duration = Duration::from_millis(250);

#[derive(Clone, Debug, PartialEq, Eq)]
pub struct LinkReport {
    pub name: String,
    pub settings: LinkSettings,
    pub status: LinkStatus,
    /// The expirations that hold an import before it deletes a guarded object.
    pub unconfirmed_expirations: Vec<Expiration>,
    /// The guard reads as `All` only because the link is from 0.4.0 or older.
    pub is_guard_inherited: bool,
    /// Of all nodes that answer.
    pub counters: Option<LinkCounters>,
}

impl Link {
    pub async fn report(&self, with_counters: bool) -> Result<LinkReport, StoreError> {
        let mut state = self.state().await?;
        // A failure of this cluster's own has no state, and would hide a suspension.
        let is_of_remote = |failure: &Failure| !matches!(failure.cause, Cause::Superseded | Cause::Local | Cause::Lost);
        let stored_failure = state.upload_failure.clone().filter(is_of_remote);
        if self.view.mode.uploads()
            && let Ok(Some(backlog)) = self.count_pending(COUNTED_KEYS).await
        {
            state.backlog = backlog;
            if backlog == Backlog::default() {
                (state.upload_failure, state.stuck_count, state.stuck) = (None, 0, Vec::new());
            }
        }
        match self.coordinator().runtime.timeout(OPEN_TIMEOUT, self.any_remote()).await {
            Ok(Err(failure)) if failure.cause == Cause::Suspended => state.upload_failure = Some(failure),
            // The leader's record says why it has not adopted a new endpoint.
            Ok(Ok(remote)) if let Err(failure) = self.check_endpoint(&*remote) => state.upload_failure = stored_failure.or(Some(failure)),
            _ => {}
        }
        let counters = if with_counters {
            Some(self.reports(false).await.counters)
        } else {
            None
        };
        let health = Health::read(self).await?;
        Ok(LinkReport {
            name: self.name.clone(),
            settings: self.settings.clone(),
            status: LinkStatus::of((&self.name, self.view), &state, &health, self.coordinator().wall_ms()),
            unconfirmed_expirations: self.unconfirmed_expirations().cloned().collect(),
            is_guard_inherited: self.binding.is_guard_inherited,
            counters,
        })
    }
}
