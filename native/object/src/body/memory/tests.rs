//! Bodies that wait for memory, and clients that lose their leases.

use super::Direction::Upload;
use super::*;
use crate::body::lease::{Client, Revoked};
use crate::requester::account::RequestAccount;
use futures_util::FutureExt;
use openlake_io::{SimOptions, SimWorld};
use std::cell::Cell;
use std::net::Ipv4Addr;

const MIB: usize = 1 << 20;

/// Runs a test in simulated time, with memory for three large bodies of a MiB.
fn with_clients(test: impl AsyncFnOnce(Runtime, Rc<BodyBudget>) + 'static) {
    let world = SimWorld::new(1, SimOptions::default());
    let runtime = world.start_node(0, Ipv4Addr::LOCALHOST.into());
    let own = runtime.clone();
    let test = async move { test(own, BodyBudget::new(4 * MIB)).await };
    world.run(&runtime, test, Duration::from_secs(3600));
}

/// Starts a body that needs a MiB and moves `bytes` every second. Returns when it had to go, in seconds.
fn start_client(runtime: &Runtime, budget: &Rc<BodyBudget>, client: Client, bytes: usize) -> Rc<Cell<Option<u64>>> {
    let gone = Rc::new(Cell::new(None));
    let (told, runtime) = (gone.clone(), runtime.clone());
    let mut hold = budget.try_admit(Upload, MIB).expect("there is room");
    let lease = hold.lease_to(client);
    runtime.clone().spawn(async move {
        let began = runtime.now();
        while let Some(lease) = lease.upgrade() {
            if lease.while_it_lasts(&runtime, runtime.sleep(Duration::from_secs(1))).await == Err(Revoked) {
                told.set(Some(runtime.now().since(began).as_secs()));
                drop(hold);
                return;
            }
            lease.note_moved(bytes);
        }
    });
    gone
}

#[test]
fn a_slow_client_keeps_its_memory_until_others_need_it() {
    with_clients(async |runtime, budget| {
        let slowest = start_client(&runtime, &budget, Client::Sends, 1);
        let slow = start_client(&runtime, &budget, Client::Sends, 10_000);
        let fast = start_client(&runtime, &budget, Client::Sends, 100_000);
        runtime.sleep(Duration::from_secs(600)).await;
        assert_eq!((slowest.get(), slow.get(), fast.get()), (None, None, None));
        let mut holds = Vec::new();
        for (waits_ms, gone) in [(500..=500, [true, false, false]), (500..=1000, [true, true, false])] {
            let began = runtime.now();
            let hold = budget
                .admit(&runtime, Upload, MIB, Duration::from_secs(5))
                .await
                .expect("somebody makes room");
            let waited = runtime.now().since(began);
            assert!(waits_ms.contains(&waited.as_millis()), "{waited:?}");
            assert_eq!([&slowest, &slow, &fast].map(|client| client.get().is_some()), gone);
            holds.push(hold);
        }
        assert!(
            budget.admit(&runtime, Upload, MIB, Duration::from_secs(5)).await.is_none(),
            "the fast one goes on"
        );
    });
}

#[test]
fn every_client_has_a_fair_time_to_begin() {
    with_clients(async |runtime, budget| {
        let clients = [0; 3].map(|bytes| start_client(&runtime, &budget, Client::Sends, bytes));
        assert!(budget.admit(&runtime, Upload, MIB, Duration::from_millis(900)).await.is_none());
        assert!(budget.admit(&runtime, Upload, MIB, Duration::from_secs(2)).await.is_some());
        assert_eq!(clients.iter().filter(|client| client.get().is_some()).count(), 1, "one was enough");
    });
}

#[test]
fn a_reader_may_pause_for_a_minute_and_uploads_go_before_it() {
    with_clients(async |runtime, budget| {
        let readers = [0; 2].map(|bytes| start_client(&runtime, &budget, Client::Reads, bytes));
        let upload = start_client(&runtime, &budget, Client::Sends, 100);
        runtime.sleep(Duration::from_secs(52)).await;
        let hold = budget.admit(&runtime, Upload, MIB, Duration::from_secs(5)).await;
        assert!(hold.is_some() && upload.get().is_some());
        assert!(
            budget.admit(&runtime, Upload, MIB, Duration::from_secs(5)).await.is_none(),
            "both readers stay"
        );
        let hold = budget.admit(&runtime, Upload, MIB, Duration::from_secs(5)).await;
        assert!(hold.is_some() && readers.iter().filter(|reader| reader.get().is_some()).count() == 1);
    });
}

#[test]
fn a_body_that_waits_for_the_server_is_not_slow() {
    with_clients(async |runtime, budget| {
        let mut holds: Vec<Hold> = (0..3).map(|_| budget.try_admit(Upload, MIB).expect("there is room")).collect();
        let lease = holds[0].lease_to(Client::Sends).upgrade().expect("the memory is held");
        assert_eq!(lease.while_it_lasts(&runtime, runtime.sleep(Duration::from_secs(1))).await, Ok(()));
        runtime.sleep(Duration::from_secs(60)).await;
        assert!(budget.admit(&runtime, Upload, MIB, Duration::from_secs(5)).await.is_none());
        assert!(
            lease
                .while_it_lasts(&runtime, async {})
                .now_or_never()
                .is_some_and(|result| result.is_ok())
        );
    });
}

#[test]
fn what_is_dropped_can_be_taken_again() {
    let budget = BodyBudget::new(8 * MIB);
    let (one, two) = (budget.take(3 * MIB), budget.take(3 * MIB));
    assert!(one.is_some() && two.is_none());
    let rest = budget.take(MIB);
    assert!(rest.is_some() && budget.take(1).is_none());
    drop(one);
    assert!(budget.take(3 * MIB).is_some());
}

/// Runs `work` as a request of a user.
async fn as_user<T>(name: &str, work: impl Future<Output = T>) -> T {
    let account = RequestAccount::new(|| true, None);
    account.user.set(User::named(name));
    account.run(std::pin::pin!(work)).await
}

#[test]
fn users_get_the_same_memory_however_many_connections_they_have() {
    with_clients(async |runtime, _| {
        let (budget, end) = (BodyBudget::new(8 * MIB), runtime.now().after(Duration::from_secs(60)));
        let (runtime, budget) = (&runtime, &budget);
        let uploads_of = async |name: &str, connections: u64| {
            let connection = async |number: u64| {
                let mut uploads = 0_u32;
                while runtime.now() < end {
                    let hold = as_user(name, budget.admit(runtime, Upload, MIB, Duration::from_secs(60))).await;
                    runtime.sleep(Duration::from_millis(100 + number % 4)).await;
                    uploads += u32::from(hold.is_some());
                }
                uploads
            };
            futures_util::future::join_all((0..connections).map(connection))
                .await
                .iter()
                .sum::<u32>()
        };
        let (busy, other) = futures_util::join!(uploads_of("busy", 64), uploads_of("other", 4));
        assert!(3 * other >= busy + other && 3 * busy >= busy + other, "{busy} and {other}");
    });
}
