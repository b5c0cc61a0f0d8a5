//! Nothing outside of the folder is reached, whatever lies in it.

use crate::support::World;
use openlake_object::StoreError;
use std::os::unix::fs::symlink;

#[test]
fn links_are_neither_followed_nor_replaced() {
    let world = World::new();
    let secret = world.outside().join("secret");
    std::fs::write(&secret, "secret").expect("written");
    symlink(&secret, world.path("file")).expect("a link");
    symlink(world.outside(), world.path("folder")).expect("a link");
    symlink("..", world.path("up")).expect("a link");
    std::fs::write(world.path("own"), "own").expect("written");
    symlink("own", world.path("inside")).expect("a link");
    assert_eq!(world.keys(), ["own"]);
    for key in ["file", "folder/secret", "up/secret", "../secret", "folder/", "inside"] {
        assert_eq!(world.get(key).err(), Some(StoreError::NoSuchKey), "{key}");
        assert!(matches!(world.put(key, b"new"), Err(StoreError::Invalid(_))), "{key}");
        assert_eq!(world.delete(key), Ok(()), "{key}");
    }
    assert!(matches!(world.put("folder/new", b"new"), Err(StoreError::Invalid(_))));
    assert_eq!(std::fs::read(&secret).expect("untouched"), b"secret");
    assert_eq!(std::fs::read_dir(world.outside()).expect("a folder").count(), 2);
    assert!(world.path("file").is_symlink() && world.path("inside").is_symlink());
}

#[test]
fn a_link_in_place_of_the_folder_is_not_followed_either() {
    let world = World::new();
    std::fs::create_dir(world.outside().join("other")).expect("a folder");
    std::fs::write(world.outside().join("other/secret"), "secret").expect("written");
    std::fs::remove_dir(world.path("")).expect("removed");
    symlink("other", world.outside().join("served")).expect("a link");
    assert!(matches!(world.get("secret"), Err(StoreError::Unavailable(_))));
}

#[test]
fn pipes_and_sockets_are_no_objects_and_do_not_block() {
    let world = World::new();
    let _socket = std::os::unix::net::UnixListener::bind(world.path("socket")).expect("a socket");
    assert_eq!(world.get("socket").err(), Some(StoreError::NoSuchKey));
    assert!(world.put("socket", b"x").is_err());
    assert!(world.keys().is_empty());
}
