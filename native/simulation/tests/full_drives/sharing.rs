//! What fits on a drive fits on its replacement, and what fits in a pool fits in an equal one.

mod merging;

use super::{CAPACITY_BYTES, Client, LIMIT, SHAPE, key, on, start, start_with};
use bytes::Bytes;
use futures_util::future::LocalBoxFuture;
use openlake_drive::mutation::{Mutation, switch_on};
use openlake_object::{Body, BodyError, Finish, HealOptions, StoredBytes, VersionId};
use openlake_peer::SlotId;
use openlake_simulation::cluster::Cluster;
use openlake_simulation::node::usual_healing;
use openlake_simulation::operator::{Operator, PASS, Step};
use openlake_simulation::random::Random;
use openlake_simulation::shape::Shape;
use openlake_simulation::value::{ValueBody, content, etag};
use std::time::Duration;

const MIB: u64 = 1 << 20;
/// Longer than drives keep the shards of replaced records.
const SETTLING: Duration = Duration::from_secs(75);

/// A value under any ETag, or a copy of stored bytes.
struct Labelled {
    value: ValueBody,
    etag: [u8; 16],
    stored: Option<StoredBytes>,
}

impl Body for Labelled {
    fn length(&self) -> u64 {
        self.value.length()
    }
    fn next(&mut self) -> LocalBoxFuture<'_, Result<Option<Bytes>, BodyError>> {
        self.value.next()
    }
    fn finish(&mut self) -> Finish {
        let etag = self.etag;
        Finish {
            etag,
            ..self.value.finish()
        }
    }
    fn stored(&self) -> Option<StoredBytes> {
        self.stored.clone()
    }
}

/// A version, and the value that it must read as.
#[derive(Clone, Copy)]
struct Written {
    number: u64,
    version: VersionId,
    value: u64,
    length: u64,
}

impl Client {
    /// All values of one key have the same ETag.
    async fn write(&self, number: u64, value: u64, length: u64, stored: Option<StoredBytes>) -> Written {
        let mut body = Labelled {
            value: ValueBody::new(value, length, 1 << 18),
            etag: etag(number),
            stored,
        };
        let version = self.store.put(self.target(number), &mut body).await.expect("a version").version_id;
        Written {
            number,
            version,
            value,
            length,
        }
    }
    async fn copy_onto_itself(&self, of: Written) -> Written {
        let (.., body) = self
            .store
            .get(self.bucket, &key(of.number), Some(of.version), None)
            .await
            .expect("the source");
        let stored = body.stored();
        drop(body);
        self.write(of.number, of.value, of.length, stored).await
    }
    async fn with_copies(&self, number: u64, length: u64, copies: usize) -> Vec<Written> {
        let mut written = vec![self.write(number, number, length, None).await];
        for _ in 0..copies {
            written.push(self.copy_onto_itself(written[0]).await);
        }
        written
    }
    async fn undelete(&self, number: u64) {
        self.remove(&key(number), self.delete(number).await.expect("a marker")).await;
    }
    async fn reads_as_written(&self, written: Written) -> bool {
        let (.., mut body) = self
            .store
            .get(self.bucket, &key(written.number), Some(written.version), None)
            .await
            .expect("a version");
        let mut read = Vec::new();
        while let Some(piece) = body.next().await {
            read.extend_from_slice(&piece.expect("a piece"));
        }
        read == content(written.value, 0, written.length as usize)
    }
}

/// Shares shards in every way: 6 MiB on each drive, and 37 MiB without sharing.
fn write_shared(cluster: &mut Cluster, client: &Client) -> Vec<Written> {
    on(cluster, client, async |client| {
        let mut written = client.with_copies(1, 4 * MIB + 1, 9).await;
        written.extend(client.with_copies(2, 4 * MIB, 0).await);
        client.undelete(2).await;
        // More versions than one page has, whose duplicates are far apart.
        let mut firsts = Vec::new();
        for value in 0..3 {
            firsts.push(client.write(3, 30 + value, 300_000, None).await);
        }
        for round in 0..80 {
            written.push(client.copy_onto_itself(firsts[round % 2 + round / 79]).await);
        }
        written.extend(firsts);
        written
    })
}

fn all_read_as_written(cluster: &mut Cluster, client: &Client, written: &[Written]) -> bool {
    let written = written.to_vec();
    on(cluster, client, async move |client| {
        let mut is_right = true;
        for written in written {
            is_right &= client.reads_as_written(written).await;
        }
        is_right
    })
}

/// A scrub would merge what a test wants to see shared at once.
fn start_without_scrub() -> (Cluster, Client) {
    start_with(HealOptions {
        scrub_every: Duration::from_secs(86_400),
        ..usual_healing()
    })
}

fn used_bytes(cluster: &Cluster, node: usize) -> u64 {
    cluster.open_drives(node)[0].status().used_bytes
}

/// Without the log segment that every start opens.
fn live_bytes(cluster: &Cluster, node: usize) -> u64 {
    cluster.open_drives(node)[0].status().live_bytes
}

/// Whether the replacement gets everything.
fn replace(cluster: &mut Cluster, node: usize) -> bool {
    cluster.wipe(node);
    cluster.start(node);
    let until = cluster.now().after(Duration::from_secs(120));
    while !cluster.is_filled(node) && cluster.now() < until {
        cluster.run_for(Duration::from_millis(200));
    }
    cluster.is_filled(node)
}

/// Whether the objects arrive in the second pool.
fn move_to(cluster: &mut Cluster, shape: Shape) -> bool {
    let mut operator = Operator::new(1, Random::new(7));
    operator.order(&[Step::Join(shape), Step::Grow { pool: 1, weight: 100_000 }, Step::EndMoves]);
    let until = cluster.now().after(Duration::from_secs(120));
    while !operator.is_done() && cluster.now() < until {
        operator.pass(cluster);
        cluster.run_for(PASS);
    }
    println!("{}", cluster.describe_rebalancing());
    operator.is_done()
}

/// Whether a drive uses as much as another one did, but for its index.
fn is_about(used_bytes: u64, expected_bytes: u64) -> bool {
    println!("{used_bytes} bytes are used, {expected_bytes} expected");
    used_bytes <= expected_bytes + MIB / 4
}

fn replacement_is_as_full(mutation: Option<Mutation>) -> bool {
    let (mut cluster, client) = start_without_scrub();
    let written = write_shared(&mut cluster, &client);
    cluster.run_for(SETTLING);
    // Also while another node is down.
    cluster.cut_power(2);
    switch_on(mutation);
    let fits = replace(&mut cluster, 1) && is_about(used_bytes(&cluster, 1), used_bytes(&cluster, 0));
    switch_on(None);
    // The reference counts must survive a crash, and the reads need this drive.
    cluster.cut_power(1);
    cluster.start_all();
    assert!(cluster.wait_until_serving(LIMIT));
    cluster.run_for(Duration::from_secs(10));
    fits && all_read_as_written(&mut cluster, &client, &written)
}

#[test]
fn a_replacement_shares_what_its_peers_share() {
    assert!(replacement_is_as_full(None));
    assert!(!replacement_is_as_full(Some(Mutation::HealUnshared)));
    assert!(!replacement_is_as_full(Some(Mutation::SharedUncompared)));
}

fn equal_pool_is_as_full(mutation: Option<Mutation>) -> bool {
    let (mut cluster, client) = start_without_scrub();
    let written = write_shared(&mut cluster, &client);
    cluster.run_for(SETTLING);
    let before = used_bytes(&cluster, 0);
    switch_on(mutation);
    let fits = move_to(&mut cluster, SHAPE) && (4..8).all(|node| is_about(used_bytes(&cluster, node), before));
    switch_on(None);
    let moved_bytes: u64 = cluster.rebalance_statuses().iter().map(|(_, status)| status.moved_bytes).sum();
    fits && moved_bytes < 9 * MIB && all_read_as_written(&mut cluster, &client, &written)
}

#[test]
fn a_move_keeps_shards_shared() {
    assert!(equal_pool_is_as_full(None));
    assert!(!equal_pool_is_as_full(Some(Mutation::MoveUnshared)));
    assert!(!equal_pool_is_as_full(Some(Mutation::SharedUncompared)));
}

#[test]
fn a_move_copies_no_duplicate_while_a_drive_of_the_target_is_down() {
    let (mut cluster, client) = start_without_scrub();
    let written = on(&mut cluster, &client, async |client| client.with_copies(1, 4 * MIB, 25).await);
    cluster.run_for(SETTLING);
    let before = live_bytes(&cluster, 0);
    let mut operator = Operator::new(1, Random::new(7));
    operator.order(&[Step::Join(SHAPE), Step::Grow { pool: 1, weight: 100_000 }, Step::EndMoves]);
    let has_begun = |cluster: &Cluster| cluster.nodes() > 4 && cluster.open_drives(4).iter().any(|drive| drive.status().keys >= 15);
    let mut run_until = |cluster: &mut Cluster, seconds: u64, is_reached: &dyn Fn(&Cluster, &Operator) -> bool| {
        let until = cluster.now().after(Duration::from_secs(seconds));
        while !is_reached(cluster, &operator) && cluster.now() < until {
            operator.pass(cluster);
            cluster.run_for(Duration::from_millis(2));
        }
        is_reached(cluster, &operator)
    };
    assert!(run_until(&mut cluster, 120, &|cluster, _| has_begun(cluster)));
    cluster.cut_power(5);
    assert!(!run_until(&mut cluster, 20, &|_, operator| operator.is_done()));
    assert!(is_about(live_bytes(&cluster, 4), before));
    cluster.start(5);
    assert!(run_until(&mut cluster, 120, &|_, operator| operator.is_done()));
    cluster.run_for(SETTLING);
    assert!((4..8).all(|node| is_about(live_bytes(&cluster, node), before)));
    assert!(all_read_as_written(&mut cluster, &client, &written));
}

#[test]
fn a_drive_that_missed_changes_of_a_large_object_needs_no_room_for_a_second_copy() {
    let (mut cluster, client) = start();
    let first = on(&mut cluster, &client, async |client| client.write(1, 1, 24 * MIB, None).await);
    cluster.run_for(Duration::from_secs(2));
    cluster.cut_power(1);
    let copy = on(&mut cluster, &client, async move |client| {
        client.tag(1, None, &[("a", "b")]).await;
        client.copy_onto_itself(first).await
    });
    cluster.start(1);
    assert!(cluster.wait_until_serving(LIMIT));
    cluster.run_for(Duration::from_secs(20));
    assert!(cluster.open_drives(1)[0].status().written_bytes < MIB);
    (2..SHAPE.nodes).for_each(|node| cluster.cut_power(node));
    assert!(all_read_as_written(&mut cluster, &client, &[first, copy]));
}

#[test]
fn a_damaged_shared_shard_is_rebuilt_once() {
    let (mut cluster, client) = start();
    let written = on(&mut cluster, &client, async |client| client.with_copies(1, 4 * MIB, 5).await);
    cluster.run_for(SETTLING);
    // The second block of the first stripe.
    assert_eq!(
        cluster.corrupt_occurrences(1, SlotId { set: 0, slot: 1 }, &content(1, 128 << 10, 32)),
        1
    );
    assert!(all_read_as_written(&mut cluster, &client, &written));
    assert!(cluster.open_drives(1)[0].status().corrupt_blocks > 0);
    cluster.run_for(SETTLING);
    assert!(is_about(used_bytes(&cluster, 1), used_bytes(&cluster, 0)));
    (2..SHAPE.nodes).for_each(|node| cluster.cut_power(node));
    assert!(all_read_as_written(&mut cluster, &client, &written));
}

/// Fills the drives, and then their reserve with delete markers and undeleted objects.
fn full_drive_is_replaced(lengths: &'static [u64]) {
    let (mut cluster, client) = start();
    on(&mut cluster, &client, async move |client| {
        let mut stored = 0;
        for length in lengths {
            while client.put(stored, *length).await.is_ok() {
                stored += 1;
            }
        }
        for number in (0..stored).rev() {
            let Ok(marker) = client.delete(number).await else { break };
            if client
                .store
                .delete_version(client.bucket, &key(number), marker, false)
                .await
                .is_err()
            {
                break;
            }
        }
    });
    cluster.run_for(Duration::from_secs(10));
    println!("{} of {CAPACITY_BYTES} bytes", used_bytes(&cluster, 0));
    assert!(replace(&mut cluster, 1), "{lengths:?}: {}", cluster.healing(1));
}

#[test]
fn a_full_drive_fits_on_its_replacement() {
    full_drive_is_replaced(&[4 * MIB, 300_000, 60_000]);
    full_drive_is_replaced(&[100_000]);
    full_drive_is_replaced(&[140_000, 20_000]);
}
