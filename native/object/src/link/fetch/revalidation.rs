//! Asks the remote whether it still has the version of which only some parts are cached (linked-buckets.md, "Partly cached objects").

use crate::link::coordination::context::Link;
use crate::link::import::refresh::{Occasion, refresh};
use bytes::Bytes;
use foldhash::HashMap;
use futures_channel::oneshot;
use futures_util::FutureExt;
use futures_util::future::LocalBoxFuture;
use futures_util::future::{Shared, ready};
use openlake_io::Instant;
use std::cell::RefCell;
use std::rc::Rc;
use std::time::Duration;

/// How long after its request an answer is believed.
const VALID_FOR: Duration = Duration::from_secs(10);
/// How long after the request readers wait for the answer. A slow remote must not stop the reads of cached bytes.
const AWAITED_FOR: Duration = Duration::from_secs(1);
const RETRIED_AFTER: Duration = Duration::from_secs(1);
const MAX_KEYS: usize = 64 << 10;

#[derive(Clone)]
struct Revalidation {
    asked_at: Instant,
    /// Whether the key's record is now in line with the remote.
    succeeds: Shared<LocalBoxFuture<'static, bool>>,
}

/// The latest request for each key that this core answers for, by link and key.
#[derive(Default)]
pub(crate) struct Revalidations(RefCell<HashMap<(u64, Bytes), Revalidation>>);

impl Revalidations {
    /// Returns once the key's record is as recent as the remote can confirm in time.
    pub async fn revalidate(&self, link: &Rc<Link>, key: &Bytes) {
        let runtime = &link.coordinator().runtime;
        let is_usable = |known: &Revalidation| {
            let has_failed = known.succeeds.clone().now_or_never() == Some(false);
            runtime.now() < known.asked_at.after(if has_failed { RETRIED_AFTER } else { VALID_FOR })
        };
        let known = self.0.borrow().get(&(link.view.id, key.clone())).cloned();
        let Revalidation { asked_at, succeeds } = known.filter(is_usable).unwrap_or_else(|| self.ask(link, key));
        let waited = runtime.now().since(asked_at);
        if waited < AWAITED_FOR {
            let _ = runtime.timeout(AWAITED_FOR - waited, succeeds).await;
        }
    }

    /// For a record that another request has brought in line with the remote.
    pub fn note_success(&self, link: &Link, key: &Bytes, asked_at: Instant) {
        let succeeds = ready(true).boxed_local().shared();
        self.remember(link, key, Revalidation { asked_at, succeeds });
    }

    /// The request outlives its readers, so that a slow remote is heard too.
    fn ask(&self, link: &Rc<Link>, key: &Bytes) -> Revalidation {
        let ((done, outcome), runtime) = (oneshot::channel(), &link.coordinator().runtime);
        let revalidation = Revalidation {
            asked_at: runtime.now(),
            succeeds: outcome.map(|outcome| outcome == Ok(true)).boxed_local().shared(),
        };
        self.remember(link, key, revalidation.clone());
        let (link, key) = (link.clone(), key.clone());
        runtime.spawn(async move {
            let _ = done.send(refresh(&link, &key, Occasion::Read).await.is_ok());
        });
        revalidation
    }

    fn remember(&self, link: &Link, key: &Bytes, revalidation: Revalidation) {
        let mut known = self.0.borrow_mut();
        if known.len() >= MAX_KEYS {
            known.clear();
        }
        known.insert((link.view.id, Bytes::copy_from_slice(key)), revalidation);
    }
}
