//! Who waits for the control plane, and for how long.

use super::*;
use futures_util::FutureExt;
use futures_util::future::{Either, join_all, select};
use openlake_io::{SimOptions, SimWorld};
use openlake_object::RequestAccount;
use openlake_qos::User;
use std::sync::Mutex;

/// A control plane that replies only when the test does.
#[derive(Default)]
struct Asked(Mutex<Vec<u64>>);

impl ControlPlane for Asked {
    fn ask(&self, id: u64, _message: ControlMessage) {
        self.0.lock().expect("no test panics with it").push(id);
    }
    fn notice(&self, _kind: crate::NoticeKind, _message: String) {}
}

fn request() -> ControlRequest {
    ControlRequest {
        request_id: String::new(),
        method: "GET".to_owned(),
        is_form: false,
        bucket: None,
        key: None,
        query: Vec::new(),
        headers: Vec::new(),
        body: Default::default(),
        access_key: String::new(),
        principal: String::new(),
        session: None,
        terms: None,
    }
}

fn reply() -> ControlReply {
    ControlReply {
        status: 200,
        headers: Vec::new(),
        body: Default::default(),
        operation: String::new(),
    }
}

/// Runs a test with the port of a core in simulated time.
fn with_port<Test: Future<Output = ()>>(test: impl FnOnce(Runtime, Rc<ControlPort>, Arc<Asked>) -> Test + 'static) {
    let world = SimWorld::new(1, SimOptions::default());
    let runtime = world.start_node(0, [127, 0, 0, 1].into());
    let (own, asked) = (runtime.clone(), Arc::new(Asked::default()));
    let test = async move {
        let port = ControlPort::start(&own, 0, asked.clone(), Arc::new(ControlShared::new(1)));
        test(own, port, asked).await;
    };
    world.run(&runtime, test, Duration::from_secs(600));
}

/// Answers one request after another, each after `pause`, and sends no heartbeat.
async fn answer_all(runtime: &Runtime, port: &ControlPort, asked: &Asked, pause: Duration, count: usize) {
    for _ in 0..count {
        runtime.sleep(pause).await;
        let next = asked.0.lock().expect("no test panics with it").remove(0);
        port.reply(next, reply());
    }
}

#[test]
fn a_control_plane_that_is_too_busy_for_its_heartbeat_is_not_taken_for_a_hung_one() {
    with_port(async |runtime, port, asked| {
        // More than may be asked at once, and 16 seconds of work.
        let requests = join_all((0..400).map(|_| port.ask(request())));
        let work = answer_all(&runtime, &port, &asked, Duration::from_millis(40), 400);
        let (replies, ()) = futures_util::join!(requests, work);
        assert!(replies.iter().all(Result::is_ok));
    });
}

#[test]
fn a_hung_control_plane_is_noticed_after_two_seconds() {
    with_port(async |runtime, port, _asked| {
        let first = port.ask(request());
        let late = async {
            runtime.sleep(Duration::from_secs(3)).await;
            port.ask(request()).now_or_never()
        };
        let (first, late) = futures_util::join!(first, late);
        assert!(matches!(first, Err(NoReply::Silent)), "it was asked");
        assert!(matches!(late, Some(Err(NoReply::Busy))), "it is refused at once");
    });
}

#[test]
fn what_does_not_fit_into_the_queue_is_refused_at_once() {
    with_port(async |runtime, port, asked| {
        let fitting = WAITING_PER_CORE + QUEUED_PER_CORE;
        let requests = join_all((0..fitting).map(|_| port.ask(request())));
        let others = async {
            // The ones above come first.
            runtime.sleep(Duration::from_millis(1)).await;
            let refused = port.ask(request()).now_or_never();
            assert!(matches!(refused, Some(Err(NoReply::Busy))));
            answer_all(&runtime, &port, &asked, Duration::from_millis(2), fitting).await;
        };
        let (replies, ()) = futures_util::join!(requests, others);
        assert!(replies.iter().all(Result::is_ok));
    });
}

/// Lists a bucket as a user, whose client is connected while `is_connected` says so.
async fn list(port: &ControlPort, user: &str, is_connected: bool) -> Result<ControlReply, NoReply> {
    let account = RequestAccount::new(move || is_connected, None);
    account.user.set(User::named(user));
    let bucket = Some("bucket".to_owned());
    account
        .run(pin!(async { port.ask(ControlRequest { bucket, ..request() }).await }))
        .await
}

fn asked_count(asked: &Asked) -> usize {
    asked.0.lock().expect("no test panics with it").len()
}

#[test]
fn a_listing_passes_those_of_a_busy_user() {
    with_port(async |runtime, port, asked| {
        let busy = join_all((0..64).map(|_| list(&port, "busy", true)));
        let other = async {
            runtime.sleep(Duration::from_millis(1)).await;
            let began = runtime.now();
            list(&port, "other", true).await.expect("it is answered");
            runtime.now().since(began)
        };
        let page = Duration::from_millis(10);
        let (_, waited, ()) = futures_util::join!(busy, other, answer_all(&runtime, &port, &asked, page, 65));
        assert!(waited <= 6 * page, "{waited:?}");
    });
}

#[test]
fn two_users_share_a_saturated_control_plane_whatever_their_connections() {
    with_port(async |runtime, port, asked| {
        let (start, end) = [2, 6].map(|seconds| runtime.now().after(Duration::from_secs(seconds))).into();
        let replies_of = async |user: &str, connections: usize| {
            let connection = async |_| {
                let mut replies = 0;
                while runtime.now() < end {
                    list(&port, user, true).await.expect("it is answered");
                    replies += u32::from(runtime.now() >= start);
                }
                replies
            };
            join_all((0..connections).map(connection)).await.iter().sum::<u32>()
        };
        let users = pin!(async { futures_util::join!(replies_of("other", 4), replies_of("busy", 64)) });
        let work = pin!(answer_all(&runtime, &port, &asked, Duration::from_micros(500), usize::MAX));
        let Either::Left(((few, many), _)) = select(users, work).await else {
            unreachable!("the control plane does not end")
        };
        assert!(3 * few.min(many) >= few + many && few + many >= 7_500, "{few} and {many}");
    });
}

#[test]
fn small_listings_of_one_user_run_side_by_side() {
    with_port(async |runtime, port, asked| {
        let (first, ()) = futures_util::join!(list(&port, "user", true), answer_all(&runtime, &port, &asked, CHECK_EVERY, 1));
        let more = join_all((0..100).map(|_| list(&port, "user", true)));
        assert!(first.is_ok() && runtime.timeout(CHECK_EVERY, more).await.is_err());
        assert_eq!(asked_count(&asked), 100);
    });
}

#[test]
fn a_listing_whose_client_has_gone_while_it_queued_is_not_started() {
    with_port(async |runtime, port, asked| {
        let listings = join_all((0..20).map(|_| list(&port, "user", false)));
        let (replies, ()) = futures_util::join!(listings, answer_all(&runtime, &port, &asked, Duration::from_millis(110), 4));
        assert_eq!((replies.iter().flatten().count(), asked_count(&asked)), (4, 0));
    });
}
