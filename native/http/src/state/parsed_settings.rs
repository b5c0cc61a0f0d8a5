//! One setting of all buckets, which each core parses once for each revision of a bucket.
//!
//! No request fails if the setting cannot be read, and only the first ones wait for the attempt.

use crate::objects::Objects;
use foldhash::HashMap;
use futures_util::FutureExt;
use futures_util::future::{LocalBoxFuture, Shared};
use openlake_io::{Instant, Runtime};
use openlake_object::BucketView;
use std::cell::RefCell;
use std::rc::Rc;
use std::time::Duration;

/// More buckets are not cached at a time.
const MAX_BUCKETS: usize = 4096;
/// The retry delay of a failed lookup, from its start.
const PAUSE: Duration = Duration::from_secs(30);

#[derive(Clone)]
struct Lookup<T> {
    view: BucketView,
    started: Instant,
    /// Zero after a failure.
    timeout: Duration,
    /// `None`: it failed.
    outcome: Shared<LocalBoxFuture<'static, Option<T>>>,
}

pub(crate) struct ParsedSettings<T> {
    name: &'static str,
    /// How long requests wait for a lookup, from its start.
    timeout: Duration,
    /// By the id of the bucket.
    lookups: RefCell<HashMap<u64, Lookup<T>>>,
}

impl<T: Clone + 'static> ParsedSettings<T> {
    pub(crate) fn new(name: &'static str, timeout: Duration) -> ParsedSettings<T> {
        let lookups = RefCell::default();
        ParsedSettings { name, timeout, lookups }
    }

    /// The setting, if it has been read under this view.
    pub(crate) fn cached(&self, view: BucketView) -> Option<T> {
        let lookups = self.lookups.borrow();
        lookups.get(&view.id).filter(|lookup| lookup.view == view)?.outcome.peek()?.clone()
    }

    /// The setting of a bucket, if it is available. `parse` gets `None` if the bucket has none.
    pub(crate) async fn read<O: Objects>(
        &self,
        runtime: &Runtime,
        objects: &O,
        bucket: (&str, BucketView),
        parse: impl FnOnce(Option<Rc<str>>) -> T + 'static,
    ) -> Option<T> {
        let lookup = self.lookup(runtime, objects, bucket, parse);
        let left = lookup.timeout.checked_sub(runtime.now().since(lookup.started))?;
        runtime.timeout(left, lookup.outcome).await.ok()?
    }

    /// The lookup for this revision, which starts now unless there is a recent one.
    fn lookup<O: Objects>(
        &self,
        runtime: &Runtime,
        objects: &O,
        (bucket, view): (&str, BucketView),
        parse: impl FnOnce(Option<Rc<str>>) -> T + 'static,
    ) -> Lookup<T> {
        let mut known = self.lookups.borrow_mut();
        let started = runtime.now();
        let timeout = match known.get(&view.id).filter(|lookup| lookup.view == view) {
            Some(lookup) if lookup.outcome.peek().is_none() || started.since(lookup.started) < PAUSE => return lookup.clone(),
            Some(_) => Duration::ZERO,
            None => self.timeout,
        };
        let (objects, bucket, name) = (objects.clone(), bucket.to_owned(), self.name);
        let read = async move { objects.bucket_setting(&bucket, name, false).await.ok().map(parse) };
        let outcome = read.boxed_local().shared();
        runtime.spawn(outcome.clone().map(drop));
        if known.len() >= MAX_BUCKETS {
            known.clear();
        }
        let lookup = Lookup {
            view,
            started,
            timeout,
            outcome,
        };
        known.insert(view.id, lookup.clone());
        lookup
    }
}
