//! Reports on links.

use crate::error::StoreError;
use crate::link::context::Link;
use crate::link::failure::Cause;
use crate::link::job::Outcome;
use crate::link::node::LinkCounters;
use crate::link::settings::LinkSettings;
use crate::link::state::{Backlog, LinkStatus};

/// A backlog of up to this many keys is counted for each report. The leader's count of a larger one is some seconds old.
const COUNTED_KEYS: usize = 4096;

#[derive(Clone, Debug, PartialEq, Eq)]
pub struct LinkReport {
    pub name: String,
    pub settings: LinkSettings,
    pub status: LinkStatus,
    /// Of all nodes that answer.
    pub counters: Option<LinkCounters>,
}

impl Link {
    pub async fn report(&self, with_counters: bool) -> Result<LinkReport, StoreError> {
        let mut state = self.state().await?;
        if self.view.mode.uploads()
            && let Ok(Some(backlog)) = self.count_pending(COUNTED_KEYS).await
        {
            state.backlog = backlog;
            if backlog == Backlog::default() {
                (state.upload_failure, state.stuck_count, state.stuck) = (None, 0, Vec::new());
            }
        }
        if let Some(failure) = self
            .remote()
            .await
            .err()
            .filter(|failure| matches!(failure.cause, Cause::Suspended | Cause::Denied))
        {
            state.upload_failure = Some(failure);
        }
        let mut counters = with_counters.then(LinkCounters::default);
        if let Some(sums) = &mut counters {
            for report in self.reports(false).await {
                if let Outcome::Report { counters, .. } = report {
                    sums.iter_mut().zip(counters).for_each(|(sum, count)| *sum += count);
                }
            }
        }
        Ok(LinkReport {
            name: self.name.clone(),
            settings: self.settings.clone(),
            status: state.status(self.view, self.coordinator().wall_ms()),
            counters,
        })
    }
}
