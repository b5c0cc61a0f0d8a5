//! Requests of a coordinator that does not know of a seal or a handoff. Every family leaves set 0 for set 1.

use crate::support::acceptor::Acceptor;
use crate::support::body::{SlowBody, TestBody, collect, pattern};
use crate::support::run;
use crate::support::upload::{KEY, metadata, part};
use futures_util::FutureExt;
use futures_util::future::{LocalBoxFuture, join, ready};
use openlake_drive::{Answer, Ballot, HandoffState, Move, Placement, Placements, Position, Request, Residence, Route, Seal, StagePart};
use openlake_io::Runtime;
use openlake_object::{
    Access, BucketView, Condition, Listing, NodeState, ObjectInfo, PartRange, PutTarget, Slots, Store, StoreError, StoreOptions,
    TouchedListener, Versioning,
};
use openlake_peer::{CallError, ClusterLayout, Fence, Fences, NodeAnswer, NodeRequest, SetLayout, SlotId, SlotPlace};
use std::cell::{Cell, RefCell};
use std::rc::Rc;
use std::sync::Arc;
use std::time::Duration;

const DEADLINE: Duration = Duration::from_secs(2);
const PAUSE: Duration = Duration::from_millis(50);
const EPOCH: u32 = 2;

/// Two sets of 2+2, the first of which admits requests as its drives would.
struct Sets {
    runtime: Runtime,
    layout: RefCell<Arc<ClusterLayout>>,
    drives: [RefCell<[Acceptor; 4]>; 2],
    source: RefCell<HandoffState>,
    boots: Cell<u32>,
}

fn placements() -> Placements {
    let from = Placement(vec![(0, 100)]);
    Placements {
        epoch: EPOCH,
        moves: vec![Move { epoch: EPOCH, from }],
        last: Placement(vec![(1, 100)]),
    }
}

fn layout(placements: Placements) -> Arc<ClusterLayout> {
    let weighted = u32::from(placements.epoch != 0);
    let set = |id: u32| SetLayout {
        id,
        data: 2,
        parity: 2,
        write_quorum: None,
        weight: if id == weighted { 100 } else { 0 },
        slots: (0..4).map(|node| SlotPlace { node, drive: id }).collect(),
    };
    Arc::new(ClusterLayout {
        epoch: placements.epoch.max(1),
        hash: [0; 16],
        write_offs: Vec::new(),
        sets: vec![set(0), set(1)],
        placements,
        nodes: Vec::new(),
    })
}

impl Sets {
    /// Before the move.
    fn new(runtime: &Runtime) -> Rc<Sets> {
        Rc::new(Sets {
            runtime: runtime.clone(),
            layout: RefCell::new(layout(Placements::default())),
            drives: Default::default(),
            source: RefCell::default(),
            boots: Cell::new(0),
        })
    }
    fn moving(runtime: &Runtime) -> Rc<Sets> {
        let sets = Sets::new(runtime);
        sets.enter();
        sets
    }
    /// A coordinator that knows no cursors.
    fn store(self: &Rc<Self>) -> Store {
        self.boots.set(self.boots.get() + 1);
        let options = StoreOptions {
            node: 0,
            boot: self.boots.get(),
            deadline: DEADLINE,
            body_bytes: 64 << 20,
            state: NodeState::new(Arc::default(), Arc::new(Fences::default())),
            slots: Vec::new(),
            drives: Vec::new(),
        };
        Store::over(&self.runtime, self.clone(), options)
    }
    fn enter(&self) {
        self.layout.replace(layout(placements()));
        self.change(Position::START, None);
    }
    fn seal(&self) {
        let end = Position::END;
        self.change(Position::START, Some(Seal { index: 0, end }));
    }
    /// Copies, hands off and purges at once.
    fn hand_off(&self) {
        self.drives[0].swap(&self.drives[1]);
        self.change(Position::END, None);
    }
    fn change(&self, cursor: Position, seal: Option<Seal>) {
        let mut state = self.source.borrow_mut();
        state.sequence += 1;
        (state.placements, state.positions, state.seal) = (placements(), vec![cursor], seal);
    }
    fn handle(&self, slot: SlotId, route: Route, request: Request) -> Answer {
        let state = self.source.borrow();
        let is_gated = slot.set == 0 && state.sequence > 0;
        let redirect = || Answer::Redirect(Box::new(state.cursors()));
        let is_stage = matches!(request, Request::Stage(_));
        if let Request::Read { key, .. }
        | Request::Prepare { key, .. }
        | Request::Accept { key, .. }
        | Request::Stage(StagePart { key, .. }) = &request
            && is_gated
        {
            match state.residence(0, key) {
                _ if route.epoch < EPOCH => return redirect(),
                Residence::Moved => return redirect(),
                Residence::Sealed if !is_stage => return Answer::Sealed,
                _ => {}
            }
        }
        match self.drives[slot.set as usize].borrow_mut()[usize::from(slot.slot)].handle(request) {
            Answer::Page { .. } if is_gated && route.epoch < EPOCH => redirect(),
            page @ Answer::Page { .. } if is_gated => Answer::RoutedPage {
                cursors: Box::new(state.cursors()),
                page: Box::new(page),
            },
            answer => answer,
        }
    }
}

impl Slots for Sets {
    fn layout(&self) -> Arc<ClusterLayout> {
        self.layout.borrow().clone()
    }
    fn call(
        &self,
        slot: SlotId,
        _: Option<Fence>,
        route: Route,
        request: Request,
        _: Duration,
    ) -> LocalBoxFuture<'static, Result<Answer, CallError>> {
        let (answer, runtime) = (self.handle(slot, route, request), self.runtime.clone());
        async move {
            runtime.sleep(Duration::from_micros(100)).await;
            Ok(answer)
        }
        .boxed_local()
    }
    fn send(&self, slot: SlotId, request: Request) {
        self.handle(slot, Route::default(), request);
    }
    fn is_reachable(&self, _: SlotId) -> bool {
        true
    }
    fn all_speak(&self, _: u8) -> bool {
        true
    }
    fn forgotten(&self, _: SlotId) -> Option<Ballot> {
        None
    }
    fn hedge_after(&self, _: SlotId) -> Duration {
        Duration::from_millis(2)
    }
    fn call_node(&self, _: u32, _: NodeRequest, _: Duration) -> LocalBoxFuture<'static, Result<NodeAnswer, CallError>> {
        ready(Err(CallError::Lost)).boxed_local()
    }
    fn on_touched(&self, _: TouchedListener) {}
}

fn bucket() -> BucketView {
    BucketView {
        id: 7,
        revision: Ballot::ZERO,
        versioning: Versioning::Off,
        access: Access::Owner,
        signer: None,
        link: None,
        cache: None,
    }
}

fn target(condition: Condition) -> PutTarget {
    let (bucket, key) = (bucket(), KEY.clone());
    PutTarget { bucket, key, condition }
}

async fn put(store: &Store, bytes: &[u8], condition: Condition) -> Result<ObjectInfo, StoreError> {
    store.put(target(condition), &mut TestBody::new(bytes, 100_000, [1; 16])).await
}

async fn get(store: &Store) -> Result<Vec<u8>, StoreError> {
    collect(store.get(bucket(), &KEY, None, None).await?.3).await
}

/// Runs `change` while `request` is in progress.
async fn during<T>(sets: &Sets, request: impl Future<Output = T>, change: impl FnOnce(&Sets)) -> T {
    let later = async {
        sets.runtime.sleep(PAUSE).await;
        change(sets);
    };
    join(request, later).await.0
}

#[test]
fn a_stale_coordinator_reads_and_writes_in_the_new_home() {
    run(|runtime| async move {
        let (sets, large) = (Sets::moving(&runtime), pattern(1, 3 << 20));
        let first = put(&sets.store(), b"first", Condition::None).await.expect("put");
        sets.hand_off();
        assert_eq!(get(&sets.store()).await.as_deref(), Ok(&b"first"[..]));
        assert_eq!(
            sets.store().head(bucket(), &KEY, None).await.map(|info| info.version),
            Ok(first.version)
        );
        put(&sets.store(), &large, Condition::Version(first.version))
            .await
            .expect("no byte went to set 0");
        assert!(get(&sets.store()).await == Ok(large));
        sets.store().delete(target(Condition::None)).await.expect("delete");
        assert_eq!(get(&sets.store()).await, Err(StoreError::NoSuchKey));
    });
}

#[test]
fn a_small_write_waits_for_a_seal_and_then_follows_the_family() {
    for end_of_seal in [Sets::hand_off, Sets::enter] {
        run(|runtime| async move {
            let sets = Sets::moving(&runtime);
            let store = sets.store();
            // The seal begins after the home was confirmed, while the body arrives.
            let mut body = SlowBody::new(TestBody::new(b"small", 5, [1; 16]), &runtime, 2 * PAUSE);
            let changes = async {
                during(&sets, runtime.sleep(10 * PAUSE), Sets::seal).await;
                end_of_seal(&sets);
            };
            let began = runtime.now();
            let writing = async { (store.put(target(Condition::None), &mut body).await, runtime.now().since(began)) };
            let ((written, took), ()) = join(writing, changes).await;
            assert!(written.is_ok() && took >= 10 * PAUSE, "{written:?} after {took:?}");
            assert_eq!(get(&sets.store()).await.as_deref(), Ok(&b"small"[..]));
        });
    }
}

#[test]
fn a_write_that_stays_sealed_is_a_definite_failure() {
    run(|runtime| async move {
        let sets = Sets::moving(&runtime);
        sets.seal();
        let written = put(&sets.store(), b"small", Condition::None).await;
        assert!(matches!(written, Err(StoreError::Unavailable(_))), "{written:?}");
    });
}

#[test]
fn a_streamed_body_is_not_replayed() {
    run(|runtime| async move {
        let sets = Sets::moving(&runtime);
        let store = sets.store();
        let mut body = SlowBody::new(TestBody::new(&pattern(1, 3 << 20), 1 << 20, [1; 16]), &runtime, 2 * PAUSE);
        let written = during(&sets, store.put(target(Condition::None), &mut body), Sets::hand_off).await;
        assert_eq!(written.err(), Some(StoreError::Moved));
        assert_eq!(get(&store).await, Err(StoreError::NoSuchKey));
    });
}

#[test]
fn a_write_continues_when_its_set_enters_a_layout() {
    run(|runtime| async move {
        let (sets, bytes) = (Sets::new(&runtime), pattern(1, 3 << 20));
        let store = sets.store();
        let mut body = SlowBody::new(TestBody::new(&bytes, 1 << 20, [1; 16]), &runtime, 2 * PAUSE);
        during(&sets, store.put(target(Condition::None), &mut body), Sets::enter)
            .await
            .expect("put");
        assert!(get(&store).await == Ok(bytes));
    });
}

#[test]
fn a_download_continues_in_the_new_home_after_the_purge() {
    run(|runtime| async move {
        let (sets, bytes) = (Sets::moving(&runtime), pattern(1, 8 << 20));
        put(&sets.store(), &bytes, Condition::None).await.expect("put");
        let (.., body) = sets.store().get(bucket(), &KEY, None, None).await.expect("opened");
        sets.hand_off();
        assert!(collect(body).await == Ok(bytes));
    });
}

#[test]
fn an_upload_is_continued_completed_and_read_across_a_handoff() {
    for step in 0..4 {
        run(move |runtime| async move {
            let (sets, bytes) = (Sets::moving(&runtime), pattern(1, 6 << 20));
            let store = sets.store();
            let hand_off_at = |now: u32| (now == step).then(|| sets.hand_off());
            let upload = store.create_upload(bucket(), &KEY, metadata()).await.expect("upload");
            let first = part(&store, bucket(), upload, 1, &bytes[..5 << 20]).await.expect("part 1");
            hand_off_at(0);
            let second = part(&store, bucket(), upload, 2, &bytes[5 << 20..]).await.expect("part 2");
            hand_off_at(1);
            let listed = store.list_parts(bucket(), &KEY, upload, PartRange::ALL).await.expect("parts");
            assert_eq!(listed.parts.len(), 2, "step {step}");
            hand_off_at(2);
            let parts = [first, second];
            store
                .complete_upload(bucket(), &KEY, upload, &parts, Condition::None)
                .await
                .expect("complete");
            let (.., body) = store.get(bucket(), &KEY, None, None).await.expect("opened");
            hand_off_at(3);
            assert!(collect(body).await.as_ref() == Ok(&bytes), "step {step}");
        });
    }
}

#[test]
fn a_listing_shows_a_family_that_has_moved_once() {
    run(|runtime| async move {
        let sets = Sets::moving(&runtime);
        put(&sets.store(), b"small", Condition::None).await.expect("put");
        sets.hand_off();
        let page = sets.store().list(bucket(), Listing::new(b"", b"", b"", 10)).await.expect("list");
        assert_eq!(page.rows.iter().map(|row| &row.key).collect::<Vec<_>>(), [&KEY]);
    });
}
