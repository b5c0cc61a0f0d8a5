//! What is asked of many keys at once: scans, heal reads, barriers.

use super::super::harness::key;
use super::expected::{KeyModel, met};
use super::requests::Caller;
use crate::protocol::{Answer, Ballot, Covers, Kind, Request, ScanRow, Space};
use bytes::Bytes;

/// Whether a list leaves a key out.
fn is_deleted(key: &KeyModel) -> bool {
    let newest = key.records.last_key_value();
    newest.is_some_and(|(ballot, sent)| sent.record.kind == Kind::Tombstone && key.committed == Some(*ballot))
}

impl Caller {
    /// Lists tell one key of each common prefix, and no deleted one.
    pub(super) async fn list(&mut self) {
        let prefix = ["", "folder/", "f"][self.dice.below(3) as usize];
        let from = [prefix, "folder/2", "b"][self.dice.below(3) as usize];
        let delimiter = ["", "/", "l"][self.dice.below(3) as usize];
        let limit = 1 + self.dice.below(8) as usize;
        let request = Request::List {
            bucket: key("a").bucket,
            space: Space::Object,
            prefix: prefix.into(),
            delimiter: delimiter.into(),
            from: from.into(),
            limit: limit as u32,
            shows: crate::Shows::Objects,
        };
        let mut reported: Vec<String> = Vec::new();
        let mut common: Option<&str> = None;
        for (name, key) in self.acceptor.keys.iter().filter(|(_, key)| !key.records.is_empty()) {
            let is_reported = common.is_some_and(|common| name.starts_with(common));
            if name.as_str() < from || !name.starts_with(prefix) || is_deleted(key) || is_reported {
                continue;
            }
            let is_object = key.records.last_key_value().is_some_and(|(_, sent)| sent.record.kind == Kind::Data);
            let at = name[prefix.len()..].find(delimiter).filter(|_| !delimiter.is_empty() && is_object);
            common = at.map(|at| &name[..prefix.len() + at + delimiter.len()]).or(common);
            reported.push(name.clone());
        }
        let all = reported.len();
        reported.truncate(limit);
        let Answer::Page { rows, covers, .. } = self.drive.handle(request).await else {
            panic!("no page")
        };
        let rows = rows.to_rows();
        let names: Vec<String> = rows.iter().map(|row| String::from_utf8_lossy(&row.name).into_owned()).collect();
        assert_eq!(names, reported, "a list from {from:?} of {prefix:?} by {delimiter:?}");
        for row in &rows {
            let expected = self.acceptor.state(&String::from_utf8_lossy(&row.name));
            assert_eq!((&row.state.records, row.state.committed), (&expected.records, expected.committed));
        }
        match covers {
            Covers::End => assert_eq!(all, reported.len(), "a list that says it is complete"),
            Covers::UpTo(name) => assert_eq!(Some(&name), rows.last().map(|row| &row.name)),
        }
        met("list");
    }
    pub(super) async fn scan(&mut self) {
        let prefix = ["", "folder/", "z"][self.dice.below(3) as usize];
        let from = [prefix, "folder/2", "b"][self.dice.below(3) as usize];
        let limit = 1 + self.dice.below(8) as u32;
        let (bucket, space) = (key("a").bucket, Space::Object);
        let is_heal = self.dice.below(3) == 0;
        let request = if is_heal {
            let barrier = self.acceptor.drive_min_ballot;
            Request::HealScan {
                bucket,
                space,
                from: from.into(),
                limit,
                barrier,
            }
        } else {
            Request::Scan {
                bucket,
                space,
                prefix: prefix.into(),
                from: from.into(),
                limit,
            }
        };
        let prefix = if is_heal { "" } else { prefix };
        let listed = self.acceptor.keys.iter().filter(|(_, key)| !key.records.is_empty());
        let names = listed
            .map(|(name, _)| name)
            .filter(|name| name.as_str() >= from && name.starts_with(prefix));
        let all: Vec<String> = names.cloned().collect();
        let Answer::Page { rows, covers, backfilling } = self.drive.handle(request).await else {
            panic!("no page")
        };
        let rows = rows.to_rows();
        let reported: Vec<String> = rows
            .iter()
            .map(|row: &ScanRow| String::from_utf8_lossy(&row.name).into_owned())
            .collect();
        assert_eq!(reported, all[..reported.len().min(all.len())], "a scan from {from:?} of {prefix:?}");
        assert!(!backfilling && reported.len() <= limit as usize);
        for row in &rows {
            let (expected, name) = (self.acceptor.state(&String::from_utf8_lossy(&row.name)), &row.name);
            assert_eq!(
                (&row.state.records, row.state.committed),
                (&expected.records, expected.committed),
                "{name:?}"
            );
        }
        match covers {
            Covers::End => assert_eq!(reported.len(), all.len(), "a scan that says it is complete"),
            Covers::UpTo(name) => assert_eq!(Some(&name), rows.last().map(|row| &row.name)),
        }
        met("page");
    }
    pub(super) async fn barrier(&mut self) {
        if self.dice.below(4) > 0 {
            return self.look("a").await;
        }
        let far = self.dice.below(3) == 0;
        let clock = (self.runtime.wall_ms() + if far { 86_400_000 } else { 0 }) << 16;
        let min_ballot = Ballot { clock, node: 9, boot: 9 };
        let answer = self.drive.handle(Request::Barrier { min_ballot }).await;
        if far {
            assert!(matches!(answer, Answer::Clock { .. }), "a barrier a day ahead: {answer:?}");
            return met("clock");
        }
        self.acceptor.barrier(min_ballot);
        let Answer::Done {
            highest,
            backfilling: false,
            ..
        } = answer
        else {
            panic!("{answer:?}")
        };
        assert!(
            highest >= self.acceptor.highest_of_life,
            "{highest} is not the highest, {} is",
            self.acceptor.highest_of_life
        );
        assert_eq!(self.drive.min_ballot(), self.acceptor.drive_min_ballot);
        let below = Request::HealScan {
            bucket: 5,
            space: Space::Object,
            from: Bytes::new(),
            limit: 1,
            barrier: Ballot {
                clock: u64::MAX,
                ..min_ballot
            },
        };
        assert!(
            matches!(self.drive.handle(below).await, Answer::Failed(_)),
            "a heal read without its barrier"
        );
        met("done");
    }
}
