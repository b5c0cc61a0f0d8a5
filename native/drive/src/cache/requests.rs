//! Selects the requests that concern cache buckets, and passes each to its handler.

use crate::cache::{CacheBuckets, Refusal};
use crate::handoff::gate::PageRequest;
use crate::protocol::{Answer, CacheUsage, MAX_LOOKUPS, Request, Route};
use std::rc::Rc;

fn at_most_lookups(what: &str, count: usize) -> Result<(), Refusal> {
    if count > MAX_LOOKUPS {
        return Err(Answer::Failed(format!("the request names {count} {what}: expected at most {MAX_LOOKUPS}")).into());
    }
    Ok(())
}

impl CacheBuckets {
    /// Whether a request is for the cache. `Unstage` is for durable data as well.
    pub fn serves(&self, route: Route, request: &Request) -> bool {
        match request {
            Request::CacheLookup { .. } | Request::CacheUsage { .. } => true,
            Request::Unstage { .. } => false,
            Request::Blocks { key, .. } => route.cache.is_some() || self.contents.borrow().buckets.contains_key(&key.bucket),
            _ => route.cache.is_some(),
        }
    }
    /// Answers a read at once, if memory holds all that it needs. Otherwise nothing is counted.
    pub fn answer_in_memory(self: &Rc<Self>, route: Route, request: &Request) -> Option<Answer> {
        let Request::Read { key, want } = request else { return None };
        let answer = self.read_in_memory(route, key, *want)?;
        self.health.counters.requests.add(1);
        Some(answer)
    }
    /// Answers any request that it serves.
    pub async fn answer(self: &Rc<Self>, route: Route, request: Request) -> Answer {
        if let Request::Read { .. } | Request::Blocks { .. } | Request::Stage(_) | Request::Accept { .. } = &request {
            self.health.counters.requests.add(1);
        }
        let result = match request {
            Request::Read { key, want } => self.read(route, &key, want).await,
            Request::Blocks {
                key,
                write_id,
                first,
                count,
            } => self.read_by_write_id(&key, write_id, first, count).await,
            Request::Stage(part) => self.stage(route, &part).await,
            Request::Accept { key, record } => self.accept(route, &key, &record).await,
            // A lookup of no keys only delivers the limits.
            Request::CacheLookup { bucket, names } if names.is_empty() => {
                let found = self.look_up(route, bucket, &names);
                self.sweep(bucket).await;
                found
            }
            Request::CacheLookup { bucket, names } => {
                at_most_lookups("keys", names.len()).and_then(|()| self.look_up(route, bucket, &names))
            }
            Request::CacheUsage { buckets } => at_most_lookups("buckets", buckets.len()).map(|()| self.usage_of(&buckets)),
            other => match PageRequest::of(other) {
                Some(request) => self.page(route, request),
                None => Err(Answer::Failed("a cache bucket does not support this request".to_owned()).into()),
            },
        };
        result.unwrap_or_else(|refusal| *refusal)
    }
    /// Also answers the probe that precedes the reopening of a slot.
    fn usage_of(&self, ids: &[u64]) -> Answer {
        let contents = self.contents.borrow();
        let usage = |id| contents.buckets.get(id).map_or_else(CacheUsage::default, |bucket| bucket.usage);
        self.why_out_of_service().unwrap_or_else(|| Answer::CacheUsage {
            generation: self.generation.get(),
            buckets: ids.iter().map(usage).collect(),
        })
    }
}
