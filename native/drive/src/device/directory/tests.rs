//! How much of its filesystem a directory drive leaves free.

use crate::device::directory::Directory;
use crate::device::options::MountCheck;
use crate::tests::harness::{NODE, start_node};
use openlake_io::{SimOptions, SimWorld};
use std::path::Path;

#[test]
fn cache_buckets_leave_a_fifth_of_the_kubelets_filesystem_and_a_twentieth_of_others() {
    const GIB: u64 = 1 << 30;
    let world = SimWorld::new(1, SimOptions::default());
    let runtime = start_node(&world);
    world.set_disk_capacity(NODE, 100 * GIB);
    let (shared, dedicated) = (Path::new("/shared"), Path::new("/dedicated"));
    runtime.create_directory(shared).expect("a directory");
    world.mount(NODE, dedicated).expect("a mount");
    let room_gib = |path: &Path| {
        let device = runtime.info(path).expect("the directory's device").device;
        let directory = Directory::find(&runtime, path, MountCheck::Directory, device).expect("the directory");
        (0..=100).rev().find(|gib| directory.has_room_for_cache(gib * GIB))
    };
    assert_eq!([shared, dedicated].map(room_gib), [Some(95), Some(95)], "outside a pod");
    for path in ["/dev", "/dev/termination-log"] {
        runtime.create_directory(Path::new(path)).expect("the kubelet's entry");
    }
    assert_eq!([shared, dedicated].map(room_gib), [Some(80), Some(95)], "in a pod");
}
