//! What a PUT leaves behind, and what becomes of it when people edit the files.

use crate::support::{BUCKET, Held, World, open, target};
use openlake_http::Objects;
use openlake_object::{Condition, Listing, StoreError};
use std::os::unix::fs::PermissionsExt;

#[test]
fn an_etag_lasts_until_the_file_is_edited() {
    let world = World::new();
    let put = world.put("a", b"one").expect("stored");
    let found = world.get("a").expect("it is there").0;
    assert_eq!((found.etag, found.etag_parts), (put.etag, 0));
    // As many bytes, at once: the time of the file tells.
    std::fs::write(world.path("a"), "two").expect("written");
    let (edited, bytes) = world.get("a").expect("it is there");
    assert_eq!(bytes, b"two");
    assert!(edited.etag != put.etag && edited.etag_parts == 1);
    assert_eq!(world.get("a").expect("it is there").0.etag, edited.etag);
}

#[test]
fn conditions_hold_for_files_not_written_through_s3() {
    let world = World::new();
    assert_eq!(
        world.put_if("a", b"x", Condition::Exists).err(),
        Some(StoreError::PreconditionFailed)
    );
    std::fs::write(world.path("a"), "by hand").expect("written");
    assert_eq!(
        world.put_if("a", b"x", Condition::Absent).err(),
        Some(StoreError::PreconditionFailed)
    );
    let info = world.get("a").expect("it is there").0;
    let same = Condition::Matches {
        etag: info.etag,
        parts: info.etag_parts,
    };
    assert!(world.put_if("a", b"x", same.clone()).is_ok());
    assert_eq!(world.put_if("a", b"y", same).err(), Some(StoreError::PreconditionFailed));
}

#[test]
fn folders_go_with_their_last_object_unless_people_made_them() {
    let world = World::new();
    std::fs::create_dir(world.path("own")).expect("a folder");
    world.put("own/made/deep/a", b"x").expect("stored");
    world.delete("own/made/deep/a").expect("deleted");
    assert!(world.path("own").is_dir() && !world.path("own/made").exists());
    // A folder without objects is in nobody's way either.
    world.put("b/c", b"x").expect("stored");
    std::fs::remove_file(world.path("b/c")).expect("removed by hand");
    world.put("b", b"x").expect("the empty folder makes room");
}

#[test]
fn a_key_with_a_slash_at_its_end_is_a_folder() {
    let world = World::new();
    world.put("a/", b"").expect("stored");
    world.put("a/b", b"x").expect("stored");
    assert_eq!(world.keys(), ["a/", "a/b"]);
    assert_eq!(world.get("a/").expect("it is there").0.size, 0);
    assert!(matches!(world.put("c/", b"bytes"), Err(StoreError::Invalid(_))));
    world.delete("a/").expect("deleted");
    assert_eq!(world.keys(), ["a/b"]);
    std::fs::create_dir(world.path("d")).expect("a folder");
    assert_eq!(world.get("d/").err(), Some(StoreError::NoSuchKey));
}

#[test]
fn a_new_file_has_the_permissions_of_the_old_one_and_nothing_else_is_left() {
    let world = World::new();
    std::fs::write(world.path("tool"), "old").expect("written");
    std::fs::set_permissions(world.path("tool"), std::fs::Permissions::from_mode(0o750)).expect("set");
    world.put("tool", &vec![7; 3 << 20]).expect("stored");
    let status = std::fs::metadata(world.path("tool")).expect("it is there");
    assert_eq!((status.permissions().mode() & 0o777, status.len()), (0o750, 3 << 20));
    assert_eq!(std::fs::read_dir(world.path(".openlake-serve")).expect("a folder").count(), 0);
}

#[test]
fn what_a_killed_process_left_is_removed_and_uploads_stay() {
    let world = World::new();
    let staging = world.path(".openlake-serve");
    std::fs::create_dir_all(staging.join("upload-0")).expect("a folder");
    std::fs::write(staging.join(".openlake-7"), "half").expect("written");
    // Another process may be writing it.
    drop(open(&world.path(""), false));
    assert!(staging.join(".openlake-7").exists());
    let again = World::again(world);
    assert!(!staging.join(".openlake-7").exists() && staging.join("upload-0").exists());
    std::fs::remove_dir(staging.join("upload-0")).expect("removed");
    again.put("a", b"x").expect("stored");
    let again = World::again(again);
    assert_eq!(
        std::fs::read_dir(again.path("")).expect("a folder").count(),
        1,
        "nothing but the object"
    );
}

#[test]
fn a_missing_folder_is_an_error_and_no_empty_bucket() {
    let world = World::new();
    world.put("a", b"x").expect("stored");
    std::fs::rename(world.path(""), world.outside().join("moved")).expect("moved");
    let list = world.folder.list(BUCKET, Listing::new(b"", b"", b"", 10));
    assert!(matches!(world.runtime.run(list), Err(StoreError::Unavailable(_))));
    assert!(matches!(world.get("a"), Err(StoreError::Unavailable(_))));
    assert!(matches!(world.put("a", b"x"), Err(StoreError::Unavailable(_))));
    std::fs::create_dir(world.path("")).expect("made again");
    assert!(world.keys().is_empty());
}

#[test]
fn a_folder_that_is_served_read_only_is_not_touched() {
    let world = World::new();
    std::fs::write(world.path("a"), "x").expect("written");
    let folder = open(&world.path(""), true);
    let is_denied = |result: Result<(), StoreError>| matches!(result, Err(StoreError::Body(error)) if error.code == "AccessDenied");
    let mut body = Held::new(b"x");
    let put = folder.put(target("b", Condition::None), None, &mut body);
    assert!(is_denied(world.runtime.run(put).map(drop)));
    assert!(is_denied(
        world.runtime.run(folder.delete(target("a", Condition::None), None)).map(drop)
    ));
    assert!(world.runtime.run(folder.head(BUCKET, &"a".into(), None)).is_ok());
    assert_eq!(std::fs::read_dir(world.path("")).expect("a folder").count(), 1);
}
