//! Reads and writes local memory regions through the libfabric providers that need no hardware.

use bytes::Bytes;
use openlake_fabric::{Access, Fabric, Library, LocalRegion, Offers, Regions, Wire};
use openlake_io::{AlignedBuffer, EngineKind, Runtime, skip_test};
use std::net::{IpAddr, Ipv4Addr};
use std::sync::Arc;

const LOCAL: IpAddr = IpAddr::V4(Ipv4Addr::LOCALHOST);

fn pattern(length: usize) -> Bytes {
    (0..length).map(|index| (index * 31 + index / 251) as u8).collect()
}

/// Fills a region with pieces in any order, reads it back, and checks every byte.
fn write_and_read(engine: EngineKind, wire: Wire) {
    let library = match Library::load(Vec::new()) {
        Ok(library) => Arc::new(library),
        Err(error) => return skip_test(&error.to_string()),
    };
    let runtime = Runtime::new(engine).expect("the engine works here");
    runtime.run(async {
        let address = (wire != Wire::Shm).then_some(LOCAL);
        let offers = Offers::new(&runtime, &library, wire, address, Access::ReadAndWrite).expect("a provider");
        let offered = offers
            .offer(AlignedBuffer::with_capacity(8 << 20), 8 << 20)
            .expect("memory can be registered");
        let fabric = Fabric::new(&runtime, library.clone());
        let region = fabric.open(offered.remote()).await.expect("its endpoint is reached");
        let content = pattern(8 << 20);
        let step = 700_001;
        let writes = (0..content.len()).step_by(step).map(|start| {
            let end = (start + step).min(content.len());
            region.write(start as u64, content.slice(start..end))
        });
        for written in futures_util::future::join_all(writes).await {
            written.expect("it arrives");
        }
        assert_eq!(
            region.read(12_345, 1_000_000).await.expect("it is read"),
            content.slice(12_345..1_012_345)
        );
        let memory = offered.bytes(8 << 20);
        drop(offered);
        assert!(memory == content, "every byte is in its place");
        if wire != Wire::Shm {
            // Shared memory reports no error here, so the write would wait for the timeout.
            assert!(region.write(0, Bytes::from_static(b"late")).await.is_err(), "it was taken back");
        }
        assert!(memory[..4] == content[..4]);
    });
    runtime.shutdown();
}

#[test]
fn over_tcp() {
    write_and_read(EngineKind::Poll, Wire::Rxm);
}

#[test]
fn over_shared_memory() {
    write_and_read(EngineKind::Poll, Wire::Shm);
}

#[test]
fn with_io_uring() {
    if let Err(error) = Runtime::new(EngineKind::Uring) {
        return skip_test(&format!("io_uring is unavailable: {error}"));
    }
    write_and_read(EngineKind::Uring, Wire::Rxm);
}

#[test]
fn the_key_of_a_region_cannot_be_guessed_from_another() {
    let library = match Library::load(Vec::new()) {
        Ok(library) => Arc::new(library),
        Err(error) => return skip_test(&error.to_string()),
    };
    let runtime = Runtime::new(EngineKind::Poll).expect("the engine works here");
    runtime.run(async {
        for (wire, address) in [(Wire::Rxm, Some(LOCAL)), (Wire::Shm, None)] {
            let offers = Offers::new(&runtime, &library, wire, address, Access::ReadAndWrite).expect("a provider");
            let offer = || {
                offers
                    .offer(AlignedBuffer::with_capacity(4096), 4096)
                    .expect("memory can be registered")
            };
            let (first, second) = (offer(), offer());
            let keys = [first.remote().key, second.remote().key];
            assert!(keys[0].abs_diff(keys[1]) > 1 << 32, "{wire:?} has the keys {keys:?}");
        }
    });
    runtime.shutdown();
}
