//! An upload's record, parts and manifest are one unit of eviction.

use super::*;
use crate::protocol::WriteId;

fn upload_key(id: u8) -> Key {
    Key::new(5, Space::Upload, [&b"m\0"[..], &[id; 16]].concat().into())
}

fn part_key(id: u8, number: u8) -> Key {
    Key::new(5, Space::Part, [&upload_key(id).name[..], &[0, number], &[9; 16]].concat().into())
}

/// All manifests have the same ETag and size.
fn manifest(client: &Client, id: u8) -> Record {
    let mut record = client.record(&[id; 40]);
    (record.write_id, record.etag, record.coding.manifest) = (WriteId([id; 16]), [1; 16], true);
    record
}

/// Creates an upload with two parts.
async fn begin(client: &Client, id: u8) {
    client.accept(&upload_key(id), &client.record(b"")).await;
    for number in [1, 2] {
        client.put(&part_key(id, number), &pattern(number.into(), BLOCK / 2)).await;
    }
}

async fn complete(client: &Client, id: u8) -> Record {
    begin(client, id).await;
    let record = manifest(client, id);
    assert_eq!(client.accept(&key("m"), &record).await, Answer::Ack);
    record
}

/// Records, parts and objects.
async fn rows(client: &Client) -> [usize; 3] {
    let (records, parts) = (client.names(Space::Upload).await, client.names(Space::Part).await);
    [records.len(), parts.len(), client.objects().await.len()]
}

#[test]
fn an_open_upload_is_pinned_and_a_completed_one_is_evicted_whole() {
    simulate(async |client| {
        begin(&client, 1).await;
        client.fill(&["a", "b", "c", "d", "e"]).await;
        assert_eq!(rows(&client).await, [1, 2, 3]);
        client.accept(&key("m"), &manifest(&client, 1)).await;
        assert_eq!(client.objects().await, ["d", "e", "m"]);
        client.fill(&["f", "g", "h"]).await;
        assert_eq!(rows(&client).await, [0, 0, 3]);
        assert_eq!(client.usage().declined, 0);
    });
}

#[test]
fn parallel_parts_of_one_upload_may_exceed_the_share() {
    simulate(async |client| {
        let payload = pattern(1, 3 * BLOCK);
        client.accept(&upload_key(1), &client.record(b"")).await;
        let parts = [1, 2, 3].map(|number| (part_key(1, number), client.staged_record(&payload)));
        for (key, record) in &parts {
            client.stage(key, record, 0, &payload).await;
        }
        for (key, record) in &parts {
            client.accept(key, record).await;
        }
        client.accept(&key("m"), &manifest(&client, 1)).await;
        assert_eq!(rows(&client).await, [1, 3, 1]);
    });
}

#[test]
fn a_declined_part_or_manifest_ends_its_upload() {
    simulate(async |client| {
        begin(&client, 1).await;
        client.delete(&part_key(1, 2)).await;
        assert_eq!(rows(&client).await, [1, 1, 0]);
        client.accept(&part_key(1, 3), &client.staged_record(b"never staged")).await;
        client.put(&part_key(1, 4), b"no record").await;
        client.accept(&key("m"), &manifest(&client, 1)).await;
        assert_eq!(rows(&client).await, [0, 0, 0]);
        begin(&client, 2).await;
        let shard = Shard::Staged { length: 40 };
        client
            .accept(
                &key("m"),
                &Record {
                    shard,
                    ..manifest(&client, 2)
                },
            )
            .await;
        assert_eq!(rows(&client).await, [0, 0, 0]);
    });
}

#[test]
fn a_repeated_complete_restores_nothing() {
    simulate(async |client| {
        let first = complete(&client, 1).await;
        let tagged = Record {
            write_id: write_id(77),
            base: Some(first.ballot),
            ..manifest(&client, 1)
        };
        client.accept(&key("m"), &tagged).await;
        assert_eq!(client.accept(&key("m"), &first).await, Answer::Ack);
        assert_eq!(rows(&client).await, [1, 2, 1]);
        assert!(client.blocks(&key("m"), &tagged, 0, 1).await.is_some());
        client.put(&key("m"), b"later").await;
        assert_eq!(rows(&client).await, [0, 0, 1]);
        client.accept(&key("m"), &first).await;
        assert_eq!(client.get(&key("m")).await, None);
    });
}

#[test]
fn the_manifest_of_an_evicted_upload_inherits_no_parts() {
    simulate(async |client| {
        let base = Some(complete(&client, 1).await.ballot);
        client
            .accept(
                &key("m"),
                &Record {
                    base,
                    ..manifest(&client, 2)
                },
            )
            .await;
        assert_eq!(rows(&client).await, [0, 0, 0]);
    });
}

#[test]
fn a_get_that_has_begun_reads_the_parts_of_a_deleted_object() {
    simulate(async |client| {
        complete(&client, 1).await;
        client.get(&key("m")).await;
        client.delete(&key("m")).await;
        assert_eq!(rows(&client).await, [0, 0, 0]);
        assert_eq!(client.get(&part_key(1, 2)).await, Some(pattern(2, BLOCK / 2)));
        client.sleep(12).await;
        assert_eq!(client.get(&part_key(1, 2)).await, None);
    });
}
