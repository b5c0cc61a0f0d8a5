//! Files that are edited without a change of their size and modification time.

use crate::support::{BUCKET, Held, World, target};
use openlake_checksum::{Algorithm, Hasher, base64};
use openlake_http::Objects;
use openlake_object::{Condition, Listing, ObjectInfo};
use std::os::unix::fs::{FileExt, PermissionsExt};
use std::time::Duration;

const CHECKSUM: &str = "x-amz-checksum-crc32";

fn put(world: &World, key: &str, bytes: &[u8]) -> ObjectInfo {
    let mut hasher = Hasher::new(Algorithm::Crc32);
    hasher.update(bytes);
    let mut body = Held::new(bytes);
    body.metadata.pairs.push((CHECKSUM.to_owned(), base64::encode(&hasher.finish())));
    let put = world.folder.put(target(key, Condition::None), None, &mut body);
    world.runtime.run(put).expect("stored")
}

fn head(world: &World, key: &'static str) -> ObjectInfo {
    world
        .runtime
        .run(world.folder.head(BUCKET, &key.into(), None))
        .expect("it is there")
}

fn edit_unnoticed(world: &World, key: &str) {
    let file = std::fs::File::options().write(true).open(world.path(key)).expect("open");
    let modified = file.metadata().and_then(|metadata| metadata.modified()).expect("a time");
    file.write_all_at(b"b", 0).expect("written");
    file.set_modified(modified).expect("set");
}

/// Until the next change has a later ctime than the server's own.
fn pass_the_seal() {
    std::thread::sleep(Duration::from_millis(60));
}

#[test]
fn an_edit_ends_etag_and_checksum_even_if_the_time_is_set_back() {
    let mut world = World::new();
    for is_restarted in [false, true] {
        let stored = put(&world, "a", b"aaaa");
        if is_restarted {
            pass_the_seal();
            world = World::again(world);
        }
        edit_unnoticed(&world, "a");
        let edited = head(&world, "a");
        assert!(edited.etag != stored.etag && edited.metadata.get(CHECKSUM).is_none());
        let list = world.runtime.run(world.folder.list(BUCKET, Listing::new(b"", b"", b"", 1)));
        assert_eq!(list.expect("a page").rows[0].etag, edited.etag);
    }
}

#[test]
fn chmod_and_rename_keep_them() {
    let world = World::new();
    let stored = put(&world, "a", b"aaaa");
    pass_the_seal();
    std::fs::set_permissions(world.path("a"), std::fs::Permissions::from_mode(0o600)).expect("chmod");
    std::fs::rename(world.path("a"), world.path("b")).expect("renamed");
    let found = head(&world, "b");
    assert_eq!((found.etag, found.metadata), (stored.etag, stored.metadata));
}

#[test]
fn a_file_that_is_too_large_to_verify_has_no_checksum_once_it_may_be_edited() {
    let world = World::new();
    put(&world, "a", &vec![0; 65 << 20]);
    assert!(head(&world, "a").metadata.get(CHECKSUM).is_some());
    pass_the_seal();
    edit_unnoticed(&world, "a");
    assert!(head(&world, "a").metadata.get(CHECKSUM).is_none());
}
