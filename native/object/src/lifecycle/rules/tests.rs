//! What rules are about, and when something is due.

use super::*;
use openlake_drive::{Ballot, Coding, WriteId};

const HOUR_MS: u64 = 3600 * 1000;

/// A version that was stored at this time.
fn version(stored_ms: u64, size: u64, tags: &[(&str, &str)]) -> Head {
    let mut metadata = Metadata::default();
    metadata.set_tags(tags.iter().copied());
    let origin = Ballot {
        clock: stored_ms << 16,
        node: 1,
        boot: 1,
    };
    Head {
        ballot: origin,
        write_id: WriteId([1; 16]),
        origin,
        base: None,
        kind: Kind::Data,
        unconditional: true,
        size,
        etag: [0; 16],
        etag_parts: 0,
        metadata: metadata.encode(),
        coding: Coding::default(),
        slot: 0,
        inline: true,
        payload_size: size,
    }
}

#[test]
fn days_end_at_the_next_midnight() {
    // The example of S3's guide: stored on the 15th at 10:30 with three days, gone on the 19th at 0:00.
    let stored_ms = 15 * DAY_MS + 10 * HOUR_MS + HOUR_MS / 2;
    let rules = Rules::parse("rule\nid a\nstatus Enabled\nprefix \ndays 3\n");
    let head = version(stored_ms, 1, &[]);
    assert!(!rules.is_expired(b"key", &head, 19 * DAY_MS - 1));
    assert!(rules.is_expired(b"key", &head, 19 * DAY_MS));
    let at_midnight = version(15 * DAY_MS, 1, &[]);
    assert!(!rules.is_expired(b"key", &at_midnight, 19 * DAY_MS - 1));
}

#[test]
fn a_rule_is_about_what_all_of_its_filter_fits() {
    let text = "rule\nstatus Enabled\nprefix a%25/\ntag my%20key no%0A\nabove 10\nbelow 20\nand true\ndate 5000\n";
    let rules = Rules::parse(text);
    let tags = [("other", "x"), ("my key", "no\n")];
    let is_expired = |key: &str, size, tags: &[(&str, &str)]| rules.is_expired(key.as_bytes(), &version(1, size, tags), 5000);
    assert!(is_expired("a%/b", 11, &tags));
    assert!(is_expired("a%/b", 19, &tags));
    for (key, size, tags) in [
        ("a/b", 11, &tags[..]),
        ("a%/b", 10, &tags),
        ("a%/b", 20, &tags),
        ("a%/b", 11, &tags[..1]),
        ("a%/b", 11, &[("my key", "yes")]),
    ] {
        assert!(!is_expired(key, size, tags), "{key} {size} {tags:?}");
    }
    assert!(!rules.is_expired(b"a%/b", &version(1, 11, &tags), 4999));
}

#[test]
fn older_versions_go_when_enough_newer_ones_are_there_and_their_time_is_over() {
    let rules = Rules::parse("rule\nstatus Enabled\nprefix \nnoncurrent-days 1\nnewer-noncurrent 2\n");
    let head = version(0, 1, &[]);
    let goes = |since_ms, newer, now_ms| rules.is_noncurrent_expired(b"key", &head, since_ms, newer, now_ms);
    assert!(goes(HOUR_MS, 2, 2 * DAY_MS));
    assert!(!goes(HOUR_MS, 1, 2 * DAY_MS));
    assert!(!goes(HOUR_MS, 2, 2 * DAY_MS - 1));
    assert!(!rules.is_expired(b"key", &head, 100 * DAY_MS));
}

#[test]
fn a_rule_that_is_disabled_or_not_understood_removes_nothing() {
    for text in [
        "",
        "rule\nstatus Disabled\nprefix \ndays 1\n",
        "rule\nstatus Enabled\nprefix \ndays 1\nunless pinned\n",
        "rule\nstatus Enabled\nprefix \ndays soon\n",
        "rule\nstatus Enabled\nprefix %zz\ndays 1\n",
        "rule\nprefix \ndays 1\n",
    ] {
        assert_eq!(Rules::parse(text), Rules::default(), "{text}");
    }
    let one = Rules::parse("rule\nstatus Disabled\nrule\nstatus Enabled\ndays 1\n");
    assert_eq!(one.prefixes_of_objects(false), [""]);
}

#[test]
fn keys_are_walked_once() {
    let rule = |prefix: &str| format!("rule\nstatus Enabled\nprefix {prefix}\ndays 1\n");
    let rules = Rules::parse(&["b/", "a/x", "a/", "a", "c"].map(rule).concat());
    assert_eq!(rules.prefixes_of_objects(false), ["a", "b/", "c"]);
    assert!(rules.prefixes_of_uploads().is_empty());
    let older = Rules::parse("rule\nstatus Enabled\nprefix a\nnoncurrent-days 1\n");
    assert!(older.prefixes_of_objects(false).is_empty());
    assert_eq!(older.prefixes_of_objects(true), ["a"]);
}
