//! What a request was allowed before a policy or a key changed, it is not allowed by a node that missed the change.

use crate::support::body::TestBody;
use crate::support::run;
use crate::support::world::World;
use bytes::Bytes;
use openlake_object::{BucketQuery, BucketView, Condition, PutTarget, SignerView, Store, StoreError};

/// A node that missed a policy change refuses what was allowed before as soon as it contacts another node.
#[test]
fn nothing_happens_on_the_terms_of_an_old_policy() {
    run(async move |runtime| {
        let world = World::new(&runtime, 8, 1, 2, 2);
        let (one, deaf) = (world.store(0), world.store(3));
        one.catalog.create_bucket("photos").await.expect("create");
        let key = Bytes::from_static(b"key");
        let put = async |store: &Store, bucket| {
            let target = PutTarget {
                bucket,
                key: key.clone(),
                condition: Condition::None,
            };
            store.put(target, &mut TestBody::new(b"content", 7, [1; 16])).await.map(drop)
        };
        let policy = |text: &'static str| {
            one.catalog
                .write_bucket_settings("photos", "policy", Some(Bytes::from(text)), Condition::None)
        };
        policy("first").await.expect("write");
        let allowed = deaf.bucket("photos").await.expect("find");
        put(&deaf, allowed).await.expect("allowed");
        // Settings that decide nothing about access stop nobody.
        world.deafen(&[3]);
        let tags = one
            .catalog
            .write_bucket_settings("photos", "tagging", Some(Bytes::from_static(b"a")), Condition::None);
        tags.await.expect("write");
        put(&deaf, allowed).await.expect("still allowed");

        let allowed = deaf.bucket("photos").await.expect("find");
        policy("second").await.expect("write");
        assert!(matches!(put(&deaf, allowed).await, Err(StoreError::Unavailable(_))), "a write");
        assert!(
            matches!(deaf.head(allowed, &key, None).await, Err(StoreError::Unavailable(_))),
            "a read"
        );
        put(&deaf, allowed.for_owner()).await.expect("the owner's requests go on");
        let renewed = deaf.bucket("photos").await.expect("find");
        assert_ne!(renewed.access, allowed.access);
        put(&deaf, renewed).await.expect("judged anew");
    });
}

/// A node that missed a key's revocation refuses the key as soon as it contacts another node.
#[test]
fn nothing_happens_for_a_signer_whose_record_changed() {
    const RECORD: &str = ".openlake.key.a";
    run(async move |runtime| {
        let world = World::new(&runtime, 9, 1, 2, 2);
        let (one, deaf) = (world.store(0), world.store(3));
        for name in ["photos", RECORD] {
            one.catalog.create_bucket(name).await.expect("create");
        }
        assert_eq!(
            one.catalog.list_buckets(&BucketQuery::ALL).await.expect("list").len(),
            1,
            "records of signers are no buckets to clients"
        );
        let key = Bytes::from_static(b"key");
        let put = async |signer: BucketView| {
            let bucket = BucketView {
                signer: Some(SignerView::new(signer, "")),
                ..deaf.bucket("photos").await.expect("find")
            };
            let target = PutTarget {
                bucket,
                key: key.clone(),
                condition: Condition::None,
            };
            let written = deaf.put(target, &mut TestBody::new(b"content", 7, [1; 16])).await.map(drop);
            (written, deaf.head(bucket, &key, None).await.map(drop))
        };
        let signer = deaf.bucket(RECORD).await.expect("find");
        assert_eq!(put(signer).await, (Ok(()), Ok(())));
        world.deafen(&[3]);
        let text = Some(Bytes::from_static(b"user a"));
        one.catalog
            .write_bucket_settings(RECORD, "signer", text, Condition::None)
            .await
            .expect("write");
        // The drive of the deaf node itself took the write, which is too few to matter.
        let refused = put(signer).await;
        assert!(
            matches!(refused, (Err(StoreError::Unknown(_)), Err(StoreError::Unavailable(_)))),
            "{refused:?}"
        );
        let renewed = deaf.bucket(RECORD).await.expect("find");
        assert_eq!(put(renewed).await, (Ok(()), Ok(())), "judged anew");
        assert_eq!(one.catalog.delete_bucket(RECORD).await, Ok(true));
        assert!(matches!(put(renewed).await, (Err(_), Err(_))), "the key is gone");
    });
}

/// A request outlasts new revisions of its signer's record for as long as they keep the access mark, whether or not its node hears of them.
#[test]
fn a_request_continues_only_under_the_access_mark_of_its_signer() {
    const RECORD: &str = ".openlake.key.a";
    const FIRST: &str = "as-of 1\nuser a\n";
    const LIMITED: &str = "as-of 2\naccess-mark 1\nuser a\nrequests-per-second 9\n";
    let histories: [(&[&str], bool); 5] = [
        (&[LIMITED], true),
        (&[LIMITED, "as-of 3\naccess-mark 1\nuser a\n"], true),
        // A change without a mark.
        (&[LIMITED, "as-of 3\nuser a\n"], false),
        (
            &["as-of 2\nuser b\n", "as-of 3\naccess-mark 2\nuser b\nrequests-per-second 9\n"],
            false,
        ),
        (&[LIMITED, "as-of 3\n", "as-of 4\nuser a\n"], false),
    ];
    for ((texts, continues), is_deaf) in histories.into_iter().flat_map(|history| [(history, false), (history, true)]) {
        run(async move |runtime| {
            let world = World::new(&runtime, 10, 1, 2, 2);
            let (one, serving) = (world.store(0), world.store(3));
            let write = async |text: &'static str| {
                let written = one
                    .catalog
                    .write_bucket_settings(RECORD, "signer", Some(Bytes::from(text)), Condition::None);
                written.await.expect("write");
            };
            for name in ["photos", RECORD] {
                one.catalog.create_bucket(name).await.expect("create");
            }
            write(FIRST).await;
            let bucket = BucketView {
                signer: Some(SignerView::new(serving.bucket(RECORD).await.expect("find"), FIRST)),
                ..serving.bucket("photos").await.expect("find")
            };
            let key = Bytes::from_static(b"key");
            let are_served = async || {
                let target = PutTarget {
                    bucket,
                    key: key.clone(),
                    condition: Condition::None,
                };
                let written = serving.put(target, &mut TestBody::new(b"content", 7, [1; 16])).await;
                [written.is_ok(), serving.head(bucket, &key, None).await.is_ok()]
            };
            if is_deaf {
                world.deafen(&[3]);
            }
            for text in texts {
                write(text).await;
                if *text == LIMITED {
                    assert_eq!(are_served().await, [true; 2], "{texts:?}");
                }
            }
            assert_eq!(are_served().await, [continues; 2], "{texts:?}, deaf: {is_deaf}");
            assert_eq!(one.catalog.delete_bucket(RECORD).await, Ok(true));
            assert_eq!(are_served().await, [false; 2], "the key is gone");
        });
    }
}
