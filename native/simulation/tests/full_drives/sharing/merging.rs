//! A drive that has come to store one shard twice frees the second copy.

use super::*;

/// The reads need the drive of node 1, whose records must survive a crash.
fn drive_has_all(cluster: &mut Cluster, client: &Client, written: &[Written]) -> bool {
    (1..SHAPE.nodes).for_each(|node| cluster.cut_power(node));
    cluster.start_all();
    assert!(cluster.wait_until_serving(LIMIT));
    cluster.run_for(Duration::from_secs(10));
    (2..SHAPE.nodes).for_each(|node| cluster.cut_power(node));
    all_read_as_written(cluster, client, written)
}

/// Node 1 misses a record, and is needed for the quorum of the next one before it is healed.
fn reconstructed_shard_is_merged(mutation: Option<Mutation>) -> bool {
    let (mut cluster, client) = start_with(HealOptions {
        pause: Duration::from_secs(5),
        scrub_every: Duration::from_secs(86_400),
        ..usual_healing()
    });
    let written = on(&mut cluster, &client, async |client| client.with_copies(1, 4 * MIB, 1).await);
    cluster.run_for(SETTLING);
    switch_on(mutation);
    cluster.cut_power(1);
    on(&mut cluster, &client, async |client| client.tag(1, None, &[("a", "b")]).await);
    cluster.start(1);
    assert!(cluster.wait_until_serving(LIMIT));
    cluster.run_for(Duration::from_secs(2));
    cluster.cut_power(2);
    on(&mut cluster, &client, async |client| client.tag(1, None, &[("a", "c")]).await);
    assert!(cluster.open_drives(1)[0].status().written_bytes >= 2 * MIB, "it was reconstructed");
    cluster.run_for(SETTLING);
    switch_on(None);
    is_about(live_bytes(&cluster, 1), live_bytes(&cluster, 0)) && drive_has_all(&mut cluster, &client, &written)
}

#[test]
fn a_shard_that_was_reconstructed_for_a_quorum_is_merged_without_a_scrub() {
    assert!(reconstructed_shard_is_merged(None));
    assert!(!reconstructed_shard_is_merged(Some(Mutation::HealUnshared)));
}

/// Gives node 1 a drive on which no records share a shard.
fn unshare(cluster: &mut Cluster) {
    cluster.run_for(SETTLING);
    switch_on(Some(Mutation::HealUnshared));
    assert!(replace(cluster, 1));
    assert!(live_bytes(cluster, 1) > live_bytes(cluster, 0) + MIB);
}

fn scrub_merges(mutation: Option<Mutation>) -> bool {
    let (mut cluster, client) = start();
    let written = on(&mut cluster, &client, async |client| {
        let mut written = client.with_copies(1, 2 * MIB + 1, 3).await;
        // Other bytes with the same length and ETag.
        written.push(client.write(1, 2, 2 * MIB + 1, None).await);
        written.push(client.copy_onto_itself(written[4]).await);
        written
    });
    unshare(&mut cluster);
    switch_on(mutation);
    cluster.run_for(SETTLING);
    switch_on(None);
    is_about(live_bytes(&cluster, 1), live_bytes(&cluster, 0)) && drive_has_all(&mut cluster, &client, &written)
}

#[test]
fn a_scrub_merges_equal_shards_and_no_others() {
    assert!(scrub_merges(None));
    assert!(!scrub_merges(Some(Mutation::SharedUncompared)));
}
