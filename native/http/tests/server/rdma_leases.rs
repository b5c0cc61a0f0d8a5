//! S3 over RDMA: transfers stay within the client's credit, and stop when it closes its connection.

use crate::client::Ask;
use crate::rdma::{ROOM, TOKEN, get, pattern, store};
use crate::world::{World, with_server};
use bytes::Bytes;
use futures_util::FutureExt;
use futures_util::future::{LocalBoxFuture, join};
use openlake_fabric::{FabricError, Opening, Region, Regions, RemoteRegion};
use openlake_io::Runtime;
use std::cell::Cell;
use std::rc::Rc;
use std::time::Duration;

const CREDIT: &str = "x-openlake-rdma-credit";

/// A region that counts its transfers, and can hold them up.
#[derive(Clone)]
struct Gauge {
    runtime: Runtime,
    counts: Rc<Counts>,
}

#[derive(Default)]
struct Counts {
    started_bytes: Cell<usize>,
    in_flight_bytes: Cell<usize>,
    most_bytes: Cell<usize>,
    is_held: Cell<bool>,
}

fn gauge(world: &World) -> Rc<Counts> {
    let (runtime, counts) = (world.runtime.clone(), Rc::<Counts>::default());
    world.server.set_regions(Rc::new(Gauge {
        runtime,
        counts: counts.clone(),
    }));
    counts
}

impl Gauge {
    async fn transfer(self, bytes: usize) {
        let counts = &self.counts;
        counts.started_bytes.set(counts.started_bytes.get() + bytes);
        counts.in_flight_bytes.set(counts.in_flight_bytes.get() + bytes);
        counts.most_bytes.set(counts.most_bytes.get().max(counts.in_flight_bytes.get()));
        self.runtime.sleep(Duration::from_millis(1)).await;
        while counts.is_held.get() {
            self.runtime.sleep(Duration::from_millis(1)).await;
        }
        counts.in_flight_bytes.set(counts.in_flight_bytes.get() - bytes);
    }
}

impl Regions for Gauge {
    fn open<'a>(&'a self, _region: &'a RemoteRegion) -> Opening<'a> {
        let region: Rc<dyn Region> = Rc::new(self.clone());
        Box::pin(std::future::ready(Ok(region)))
    }
}

impl Region for Gauge {
    fn write(&self, _offset: u64, bytes: Bytes) -> LocalBoxFuture<'static, Result<(), FabricError>> {
        self.clone().transfer(bytes.len()).map(Ok).boxed_local()
    }

    fn read(&self, _offset: u64, length: usize) -> LocalBoxFuture<'static, Result<Bytes, FabricError>> {
        let read = self.clone().transfer(length);
        read.map(move |()| Ok(Bytes::from(vec![0; length]))).boxed_local()
    }
}

#[test]
fn downloads_and_uploads_stay_within_the_credit() {
    with_server(async |world: World| {
        store(&world, &pattern(ROOM)).await;
        for ask in [get(), Ask::new("PUT", "/bucket/other").header("x-amz-rdma-token", TOKEN)] {
            let counts = gauge(&world);
            let answer = world.ask(ask.header(CREDIT, "10000")).await;
            assert_eq!(answer.header("x-amz-rdma-reply"), Some("200"), "{}", answer.text());
            assert_eq!(counts.started_bytes.get(), ROOM);
            assert!(counts.most_bytes.get() <= 10_000, "{}", counts.most_bytes.get());
        }
    });
}

#[test]
fn an_invalid_credit_is_refused() {
    with_server(async |world: World| {
        store(&world, b"0123456789").await;
        for credit in ["4095", "-1", "1MiB"] {
            let answer = world.ask(get().header(CREDIT, credit)).await;
            assert_eq!(answer.error(), (400, "InvalidArgument".to_owned()), "{credit}");
            assert!(answer.text().contains(CREDIT), "{}", answer.text());
        }
    });
}

#[test]
fn no_write_starts_after_the_client_has_closed_its_connection() {
    with_server(async |world: World| {
        store(&world, &pattern(ROOM)).await;
        let counts = gauge(&world);
        counts.is_held.set(true);
        let connection = world.client().await;
        connection.send(get().header(CREDIT, "10000").bytes(&connection.signer())).await;
        world.wait_until(|| counts.started_bytes.get() > 0).await;
        drop(connection);
        counts.is_held.set(false);
        world.wait_for_requests(2).await;
        assert!(counts.started_bytes.get() < ROOM, "{}", counts.started_bytes.get());
    });
}

#[test]
fn the_first_write_starts_while_the_drives_are_still_reading() {
    with_server(async |world: World| {
        store(&world, &pattern(ROOM)).await;
        let (counts, is_stalled) = (gauge(&world), Rc::new(Cell::new(true)));
        world.memory.0.borrow_mut().stall = Some((world.runtime.clone(), is_stalled.clone()));
        let resume = async {
            world.wait_until(|| counts.started_bytes.get() > 0).await;
            is_stalled.set(false);
        };
        let (answer, ()) = join(world.ask(get()), resume).await;
        assert_eq!(answer.header("x-amz-rdma-reply"), Some("200"));
    });
}
