//! Many peers on one endpoint, over libfabric's TCP provider: they share it, and the failure of one does not affect the others.

use bytes::Bytes;
use futures_channel::oneshot;
use futures_util::FutureExt;
use openlake_fabric::{Access, Binding, Fabric, Library, LocalRegion, MemoryKind, Offers, Regions, probe};
use openlake_io::{AlignedBuffer, EngineKind, Runtime, skip_test};
use std::net::Ipv4Addr;
use std::sync::{Arc, Once, mpsc};

const HELLO: Bytes = Bytes::from_static(b"hello");

fn library() -> Option<Arc<Library>> {
    static ENVIRONMENT: Once = Once::new();
    // SAFETY: every test passes here before it does anything else, so no other thread reads the environment.
    ENVIRONMENT.call_once(|| unsafe {
        std::env::set_var("FI_AV_REMOVE_CLEANUP", "1");
        std::env::set_var("FI_OFI_RXM_MSG_RX_SIZE", "8");
    });
    let loaded = Library::load(Vec::new()).inspect_err(|error| skip_test(&error.to_string()));
    loaded.ok().map(Arc::new)
}

/// Runs a test with a library for the fabric under test, and another for its peers.
fn run(test: impl AsyncFnOnce(&Runtime, Arc<Library>, Arc<Library>)) {
    let (Some(own), Some(others)) = (library(), library()) else {
        return;
    };
    let runtime = Runtime::new(EngineKind::Poll).expect("it works everywhere");
    runtime.run(test(&runtime, own.clone(), others.clone()));
    runtime.shutdown();
    own.settle();
    others.settle();
}

async fn offers_at(runtime: &Runtime, library: &Arc<Library>, host: u8) -> Offers {
    let binding = Binding::Tcp(Ipv4Addr::new(127, 0, 0, host).into());
    Offers::open(runtime, library, binding, Access::ReadAndWrite)
        .await
        .expect("a provider")
}

#[test]
fn peers_at_different_addresses_share_one_endpoint() {
    run(async |runtime, own, others| {
        let fabric = Fabric::new(runtime, own.clone());
        let mut open = Vec::new();
        for host in 1..=12 {
            let offers = offers_at(runtime, &others, host).await;
            let offered = offers.offer(AlignedBuffer::with_capacity(5), 5).expect("it is registered");
            let region = fabric.open(offered.remote()).await.expect("it has a route");
            region.write(0, HELLO).await.expect("it arrives");
            assert_eq!(offered.bytes(5), HELLO);
            open.push((offered, region));
        }
        assert_eq!(own.devices().values().sum::<usize>(), 1);
    });
}

#[test]
fn a_stalled_peer_is_disconnected_alone_and_then_declined() {
    run(async |runtime, own, others| {
        let ((announce, announced), (stall, stalls)) = (oneshot::channel(), oneshot::channel::<()>());
        let ((confirm, confirmed), (end, ends)) = (oneshot::channel::<()>(), mpsc::channel::<()>());
        let library = others.clone();
        let client = std::thread::spawn(move || {
            let runtime = Runtime::new(EngineKind::Poll).expect("it works everywhere");
            runtime.run(async {
                let offers = offers_at(&runtime, &library, 1).await;
                let offered = offers.offer(AlignedBuffer::with_capacity(5), 5).expect("it is registered");
                announce.send(offered.remote().clone()).expect("the test waits");
                let _ = stalls.await;
                drop(confirm);
                // Blocks the event loop, and with it the provider.
                let _ = ends.recv();
            });
            runtime.shutdown();
        });
        let fabric = Fabric::new(runtime, own);
        let offers = offers_at(runtime, &others, 1).await;
        let offered = offers.offer(AlignedBuffer::with_capacity(5), 5).expect("it is registered");
        let remote = announced.await.expect("the client starts");
        let healthy = fabric.open(offered.remote()).await.expect("it has a route");
        let stalled = fabric.open(&remote).await.expect("it has a route");
        stalled.write(0, HELLO).await.expect("it still responds");
        drop(stall);
        let _ = confirmed.await;

        let mut stuck = stalled.write(0, HELLO);
        let error = loop {
            healthy.write(0, HELLO).await.expect("the other peer is served meanwhile");
            if let Ok(outcome) = runtime.timeout(std::time::Duration::from_millis(100), &mut stuck).await {
                break outcome.expect_err("nothing acknowledges it");
            }
        };
        healthy.write(0, HELLO).await.expect("the endpoint stayed open");
        assert_eq!(fabric.open(&remote).now_or_never().and_then(Result::err), Some(error));
        drop(end);
        client.join().expect("the client ends");
    });
}

#[test]
fn foreign_memory_has_only_the_requested_access_until_it_is_revoked() {
    run(async |runtime, own, others| {
        let offers = offers_at(runtime, &others, 1).await;
        let mut memory = *b"first";
        let start = memory.as_mut_ptr();
        // SAFETY: the array outlives the region, and is read only after it was revoked.
        let foreign = unsafe { offers.offer_foreign(start, 5, MemoryKind::Host, Access::Read) }.expect("it is registered");
        let remote = foreign.remote().clone();
        let fabric = Fabric::new(runtime, own.clone());
        let region = fabric.open(&remote).await.expect("it has a route");
        assert_eq!(region.read(0, 5).await.expect("it may be read"), &b"first"[..]);
        assert!(region.write(0, HELLO).await.is_err());
        assert!(foreign.revoke() && !offers.is_open());

        let fabric = Fabric::new(runtime, own);
        let late = async { fabric.open(&remote).await?.read(0, 5).await };
        let error = late.await.expect_err("the endpoint is closed");
        assert!(error.0.contains("refuse"), "it does not wait for a timeout: {error}");
        assert_eq!(fabric.open(&remote).now_or_never().and_then(Result::err), Some(error));
        assert_eq!(&memory, b"first");
    });
}

#[test]
fn device_memory_is_not_mistaken_for_host_memory() {
    run(async |runtime, _, others| {
        let offers = offers_at(runtime, &others, 1).await;
        let mut memory = [0_u8; 8];
        let kind = MemoryKind::DmaBuf { descriptor: -1, offset: 0 };
        // SAFETY: no peer learns of the region, and the array outlives it.
        let offered = unsafe { offers.offer_foreign(memory.as_mut_ptr(), 8, kind, Access::Write) };
        assert!(offered.is_err());
    });
}

#[test]
fn a_probe_moves_bytes_or_names_the_device() {
    if library().is_none() {
        return;
    }
    let loopback = probe("lo");
    assert_eq!((&*loopback.provider, loopback.outcome), ("tcp;ofi_rxm", Ok(1 << 20)));
    assert!(probe("mlx5_99").outcome.is_err_and(|error| error.0.contains("mlx5_99")));
}
