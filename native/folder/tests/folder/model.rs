//! Random trees against a simple model: a sorted map of keys. What S3 puts, what people put by hand, and lists of all kinds.

use crate::support::{BUCKET, World};
use bytes::Bytes;
use openlake_object::{ListPage, Listing, StoreError};
use proptest::collection::vec;
use proptest::prelude::*;
use std::collections::BTreeMap;

type Model = BTreeMap<String, Vec<u8>>;

#[derive(Clone, Debug)]
enum Step {
    Put(String, u8),
    /// Into the file itself, past S3.
    Write(String, u8),
    Delete(String),
    /// By hand.
    Remove(String),
    MakeFolder(String),
    List {
        prefix: String,
        delimiter: &'static str,
        limit: usize,
    },
}

/// Names that are neighbours of a slash in the order of bytes, in few combinations.
fn key() -> impl Strategy<Value = String> {
    let name = prop_oneof![
        Just("a"),
        Just("a-"),
        Just("a."),
        Just("a0"),
        Just("b"),
        Just(".."),
        Just(""),
        Just("é")
    ];
    vec(name, 1..4).prop_map(|names| names.join("/"))
}

fn step() -> impl Strategy<Value = Step> {
    let prefix = prop_oneof![Just(String::new()), key(), key().prop_map(|key| key + "/")];
    prop_oneof![
        6 => (key(), any::<u8>()).prop_map(|(key, byte)| Step::Put(key, byte)),
        2 => (key(), any::<u8>()).prop_map(|(key, byte)| Step::Write(key, byte)),
        2 => key().prop_map(Step::Delete),
        1 => key().prop_map(Step::Remove),
        1 => key().prop_map(Step::MakeFolder),
        4 => (prefix, prop_oneof![Just(""), Just("/"), Just("a"), Just("./")], 1usize..6)
            .prop_map(|(prefix, delimiter, limit)| Step::List { prefix, delimiter, limit }),
    ]
}

fn is_possible(key: &str) -> bool {
    key.split('/').all(|name| !matches!(name, "" | "." | ".."))
}

/// Whether a file system can hold the key beside the others.
fn fits(model: &Model, key: &str) -> bool {
    let is_below = |one: &str, other: &str| one.strip_prefix(other).is_some_and(|rest| rest.starts_with('/'));
    is_possible(key) && !model.keys().any(|other| is_below(key, other) || is_below(other, key))
}

/// All pages of a list, joined: keys and common prefixes.
fn list(world: &World, prefix: &str, delimiter: &str, limit: usize) -> (Vec<String>, Vec<String>) {
    let text = |bytes: &Bytes| String::from_utf8(bytes.to_vec()).expect("keys are UTF-8");
    let prefix = Bytes::copy_from_slice(prefix.as_bytes());
    let (mut keys, mut prefixes, mut after) = (Vec::new(), Vec::new(), Bytes::new());
    loop {
        let page = world
            .folder
            .list(BUCKET, Listing::new(&prefix, delimiter.as_bytes(), &after, limit));
        let ListPage {
            rows,
            prefixes: common,
            next,
        } = world.runtime.run(page).expect("the folder is there");
        assert!(rows.len() + common.len() <= limit);
        keys.extend(rows.iter().map(|row| text(&row.key)));
        prefixes.extend(common.iter().map(text));
        match next {
            Some(next) => after = next,
            None => return (keys, prefixes),
        }
    }
}

fn expected_list(model: &Model, prefix: &str, delimiter: &str) -> (Vec<String>, Vec<String>) {
    let (mut keys, mut prefixes) = (Vec::new(), Vec::new());
    for key in model.keys().filter(|key| key.starts_with(prefix)) {
        match key[prefix.len()..].find(delimiter).filter(|_| !delimiter.is_empty()) {
            None => keys.push(key.clone()),
            Some(at) => prefixes.push(key[..prefix.len() + at + delimiter.len()].to_owned()),
        }
    }
    prefixes.dedup();
    (keys, prefixes)
}

fn take(world: &World, model: &mut Model, step: Step) {
    match step {
        Step::Put(key, byte) => match world.put(&key, &[byte]) {
            Ok(_) => {
                assert!(fits(model, &key), "{key:?} was put beside {:?}", model.keys());
                model.insert(key, vec![byte]);
            }
            Err(StoreError::Invalid(_)) => {
                let is_free = fits(model, &key) && !world.path(&key).is_dir();
                assert!(!is_free, "{key:?} was refused beside {:?}", model.keys());
            }
            Err(error) => panic!("{key:?}: {error:?}"),
        },
        Step::Write(key, byte) if is_possible(&key) => {
            if std::fs::write(world.path(&key), [byte, byte]).is_ok() {
                model.insert(key, vec![byte, byte]);
            }
        }
        Step::Delete(key) => {
            world.delete(&key).expect("also of what is not there");
            model.remove(&key);
        }
        Step::Remove(key) if is_possible(&key) => {
            if std::fs::remove_file(world.path(&key)).is_ok() {
                model.remove(&key);
            }
        }
        Step::MakeFolder(key) if is_possible(&key) => drop(std::fs::create_dir_all(world.path(&key))),
        Step::List { prefix, delimiter, limit } => {
            assert_eq!(list(world, &prefix, delimiter, limit), expected_list(model, &prefix, delimiter));
        }
        Step::Write(..) | Step::Remove(_) | Step::MakeFolder(_) => {}
    }
}

proptest! {
    #![proptest_config(ProptestConfig::with_cases(48))]
    #[test]
    fn a_folder_is_what_was_put_into_it(steps in vec(step(), 1..40)) {
        let world = World::new();
        let mut model = Model::new();
        for step in steps {
            take(&world, &mut model, step);
        }
        assert_eq!(list(&world, "", "", 1000).0, model.keys().cloned().collect::<Vec<_>>());
        for (key, bytes) in &model {
            assert_eq!(&world.get(key).expect("it is listed").1, bytes);
            assert_eq!(&std::fs::read(world.path(key)).expect("a plain file"), bytes);
        }
    }
}
