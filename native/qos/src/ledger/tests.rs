//! The invariants of the ledger, in states that random bodies lead to.

use super::Direction::{Download, Upload};
use super::entry::SMALL_BYTES;
use super::pool::AHEAD_BYTES;
use super::*;
use proptest::prelude::*;
use std::collections::BTreeMap;

const MIB: usize = 1 << 20;
const MEMORY: usize = 16 * MIB;
const STRIPE: usize = 2 * MIB;
const PIECE: usize = MIB / 4;

fn user(number: u8) -> User {
    User::named(&number.to_string())
}

struct Body {
    user: u8,
    direction: Direction,
    /// `None` until it is admitted.
    entry: Option<Entry>,
    is_waiting: bool,
}

/// Tickets and tokens are the numbers of bodies.
struct Core {
    ledger: Ledger<usize, usize>,
    bodies: BTreeMap<usize, Body>,
    begun: usize,
    revoked: usize,
    now: Instant,
}

#[derive(Clone, Debug)]
enum Event {
    Begin(u8, Direction, usize),
    Stall(prop::sample::Index, usize),
    Suspend(prop::sample::Index),
    GoOn(prop::sample::Index),
    End(prop::sample::Index),
    Second,
}

fn events(users: u8, direction: impl Strategy<Value = Direction>) -> impl Strategy<Value = Vec<Event>> {
    let (bytes, body) = (
        prop::sample::select(&[SMALL_BYTES, MIB, STRIPE, STRIPE]),
        any::<prop::sample::Index>,
    );
    let event = prop_oneof![
        4 => (0..users, direction, bytes).prop_map(|(user, direction, bytes)| Event::Begin(user, direction, bytes)),
        6 => (body(), 1..8_usize).prop_map(|(body, pieces)| Event::Stall(body, pieces * PIECE)),
        1 => body().prop_map(Event::Suspend),
        2 => body().prop_map(Event::GoOn),
        1 => body().prop_map(Event::End),
        1 => Just(Event::Second),
    ];
    prop::collection::vec(event, 0..200)
}

fn any_direction() -> impl Strategy<Value = Direction> {
    prop::sample::select(&[Upload, Upload, Upload, Download])
}

fn is_stalled(body: &Body) -> bool {
    body.entry.as_ref().is_some_and(|entry| matches!(entry.usage, Usage::Stalled(..)))
}

fn is_paused(body: &Body) -> bool {
    !body.is_waiting && (is_stalled(body) || body.entry.as_ref().is_some_and(Entry::is_suspended))
}

fn is_running(body: &Body) -> bool {
    !body.is_waiting && !is_paused(body)
}

impl Core {
    fn after(events: Vec<Event>) -> Core {
        let mut core = Core {
            ledger: Ledger::new(MEMORY),
            bodies: BTreeMap::new(),
            begun: 0,
            revoked: 0,
            now: Instant(0),
        };
        events.into_iter().for_each(|event| core.apply(event));
        core
    }

    fn all(&self, is_wanted: impl Fn(&Body) -> bool) -> Vec<usize> {
        let wanted = self.bodies.iter().filter(|(_, body)| is_wanted(body));
        wanted.map(|(number, _)| *number).collect()
    }

    fn apply(&mut self, event: Event) {
        let pick = |index: prop::sample::Index, numbers: Vec<usize>| (!numbers.is_empty()).then(|| *index.get(&numbers));
        let is_uploading = |body: &Body| is_running(body) && body.direction == Upload;
        match event {
            Event::Begin(user, direction, bytes) => _ = self.begin(user, direction, bytes),
            Event::Stall(index, bytes) => pick(index, self.all(is_uploading))
                .into_iter()
                .for_each(|body| self.stall(body, bytes)),
            Event::Suspend(index) => pick(index, self.all(is_running)).into_iter().for_each(|body| self.suspend(body)),
            Event::GoOn(index) => pick(index, self.all(is_paused)).into_iter().for_each(|body| self.go_on(body)),
            Event::End(index) => pick(index, self.all(|_| true)).into_iter().for_each(|body| self.end(body)),
            Event::Second => {
                self.now = self.now.after(Duration::from_secs(1));
                for body in self.ledger.revoke(self.now) {
                    self.revoked += 1;
                    self.end(body);
                }
            }
        }
    }

    fn begin(&mut self, number: u8, direction: Direction, bytes: usize) -> usize {
        self.begun += 1;
        let entry = self.ledger.take_need(user(number), direction, bytes);
        if entry.is_none() {
            self.ledger.enqueue(user(number), direction, bytes, self.begun, self.now);
        }
        let body = Body {
            user: number,
            direction,
            is_waiting: entry.is_none(),
            entry,
        };
        self.bodies.insert(self.begun, body);
        self.admit();
        self.begun
    }

    fn stall(&mut self, number: usize, kept_bytes: usize) {
        let progress = Progress {
            received_bytes: kept_bytes as u64,
            stalled_for: Duration::ZERO,
        };
        let entry = self.bodies.get_mut(&number).and_then(|body| body.entry.as_mut()).expect("it runs");
        self.ledger.stall(entry, kept_bytes, progress, number, self.now);
        self.admit();
    }

    fn suspend(&mut self, number: usize) {
        let entry = self.bodies.get_mut(&number).and_then(|body| body.entry.as_mut()).expect("it runs");
        self.ledger.suspend(entry, 0);
        self.admit();
    }

    fn go_on(&mut self, number: usize) {
        let body = self.bodies.get_mut(&number).expect("it exists");
        body.is_waiting = true;
        self.ledger
            .enqueue_again(body.entry.as_ref().expect("it has run"), number, self.now);
        self.admit();
    }

    fn end(&mut self, number: usize) {
        if let Some(entry) = self.bodies.remove(&number).and_then(|body| body.entry) {
            self.ledger.release(entry);
        }
        self.admit();
    }

    fn admit(&mut self) {
        while let Some((number, admitted)) = self.ledger.admit(|number| !self.bodies.contains_key(number)) {
            let body = self.bodies.get_mut(&number).expect("it has not given up");
            body.is_waiting = false;
            match &mut body.entry {
                Some(entry) => self.ledger.resume(entry, admitted),
                None => body.entry = Some(admitted),
            }
        }
        assert_eq!(self.held_by(|_| true) + self.ledger.pool.left, MEMORY);
    }

    fn held_by(&self, is_wanted: impl Fn(&Body) -> bool) -> usize {
        let entries = self.bodies.values().filter(|body| is_wanted(body)).flat_map(|body| &body.entry);
        entries.map(Entry::bytes).sum()
    }

    /// Lets all bodies end that run, or that come to run.
    fn finish_running(&mut self, is_kept: impl Fn(usize) -> bool) {
        while let Some(number) = self.all(is_running).into_iter().find(|number| !is_kept(*number)) {
            self.end(number);
        }
    }
}

proptest! {
    #[test]
    fn every_body_ends_once_its_client_goes_on_and_nothing_stays_taken(events in events(20, any_direction())) {
        let mut core = Core::after(events);
        core.all(is_paused).into_iter().for_each(|number| core.go_on(number));
        core.finish_running(|_| false);
        prop_assert_eq!(core.bodies.len(), 0);
        let ledger = core.ledger;
        prop_assert_eq!((ledger.pool.common_bytes(), ledger.spare_bytes()), (MEMORY / 4 * 3, MEMORY / 2));
        prop_assert!(ledger.waiting.holders() == 0 && (0..20).all(|number| !ledger.stalls.has_any_of(user(number))));
    }

    #[test]
    fn no_uploads_take_the_reserve_of_readers(events in events(20, Just(Upload))) {
        let mut core = Core::after(events);
        let is_small = |body: &Body| body.entry.as_ref().is_some_and(|entry| entry.usage == Usage::Other);
        core.all(is_small).into_iter().for_each(|number| core.end(number));
        for (user, direction, bytes) in [(0, Download, MIB), (1, Download, MIB), (2, Upload, SMALL_BYTES)] {
            let number = core.begin(user, direction, bytes);
            prop_assert!(!core.bodies[&number].is_waiting);
        }
        prop_assert!(core.ledger.take_span(user(0), MIB / 2).is_some());
    }

    #[test]
    fn another_user_gets_a_turn_although_no_stalled_client_ever_goes_on(events in events(20, any_direction())) {
        let mut core = Core::after(events);
        let newcomer = core.begin(20, Upload, STRIPE);
        core.apply(Event::Second);
        core.finish_running(|number| number == newcomer);
        prop_assert!(!core.bodies[&newcomer].is_waiting);
    }

    #[test]
    fn the_uploads_of_a_user_who_is_alone_are_neither_revoked_nor_delayed_within_a_stripe(events in events(1, Just(Upload))) {
        let is_small = |event: &Event| matches!(event, Event::Begin(.., SMALL_BYTES));
        let mut core = Core::after(events.into_iter().filter(|event| !is_small(event)).collect());
        for number in core.all(|body| is_paused(body) && is_stalled(body)) {
            core.go_on(number);
        }
        prop_assert_eq!((core.revoked, core.all(is_stalled).len()), (0, 0));
    }

    #[test]
    fn users_take_turns_until_their_shares_are_equal(counts in prop::collection::vec(6..30_u8, 1..7)) {
        let mut core = Core::after(Vec::new());
        for (user, count) in counts.iter().enumerate() {
            (0..*count).for_each(|_| core.apply(Event::Begin(user as u8, Upload, STRIPE)));
        }
        for _ in 0..12 {
            core.apply(Event::Second);
            for number in core.all(is_running) {
                if core.ledger.must_yield(core.bodies[&number].entry.as_ref().expect("it runs"), Upload, core.now) {
                    core.suspend(number);
                    core.go_on(number);
                }
            }
        }
        let shares: Vec<usize> = (0..counts.len() as u8).map(|user| core.held_by(|body| body.user == user) / STRIPE).collect();
        prop_assert!(shares.iter().all(|share| share.abs_diff(6 / counts.len()) <= 1 && *share > 0), "{shares:?}");
    }
}

#[test]
fn the_uploads_that_would_lose_least_are_revoked_and_each_user_keeps_one() {
    let mut core = Core::after(Vec::new());
    let uploads = [0, 0, 0, 0, 0, 1].map(|user| core.begin(user, Upload, STRIPE));
    for (number, pieces) in uploads.into_iter().zip([8, 7, 8, 8, 7, 6]) {
        core.stall(number, pieces * PIECE);
    }
    core.apply(Event::Second);
    assert_eq!(core.revoked, 0, "nobody needs the memory");
    let newcomer = core.begin(2, Upload, STRIPE);
    core.apply(Event::Second);
    assert_eq!(core.all(|_| true), [uploads[0], uploads[2], uploads[3], uploads[5], newcomer]);
}

fn ledger(bytes: usize) -> Ledger<(), ()> {
    Ledger::new(bytes)
}

#[test]
fn little_is_read_ahead_however_much_memory_there_is() {
    let mut ledger = ledger(1 << 30);
    let one = ledger.take_ahead(User::NODE, AHEAD_BYTES - MIB).expect("it is within the limit");
    assert!(ledger.take_ahead(User::NODE, 2 * MIB).is_none());
    assert!(ledger.take_spare(2 * MIB).is_some(), "what a client waits for is not read ahead");
    ledger.release(one);
    assert!(ledger.take_ahead(User::NODE, AHEAD_BYTES).is_some());
}

#[test]
fn bodies_have_more_than_what_they_need_only_where_others_find_theirs() {
    let mut ledger = ledger(8 * MIB);
    assert_eq!([4 * MIB, 1].map(|bytes| ledger.take_spare(bytes).is_some()), [true, false]);
    let needs = [MIB, MIB, MIB, SMALL_BYTES].map(|bytes| ledger.take_need(User::NODE, Upload, bytes).is_some());
    assert_eq!(needs, [true, true, false, true]);
}

#[test]
fn readers_share_a_reserve_that_uploads_neither_take_nor_wait_for() {
    let mut ledger = ledger(32 * MIB);
    ledger.add_reader(User::NODE);
    assert_eq!(ledger.share_of_reader(User::NODE), 16 * MIB, "all that is spare");
    let mut uploads: Vec<Entry> = std::iter::from_fn(|| ledger.take_need(User::NODE, Upload, STRIPE)).collect();
    ledger.add_reader(User::NODE);
    assert_eq!((uploads.len(), ledger.share_of_reader(User::NODE)), (12, 3 * MIB));
    let spans = [3 * MIB, 3 * MIB, 1].map(|bytes| ledger.take_span(User::NODE, bytes).is_some());
    assert_eq!(spans, [true, true, false]);
    ledger.release(uploads.remove(0));
    let needs = [STRIPE, SMALL_BYTES].map(|bytes| ledger.take_need(User::NODE, Upload, bytes).is_some());
    assert_eq!(needs, [true; 2]);
}

#[test]
fn oversized_bodies_are_admitted_one_at_a_time_along_with_small_ones() {
    let mut ledger = ledger(MIB);
    let [small, one, other] = [SMALL_BYTES, 10 * MIB, 10 * MIB].map(|bytes| ledger.take_need(User::NODE, Upload, bytes));
    assert!(small.is_some() && other.is_none());
    ledger.release(one.expect("there is room"));
    assert!(ledger.take_need(User::NODE, Upload, 10 * MIB).is_some());
}

#[test]
fn many_readers_of_one_user_leave_spans_to_another() {
    let (mut ledger, [busy, other]) = (ledger(32 * MIB), [0, 1].map(user));
    (0..63).for_each(|_| ledger.add_reader(busy));
    ledger.add_reader(other);
    let spans = std::iter::from_fn(|| ledger.take_span(busy, MIB)).count();
    assert_eq!((spans, ledger.share_of_reader(other)), (13, 8 * MIB));
    assert!(ledger.share_of_reader(busy) < MIB && ledger.take_span(other, 3 * MIB).is_some());
}

#[test]
fn a_download_that_has_begun_goes_on_when_new_bodies_get_nothing() {
    let mut core = Core::after(Vec::new());
    let paused = core.begin(0, Download, PIECE);
    core.suspend(paused);
    (1..100).for_each(|user| core.apply(Event::Begin(user, Download, PIECE)));
    let last = core.begun;
    core.go_on(paused);
    assert_eq!([paused, last].map(|number| core.bodies[&number].is_waiting), [false, true]);
}
