//! Two users of one core share congested drives equally, however many connections they have, and lose little by sharing.

use crate::support::body::{TestBody, collect, pattern};
use crate::support::run;
use crate::support::world::World;
use futures_util::future::join_all;
use openlake_object::{BucketView, Condition, PutTarget, RequestAccount, Store};
use openlake_qos::User;
use std::pin::pin;
use std::rc::Rc;
use std::time::Duration;

const WARM_UP: Duration = Duration::from_secs(3);
const MEASURED: Duration = Duration::from_secs(6);
const SERVICE_TIME: Duration = Duration::from_millis(10);

#[derive(Clone, Copy, Debug)]
enum Work {
    Get,
    Put,
}

struct Scene {
    world: Rc<World>,
    store: Store,
    bucket: BucketView,
    object: Vec<u8>,
}

impl Scene {
    async fn request(&self, work: Work, connection: usize) {
        let (bucket, key) = (self.bucket, connection.to_string().into());
        match work {
            Work::Get => {
                let (_, _, _, body) = self.store.get(bucket, &key, None, None).await.expect("get");
                assert_eq!(collect(body).await.expect("body").len(), self.object.len());
            }
            Work::Put => {
                let (condition, mut body) = (Condition::None, TestBody::new(&self.object, 256 << 10, [1; 16]));
                self.store.put(PutTarget { bucket, key, condition }, &mut body).await.expect("put");
            }
        }
    }

    /// The requests that a user completes on these connections in the measured time.
    async fn requests_of(&self, user: &str, connections: std::ops::Range<usize>, work: Work) -> u32 {
        let runtime = &self.world.runtime;
        let (account, start) = (RequestAccount::new(|| true, None), runtime.now().after(WARM_UP));
        account.user.set(User::named(user));
        let connection = async |number: usize| {
            let mut completed = 0;
            while runtime.now() < start.after(MEASURED) {
                account.run(pin!(self.request(work, number))).await;
                completed += u32::from((start..start.after(MEASURED)).contains(&runtime.now()));
            }
            completed
        };
        join_all(connections.map(connection)).await.iter().sum()
    }
}

/// Runs `work` on 4 and 64 connections, first of two users and then of one. Returns the requests of the one, and of each of the two.
fn share(work: Work, object_bytes: usize, congest: fn(&World)) -> (u32, u32, u32) {
    run(async move |runtime| {
        let world = World::new(&runtime, 1, 1, 2, 2);
        world.deadline.set(Duration::from_secs(5));
        world.body_bytes.set(256 << 20);
        let store = world.store(0);
        let bucket = store.catalog.create_bucket("bucket").await.expect("create");
        let object = pattern(1, object_bytes);
        let scene = Scene {
            world,
            store,
            bucket,
            object,
        };
        join_all((0..68).map(|connection| scene.request(Work::Put, connection))).await;
        congest(&scene.world);
        let (few, many) = futures_util::join!(scene.requests_of("other", 0..4, work), scene.requests_of("busy", 4..68, work));
        (scene.requests_of("busy", 0..68, work).await, few, many)
    })
}

#[test]
fn neither_user_gets_less_than_a_third_of_congested_drives() {
    for (work, object_bytes) in [(Work::Get, 256 << 10), (Work::Put, 256 << 10), (Work::Put, 1000)] {
        let (alone, few, many) = share(work, object_bytes, |world| world.service_time.set(SERVICE_TIME / 2));
        let is_fair = 3 * few.min(many) >= few + many;
        assert!(
            is_fair && 10 * (few + many) >= 8 * alone,
            "{work:?} of {object_bytes}: {alone} alone, {few} and {many}"
        );
    }
}

#[test]
fn drives_that_are_merely_far_away_keep_their_throughput() {
    let (alone, few, many) = share(Work::Put, 1000, |world| world.delay_answers(0, 4 * SERVICE_TIME));
    assert!(10 * (few + many) >= 8 * alone, "{alone} alone, {few} and {many}");
}
