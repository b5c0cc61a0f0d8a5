//! Bucket settings (protocol.md, "Bucket settings") on simulated nodes: a setting that a client has read is in effect, even if its writer
//! crashed halfway.

use bytes::Bytes;
use openlake_drive::mutation::{Mutation, switch_on};
use openlake_drive::{Answer, Key, Request, Space, Want};
use openlake_io::SimOptions;
use openlake_object::{BucketView, Condition};
use openlake_peer::{Fence, SlotId};
use openlake_simulation::cluster::Cluster;
use openlake_simulation::history::History;
use openlake_simulation::node::Serving;
use openlake_simulation::shape::Shape;
use std::time::Duration;

const SHAPE: Shape = Shape {
    data: 2,
    parity: 2,
    nodes: 4,
    sets: 1,
    has_minimal_quorum: false,
};
const LIMIT: Duration = Duration::from_secs(60);

fn text(text: &'static str) -> Option<Bytes> {
    Some(Bytes::from_static(text.as_bytes()))
}

/// How many slots serve a request that was made under this view of the bucket.
async fn admitting(serving: &Serving, view: BucketView) -> usize {
    let mut count = 0;
    for slot in 0..SHAPE.slots() as u8 {
        let request = Request::Read {
            key: Key {
                bucket: view.id,
                space: Space::Object,
                name: Bytes::from_static(b"key"),
            },
            want: Want::Heads,
        };
        let fence = Fence {
            bucket: view.id,
            revision: view.revision,
            signer: None,
        };
        let answer = serving.mesh.call(SlotId { set: 0, slot }, Some(fence), request, LIMIT).await;
        count += usize::from(matches!(answer, Ok(Answer::State { .. })));
    }
    count
}

/// A writer dies so long after it began, then another node reads. Returns what it read, and how many slots still serve requests of before.
fn read_after_death(mutation: Option<Mutation>, lived: Duration) -> (Option<String>, usize) {
    switch_on(mutation);
    let options = SimOptions {
        network_delay: (Duration::from_millis(1), Duration::from_millis(2)),
        ..SimOptions::default()
    };
    let mut cluster = Cluster::new(7, (SHAPE, 1), options, History::default());
    cluster.start_all();
    assert!(cluster.wait_until_serving(LIMIT), "{:?}", cluster.joining());
    cluster.end_bootstrap();
    let (writer, reader) = (
        cluster.serving(0).expect("node 0 serves"),
        cluster.serving(1).expect("node 1 serves"),
    );
    let runtime = writer.runtime.clone();
    let before = cluster.run_on(&runtime, LIMIT, async move {
        writer.store.catalog.create_bucket("b").await.expect("a bucket");
        let write = |value| {
            writer
                .store
                .catalog
                .write_bucket_settings("b", "policy", text(value), Condition::None)
        };
        write("old").await.expect("the old setting");
        let before = writer.store.bucket("b").await.expect("the bucket");
        let _ = writer.runtime.timeout(lived, write("new")).await;
        before
    });
    let before = before.expect("the writer's end");
    let runtime = reader.runtime.clone();
    let seen = cluster.run_on(&runtime, LIMIT, async move {
        let found = reader.store.catalog.read_bucket_settings("b", "policy").await.expect("a reply");
        (found.map(|settings| settings.text), admitting(&reader, before).await)
    });
    switch_on(None);
    seen.expect("the reader's end")
}

/// Times of death after which the new setting was read though a read quorum still serves requests that were made under the old one.
fn early_reads(mutation: Option<Mutation>) -> Vec<u64> {
    let mut new = 0;
    let mut early = Vec::new();
    for lived_ms in (0..60).step_by(2) {
        let (seen, admitting) = read_after_death(mutation, Duration::from_millis(lived_ms));
        if seen.as_deref() == Some("new") {
            new += 1;
            if admitting > SHAPE.slots() - SHAPE.write_quorum() {
                early.push(lived_ms);
            }
        }
    }
    assert!(new > 5, "the new setting was read {new} times");
    early
}

#[test]
fn a_setting_that_was_read_is_in_effect() {
    assert_eq!(early_reads(None), []);
}

#[test]
fn a_setting_that_is_read_before_it_is_in_effect_is_found() {
    assert_ne!(early_reads(Some(Mutation::SettingNotApplied)), []);
}
