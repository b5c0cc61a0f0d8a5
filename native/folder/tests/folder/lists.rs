//! Lists of large folders that are written to meanwhile, of unreadable folders, and of paths that are too long for keys.

use crate::support::{BUCKET, World};
use bytes::Bytes;
use openlake_object::{ListPage, Listing};
use std::collections::BTreeSet;
use std::fs::{Permissions, set_permissions};
use std::os::unix::fs::PermissionsExt;
use std::process::Command;

fn page(world: &World, prefix: &str, delimiter: &str, after: &Bytes, limit: usize) -> ListPage {
    let prefix = Bytes::copy_from_slice(prefix.as_bytes());
    let page = world.folder.list(BUCKET, Listing::new(&prefix, delimiter.as_bytes(), after, limit));
    world.runtime.run(page).expect("the folder is there")
}

fn keys(page: &ListPage) -> Vec<String> {
    let all = page.rows.iter().map(|row| &row.key).chain(&page.prefixes);
    all.map(|key| String::from_utf8_lossy(key).into_owned()).collect()
}

fn first_page(world: &World, prefix: &str, delimiter: &str) -> Vec<String> {
    keys(&page(world, prefix, delimiter, &Bytes::new(), 1000))
}

fn name(number: usize) -> String {
    format!("large/{number:05}")
}

fn large_folder() -> World {
    let world = World::new();
    std::fs::create_dir(world.path("large")).expect("a folder");
    for number in 0..5000 {
        std::fs::write(world.path(&name(number)), "").expect("written");
    }
    world
}

#[test]
fn pages_show_the_writes_of_clients_without_reading_the_folder_again() {
    let world = large_folder();
    let mut expected: BTreeSet<_> = (0..5000).map(name).collect();
    let (mut after, mut listed, mut pages) = (Bytes::new(), Vec::new(), 0);
    loop {
        let page = page(&world, "", "", &after, 100);
        listed.extend(keys(&page));
        let Some(next) = page.next else { break };
        pages += 1;
        // Directly behind the page, in a new subfolder, and the last of all.
        for key in ["-new", ".folder/new"].map(|end| format!("{}{end}", String::from_utf8_lossy(&next))) {
            world.put(&key, b"x").expect("stored");
            expected.insert(key);
        }
        world.delete(&name(5000 - pages)).expect("deleted");
        if !listed.contains(&name(5000 - pages)) {
            expected.remove(&name(5000 - pages));
        }
        // Another program writes too, where the list has been.
        std::fs::write(world.path(&format!("large/-{pages}")), "").expect("written");
        after = next;
    }
    assert_eq!(listed, Vec::from_iter(expected));
    assert!(world.folder.large_folder_reads() * 4 < pages as u64);
}

#[test]
fn a_new_list_shows_what_other_programs_did_and_shares_the_names_otherwise() {
    let world = large_folder();
    for round in 0..40 {
        let key = format!("large/put-{round:02}");
        world.put(&key, b"x").expect("stored");
        assert_eq!(first_page(&world, &key, "/"), [key]);
    }
    assert!(world.folder.large_folder_reads() < 10);
    for round in 0..10 {
        let key = format!("large/hand-{round}");
        world.put("large/before", b"x").expect("stored");
        assert!(first_page(&world, "large/hand", "-").is_empty());
        std::fs::write(world.path(&key), "").expect("written");
        if round % 2 == 0 {
            world.put("large/after", b"x").expect("stored");
        }
        assert_eq!(first_page(&world, "large/hand", ""), [key.as_str()]);
        std::fs::remove_file(world.path(&key)).expect("removed");
    }
}

#[test]
fn a_common_prefix_does_not_read_its_folder() {
    let world = large_folder();
    std::fs::create_dir_all(world.path("empty/too")).expect("folders");
    assert_eq!(first_page(&world, "", "/"), ["large/"]);
    assert_eq!(world.folder.large_folder_reads(), 0);
}

#[test]
fn a_path_that_is_too_long_for_a_key_is_not_listed() {
    let world = World::new();
    let deep = format!("{}/", "d".repeat(199)).repeat(5);
    let longest = format!("{deep}{}", "a".repeat(24));
    for key in [
        &longest,
        &format!("{deep}{}", "b".repeat(25)),
        &format!("{deep}c/{}", "c".repeat(23)),
    ] {
        std::fs::create_dir_all(world.path(key).parent().expect("a folder")).expect("folders");
        std::fs::write(world.path(key), "").expect("written");
    }
    assert_eq!(first_page(&world, "", ""), [longest.as_str()]);
    assert_eq!(first_page(&world, &deep, "/"), [longest]);
}

/// Runs the current test again in a process that file permissions apply to, even if it is root's.
fn repeat_without_capabilities() {
    let output = Command::new("setpriv")
        .arg("--bounding-set=-dac_override,-dac_read_search")
        .arg(std::env::current_exe().expect("the test program"))
        .args(["--exact", std::thread::current().name().expect("the test's name")])
        .env("OPENLAKE_TEST_REPEATED", "yes")
        .output()
        .expect("setpriv");
    let text = String::from_utf8_lossy(&output.stdout);
    assert!(output.status.success() && text.contains(" 1 passed"), "{text}");
}

#[test]
fn a_list_fails_instead_of_omitting_an_unreadable_folder() {
    let world = World::new();
    for key in ["a", "lost+found/1", "outer/private/b", "z"] {
        world.put(key, b"").expect("stored");
    }
    let set_mode = |path, mode| set_permissions(world.path(path), Permissions::from_mode(mode)).expect("chmod");
    set_mode("lost+found", 0);
    if std::fs::read_dir(world.path("lost+found")).is_ok() && std::env::var_os("OPENLAKE_TEST_REPEATED").is_none() {
        return repeat_without_capabilities();
    }
    assert_eq!(world.keys(), ["a", "outer/private/b", "z"]);
    for mode in [0o000, 0o100, 0o400] {
        set_mode("outer/private", mode);
        for (prefix, delimiter) in [("", ""), ("outer/", ""), ("outer/private/", "/")] {
            let listing = Listing::new(prefix.as_bytes(), delimiter.as_bytes(), b"", 1000);
            let error = world.runtime.run(world.folder.list(BUCKET, listing)).expect_err("it is incomplete");
            assert!(error.to_string().contains("'outer/private/'"), "{mode:o}: {error}");
        }
        assert_eq!(first_page(&world, "", "/"), ["a", "z", "outer/"]);
        assert_eq!(first_page(&world, "outer/", "/"), ["outer/private/"]);
        assert_eq!(first_page(&world, "z", ""), ["z"]);
    }
    set_mode("outer/private", 0o700);
    set_mode("lost+found", 0o700);
}
