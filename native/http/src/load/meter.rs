//! Counts a connection's current request for its user and its bucket, and paces it by their limits.

use crate::errors::Failure;
use crate::load::subject::Subject;
use crate::load::tally::{Load, Tally};
use futures_util::FutureExt;
use openlake_io::{Instant, Runtime};
use openlake_object::{Pacing, UploadLimits};
use openlake_qos::{Reservation, Unit};
use std::cell::RefCell;
use std::rc::Rc;
use std::sync::Arc;
use std::time::Duration;

/// A transfer is counted whenever it has moved this much, so that a long one shows while it runs.
const COUNT_EVERY_BYTES: u64 = 256 << 10;

/// What an upload reserves as soon as it is admitted, so that those which arrive with it find its backlog: most of a stripe.
const FIRST_UPLOAD_BYTES: u64 = 1 << 20;

/// Where the object bytes of a request go.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Direction {
    Read,
    Write,
}

pub(crate) struct Meter {
    runtime: Runtime,
    tally: Arc<Tally>,
    request: RefCell<MeteredRequest>,
}

#[derive(Default)]
struct MeteredRequest {
    user: Option<Rc<Subject>>,
    bucket: Option<Rc<Subject>>,
    /// Limits apply, and there is one.
    is_limited: bool,
    is_root: bool,
    direction: Option<Direction>,
    moved_bytes: u64,
    counted_bytes: u64,
    /// An upload reserves its bytes before they move.
    reserved_bytes: u64,
    /// Reservations that the request has not waited for yet.
    pending: Vec<Reservation>,
    /// The keys of a batch beyond the first.
    further_requests: u64,
    paced: Duration,
}

impl MeteredRequest {
    fn subjects(&self) -> impl Iterator<Item = &Subject> {
        self.user.iter().chain(&self.bucket).map(|subject| &**subject)
    }

    /// Those whose limit of this unit applies.
    fn limiting(&self, unit: Unit) -> impl Iterator<Item = &Subject> {
        let applies = move |subject: &&Subject| self.is_limited && subject.limiter_of(unit).is_some();
        self.subjects().filter(applies)
    }

    fn reserve(&mut self, unit: Unit, amount: u64, now: Instant) {
        let limiters = self.limiting(unit).filter_map(|subject| subject.limiter.as_ref());
        let reservations: Vec<Reservation> = limiters.map(|limiter| limiter.reserve(unit, amount, now)).collect();
        self.pending.extend(reservations);
    }

    /// Reserves the bytes that have moved and `ahead_bytes` more, as far as they are not reserved yet.
    fn reserve_bytes(&mut self, ahead_bytes: u64, now: Instant) {
        let end = self.moved_bytes + ahead_bytes;
        if self.reserved_bytes < end {
            self.reserve(Unit::Bytes, end - self.reserved_bytes, now);
            self.reserved_bytes = end;
        }
    }

    fn take_uncounted_bytes(&mut self) -> Load {
        let bytes = self.moved_bytes - std::mem::replace(&mut self.counted_bytes, self.moved_bytes);
        let of = |direction| if self.direction == Some(direction) { bytes } else { 0 };
        Load {
            read_bytes: of(Direction::Read),
            write_bytes: of(Direction::Write),
            ..Load::default()
        }
    }
}

impl Meter {
    pub fn new(runtime: &Runtime, tally: Arc<Tally>) -> Rc<Meter> {
        Rc::new(Meter {
            runtime: runtime.clone(),
            tally,
            request: RefCell::default(),
        })
    }

    /// Charges the request to a user whose signature is verified. No limit applies to the root user.
    pub fn admit_user(&self, user: Rc<Subject>, is_root: bool) -> Result<(), Failure> {
        let mut request = self.request.borrow_mut();
        (request.is_root, request.is_limited) = (is_root, user.limiter.is_some());
        let user = request.user.insert(user);
        match user.limiter_of(Unit::Requests) {
            Some(limiter) if !limiter.admit_request(self.runtime.now()) => Err(user.refusal(Unit::Requests)),
            _ => Ok(()),
        }
    }

    /// Charges an authorized request to its bucket too. If that refuses it, the user is not charged.
    pub fn admit_bucket(&self, bucket: Rc<Subject>, direction: Option<Direction>) -> Result<(), Failure> {
        let mut request = self.request.borrow_mut();
        request.is_limited |= bucket.limiter.is_some() && !request.is_root;
        (request.bucket, request.direction) = (Some(bucket), direction);
        if !request.is_limited {
            return Ok(());
        }
        let Some(refusal) = self.refusal_after_authorization(&request) else {
            return Ok(());
        };
        if let Some(limiter) = request.user.as_ref().and_then(|user| user.limiter_of(Unit::Requests)) {
            limiter.refund_request();
        }
        Err(refusal)
    }

    fn refusal_after_authorization(&self, request: &MeteredRequest) -> Option<Failure> {
        let now = self.runtime.now();
        let has_backlog = |subject: &&Subject| subject.limiter.as_ref().is_some_and(|limiter| limiter.has_byte_backlog(now));
        if request.direction.is_some()
            && let Some(subject) = request.limiting(Unit::Bytes).find(has_backlog)
        {
            return Some(subject.refusal(Unit::Bytes));
        }
        let bucket = request.bucket.as_ref()?;
        let is_admitted = bucket.limiter_of(Unit::Requests)?.admit_request(now);
        (!is_admitted).then(|| bucket.refusal(Unit::Requests))
    }

    /// Whether the request's bytes must pass through this node, where they can be paced.
    pub fn limits_bytes(&self) -> bool {
        self.request.borrow().limiting(Unit::Bytes).next().is_some()
    }

    /// The limit that may delay the request. `is_batch`: its keys are paced too.
    pub fn pacing_limit(&self, is_batch: bool) -> Option<&'static str> {
        let request = self.request.borrow();
        let name = |unit| request.limiting(unit).next().map(|subject| subject.limit_name(unit));
        request.direction.filter(|_| request.is_limited)?;
        name(Unit::Bytes).or_else(|| name(Unit::Requests).filter(|_| is_batch))
    }

    /// Notes bytes of a body, which count only if the request moves object bytes in this direction.
    pub fn note_bytes(self: &Rc<Self>, direction: Direction, bytes: u64) -> Option<Pacing> {
        let mut request = self.request.borrow_mut();
        if request.direction != Some(direction) || bytes == 0 {
            return None;
        }
        if request.moved_bytes - request.counted_bytes >= COUNT_EVERY_BYTES {
            let load = request.take_uncounted_bytes();
            self.tally.add(request.subjects(), load);
        }
        request.moved_bytes += bytes;
        self.pace(&mut request, |request, now| request.reserve_bytes(0, now))
    }

    /// Reserves the beginning of an upload. The tokens are returned if the request ends before it waits for them.
    pub fn announce_upload(&self, length: u64) {
        let mut request = self.request.borrow_mut();
        if request.is_limited && request.direction == Some(Direction::Write) {
            request.reserve_bytes(length.min(FIRST_UPLOAD_BYTES), self.runtime.now());
        }
    }

    /// Notes one more key of a batch whose response can wait. A key that was denied counts only for the user.
    pub fn note_key(self: &Rc<Self>, is_authorized: bool) -> Option<Pacing> {
        let mut request = self.request.borrow_mut();
        request.further_requests += 1;
        self.pace(&mut request, |request, now| {
            let bucket = request.bucket.take_if(|_| !is_authorized);
            request.reserve(Unit::Requests, 1, now);
            request.bucket = request.bucket.take().or(bucket);
        })
    }

    /// Notes further keys that were looked up for a batch that is answered at once. Later requests pay for them.
    pub fn charge_keys(&self, count: u64) {
        let mut request = self.request.borrow_mut();
        request.further_requests += count;
        for limiter in request.limiting(Unit::Requests).filter_map(|subject| subject.limiter.as_ref()) {
            limiter.charge_requests(count, self.runtime.now());
        }
    }

    /// Such a batch was denied, so its keys count only for the user.
    pub fn refund_keys_to_bucket(&self) {
        let request = self.request.borrow();
        let bucket = request.bucket.as_ref().filter(|_| request.is_limited);
        if let Some(limiter) = bucket.and_then(|bucket| bucket.limiter_of(Unit::Requests)) {
            limiter.refund_charged_requests(request.further_requests);
        }
    }

    /// Makes reservations if the request has limits, and returns the wait for all that are not due.
    fn pace(self: &Rc<Self>, request: &mut MeteredRequest, reserve: impl FnOnce(&mut MeteredRequest, Instant)) -> Option<Pacing> {
        if !request.is_limited {
            return None;
        }
        let began = self.runtime.now();
        reserve(request, began);
        let mut pending = std::mem::take(&mut request.pending);
        let mut delay = Some(shortest_delay(&mut pending, began)?);
        let meter = self.clone();
        let wait = async move {
            while let Some(duration) = delay {
                meter.runtime.sleep(duration).await;
                delay = shortest_delay(&mut pending, meter.runtime.now());
            }
            meter.request.borrow_mut().paced += meter.runtime.now().since(began);
        };
        Some(wait.boxed_local())
    }

    /// How long limits have delayed the request.
    pub fn paced(&self) -> Duration {
        self.request.borrow().paced
    }

    /// Counts the rest of the request. `object_bytes` includes those that went by RDMA, or between the client and their holders.
    pub fn end(&self, object_bytes: u64, is_refusal: bool) {
        let mut request = self.request.take();
        request.moved_bytes = request.moved_bytes.max(object_bytes);
        let load = Load {
            requests: 1 + request.further_requests,
            refusals: is_refusal.into(),
            ..request.take_uncounted_bytes()
        };
        if request.user.is_some() {
            self.tally.add(request.subjects(), load);
        }
    }
}

/// Lets all reservations take their turns, so that the waits for a user's and a bucket's limit overlap. `None`: all are due.
fn shortest_delay(reservations: &mut [Reservation], now: Instant) -> Option<Duration> {
    reservations.iter_mut().filter_map(|reservation| reservation.delay(now)).min()
}

impl UploadLimits for Meter {
    fn prepay(self: Rc<Self>, bytes: u64) -> Option<Pacing> {
        let mut request = self.request.borrow_mut();
        if request.direction != Some(Direction::Write) {
            return None;
        }
        self.pace(&mut request, |request, now| request.reserve_bytes(bytes, now))
    }
}
