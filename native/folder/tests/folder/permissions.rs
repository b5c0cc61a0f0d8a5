//! Owner, group, mode, ACL and extended attributes of files that clients write. Only root can test other owners than itself.

use crate::support::World;
use openlake_io::{AttributeSet, Entry};
use std::ffi::CStr;
use std::os::unix::fs::{PermissionsExt, chown};

const ACCESS: &CStr = c"system.posix_acl_access";
const DEFAULT: &CStr = c"system.posix_acl_default";

/// In the kernel's format: owner rwx, a named user `rights`, group r, mask r, others nothing.
fn acl(world: &World, rights: u16) -> Vec<u8> {
    // In a user namespace, no other ID is valid.
    let user = folder(world, "").status().expect("its status").owner;
    let entries: [(u16, u16, u32); 5] = [
        (1, 7, u32::MAX),
        (2, rights, user),
        (4, 4, u32::MAX),
        (16, 4, u32::MAX),
        (32, 0, u32::MAX),
    ];
    let entries = entries.map(|(tag, rights, id)| [&tag.to_le_bytes()[..], &rights.to_le_bytes(), &id.to_le_bytes()].concat());
    [2u32.to_le_bytes().to_vec(), entries.concat()].concat()
}

fn folder(world: &World, path: &str) -> Entry {
    Entry::folder_at(&world.path(path)).expect("a folder")
}

/// Owner, group, mode and ACL.
fn permissions(folder: &Entry, name: &str) -> (u32, u32, u32, Option<Vec<u8>>) {
    let file = folder.file(name.as_bytes()).expect("a file");
    let status = file.status().expect("its status");
    (status.owner, status.group, status.mode, file.attribute(ACCESS).expect("its ACL"))
}

fn set(entry: &Entry, name: &CStr, value: &[u8]) {
    assert_eq!(entry.set_attribute(name, Some(value)).expect("set"), AttributeSet::Done);
}

#[test]
fn a_replaced_file_keeps_owner_group_mode_acl_and_attributes() {
    let world = World::new();
    let root = folder(&world, "");
    for name in ["plain", "with-acl"] {
        std::fs::write(world.path(name), "old").expect("written");
        std::fs::set_permissions(world.path(name), std::fs::Permissions::from_mode(0o640)).expect("chmod");
        let _ = chown(world.path(name), Some(1234), Some(4321));
    }
    let file = root.file(b"with-acl").expect("a file");
    set(&file, ACCESS, &acl(&world, 4));
    set(&file, c"user.origin", b"lab");
    // The staging folder inherits this, and the replaced files must not.
    set(&root, DEFAULT, &acl(&world, 6));
    for name in ["plain", "with-acl"] {
        let before = permissions(&root, name);
        world.put(name, b"new").expect("stored");
        assert_eq!(permissions(&root, name), before, "{name}");
    }
    let file = root.file(b"with-acl").expect("a file");
    assert_eq!(file.attribute(c"user.origin").expect("read").as_deref(), Some(&b"lab"[..]));
}

#[test]
fn a_new_file_gets_what_its_folder_gives_to_any_other() {
    let world = World::new();
    for name in ["plain", "team", "with-acl"] {
        std::fs::create_dir(world.path(name)).expect("a folder");
    }
    let _ = chown(world.path("team"), None, Some(4321));
    std::fs::set_permissions(world.path("team"), std::fs::Permissions::from_mode(0o2770)).expect("chmod");
    set(&folder(&world, "with-acl"), DEFAULT, &acl(&world, 4));
    set(&folder(&world, ""), DEFAULT, &acl(&world, 6));
    for path in ["plain", "team", "team/made", "with-acl", "with-acl/made"] {
        world.put(&format!("{path}/put"), b"x").expect("stored");
        std::fs::write(world.path(&format!("{path}/by-hand")), "x").expect("written");
        let folder = folder(&world, path);
        assert_eq!(permissions(&folder, "put"), permissions(&folder, "by-hand"), "{path}");
        assert_eq!(std::fs::read_dir(world.path(path)).expect("a folder").count(), 2);
    }
}
