//! CopyObject and UploadPartCopy.

use crate::client::{Answer, Ask};
use crate::objects::{ETAG, put_digits};
use crate::world::{World, with_server};
use bytes::Bytes;
use openlake_checksum::{Algorithm, Hasher, base64};

fn copy(target: &str, source: &str) -> Ask {
    Ask::new("PUT", target).header("x-amz-copy-source", source)
}

async fn put_described(world: &World) {
    let put = Ask::new("PUT", "/bucket/digits")
        .header("content-type", "text/plain")
        .header("x-amz-meta-colour", "red")
        .header("x-amz-checksum-crc32", "poTHxg==")
        .body(b"0123456789");
    assert_eq!(world.ask(put).await.status, 200);
}

async fn head(world: &World, target: &str) -> Answer {
    world.ask(Ask::new("HEAD", target).header("x-amz-checksum-mode", "ENABLED")).await
}

#[test]
fn a_copy_has_bytes_metadata_and_checksum_of_its_source() {
    with_server(async |world: World| {
        put_described(&world).await;
        world.memory.0.borrow_mut().piece_bytes = 3;
        let answer = world
            .ask(copy("/bucket/twin", "/bucket/digits").header("x-amz-meta-colour", "blue"))
            .await;
        let expected = "<CopyObjectResult xmlns=\"http://s3.amazonaws.com/doc/2006-03-01/\"><LastModified>2023-11-14T22:13:20.000Z</LastModified>\
                        <ETag>&quot;781e5e245d69b566979b86e28d23f2c7&quot;</ETag><ChecksumCRC32>poTHxg==</ChecksumCRC32>\
                        <ChecksumType>FULL_OBJECT</ChecksumType></CopyObjectResult>";
        assert_eq!(answer.status, 200, "{}", answer.text());
        assert!(answer.text().ends_with(expected), "{}", answer.text());
        let twin = head(&world, "/bucket/twin").await;
        for (name, value) in [
            ("etag", ETAG),
            ("content-type", "text/plain"),
            ("x-amz-meta-colour", "red"),
            ("x-amz-checksum-crc32", "poTHxg=="),
        ] {
            assert_eq!(twin.header(name), Some(value), "{name}");
        }
        assert_eq!(world.ask(Ask::new("GET", "/bucket/twin")).await.text(), "0123456789");
    });
}

#[test]
fn a_copy_gets_whatever_checksum_it_asks_for() {
    with_server(async |world: World| {
        put_described(&world).await;
        for algorithm in Algorithm::ALL {
            let mut hasher = Hasher::new(algorithm);
            hasher.update(b"0123456789");
            let value = base64::encode(&hasher.finish());
            let ask = copy("/bucket/twin", "/bucket/digits").header("x-amz-checksum-algorithm", algorithm.name());
            let answer = world.ask(ask).await;
            let element = format!("<Checksum{0}>{value}</Checksum{0}>", algorithm.name());
            assert!(answer.text().contains(&element), "{}", answer.text());
            let twin = head(&world, "/bucket/twin").await;
            assert_eq!(twin.header(algorithm.header_name()), Some(value.as_str()));
            assert_eq!(twin.header("x-amz-checksum-crc32").is_some(), algorithm == Algorithm::Crc32);
        }
    });
}

#[test]
fn metadata_is_replaced_on_request_and_only_then_may_an_object_become_itself() {
    with_server(async |world: World| {
        put_described(&world).await;
        let refused = world.ask(copy("/bucket/digits", "bucket/digits")).await;
        assert_eq!(refused.error(), (400, "InvalidRequest".to_owned()));
        let replace = copy("/bucket/digits", "bucket/digits")
            .header("x-amz-metadata-directive", "REPLACE")
            .header("x-amz-meta-size", "small");
        assert_eq!(world.ask(replace).await.status, 200);
        let replaced = head(&world, "/bucket/digits").await;
        assert_eq!(
            (replaced.header("x-amz-meta-colour"), replaced.header("x-amz-meta-size")),
            (None, Some("small"))
        );
        assert_eq!(replaced.header("x-amz-checksum-crc32"), Some("poTHxg=="));
        let unknown = copy("/bucket/twin", "bucket/digits").header("x-amz-metadata-directive", "MERGE");
        assert_eq!(world.ask(unknown).await.error(), (400, "InvalidArgument".to_owned()));
    });
}

#[test]
fn tags_are_copied_or_replaced_and_class_and_redirect_are_not_inherited() {
    with_server(async |world: World| {
        let put = Ask::new("PUT", "/bucket/digits")
            .header("x-amz-tagging", "team=storage&colour=red")
            .header("x-amz-storage-class", "STANDARD_IA")
            .header("x-amz-website-redirect-location", "/elsewhere")
            .header("x-amz-meta-a", "1")
            .body(b"0123456789");
        assert_eq!(world.ask(put).await.status, 200);
        let seen = async |key: &str| {
            let head = head(&world, &format!("/bucket/{key}")).await;
            let names = [
                "x-amz-tagging-count",
                "x-amz-storage-class",
                "x-amz-website-redirect-location",
                "x-amz-meta-a",
            ];
            names.map(|name| head.header(name).map(str::to_owned))
        };
        let some = |text: &str| Some(text.to_owned());
        assert_eq!(
            seen("digits").await,
            [some("2"), some("STANDARD_IA"), some("/elsewhere"), some("1")]
        );
        let of = |key: &str| copy(&format!("/bucket/{key}"), "bucket/digits").header("x-amz-tagging", "new=yes");
        assert_eq!(world.ask(of("twin")).await.status, 200);
        assert_eq!(seen("twin").await, [some("2"), some("STANDARD"), None, some("1")]);
        let replace = of("twin").header("x-amz-tagging-directive", "REPLACE");
        assert_eq!(world.ask(replace.header("x-amz-storage-class", "GLACIER_IR")).await.status, 200);
        assert_eq!(seen("twin").await, [some("1"), some("GLACIER_IR"), None, some("1")]);
        let replace = of("digits").header("x-amz-tagging-directive", "REPLACE");
        assert_eq!(world.ask(replace).await.status, 200, "onto itself, with other tags");
        assert_eq!(seen("digits").await, [some("1"), some("STANDARD"), None, some("1")]);
        let unknown = of("twin").header("x-amz-tagging-directive", "MERGE");
        assert_eq!(world.ask(unknown).await.error(), (400, "InvalidArgument".to_owned()));
    });
}

#[test]
fn conditions_apply_to_source_and_target() {
    with_server(async |world: World| {
        put_digits(&world).await;
        for (name, value, status) in [
            ("x-amz-copy-source-if-match", ETAG, 200),
            ("x-amz-copy-source-if-match", "\"other\"", 412),
            ("x-amz-copy-source-if-none-match", ETAG, 412),
            ("x-amz-copy-source-if-none-match", "\"other\"", 200),
            ("x-amz-copy-source-if-modified-since", "Tue, 14 Nov 2023 22:13:20 GMT", 412),
            ("x-amz-copy-source-if-unmodified-since", "Tue, 14 Nov 2023 22:13:19 GMT", 412),
            ("x-amz-copy-source-if-unmodified-since", "Tue, 14 Nov 2023 22:13:20 GMT", 200),
            ("if-none-match", "*", 200),
        ] {
            world.ask(Ask::new("DELETE", "/bucket/twin")).await;
            let answer = world.ask(copy("/bucket/twin", "bucket/digits").header(name, value)).await;
            assert_eq!(answer.status, status, "{name}: {value}: {}", answer.text());
        }
        let again = copy("/bucket/twin", "bucket/digits").header("if-none-match", "*");
        assert_eq!(world.ask(again).await.status, 412);
    });
}

#[test]
fn what_cannot_be_copied_is_named() {
    with_server(async |world: World| {
        put_digits(&world).await;
        for (source, code) in [
            ("bucket/missing", (404, "NoSuchKey")),
            ("nowhere/digits", (404, "NoSuchBucket")),
            ("bucket", (400, "InvalidArgument")),
            ("bucket/digits?versionId=7", (400, "InvalidArgument")),
        ] {
            let answer = world.ask(copy("/bucket/twin", source)).await;
            assert_eq!(answer.error(), (code.0, code.1.to_owned()), "{source}");
        }
        let long = copy("/bucket/twin", "bucket/digits").header("x-amz-meta-a", &"b".repeat(2048));
        let answer = world.ask(long).await;
        assert_eq!(
            answer.error(),
            (400, "MetadataTooLarge".to_owned()),
            "though the copy has the source's"
        );
        world.memory.0.borrow_mut().break_after = Some(0);
        let broken = world.ask(copy("/bucket/twin", "bucket/digits")).await;
        assert_eq!(broken.error(), (503, "ServiceUnavailable".to_owned()));
        assert_eq!(world.memory.0.borrow().objects.len(), 1);
    });
}

#[test]
fn a_range_becomes_a_part() {
    with_server(async |world: World| {
        put_digits(&world).await;
        let part = "/bucket/joined?partNumber=3&uploadId=abababababababababababababababab";
        let answer = world
            .ask(copy(part, "bucket/digits").header("x-amz-copy-source-range", "bytes=2-4"))
            .await;
        assert_eq!(answer.status, 200, "{}", answer.text());
        assert!(answer.text().contains("<CopyPartResult") && answer.text().contains("<ChecksumCRC32>"));
        let key = (7, Bytes::from_static(b"joined#part3"));
        assert_eq!(world.memory.0.borrow().objects[&key].1, "234");
        // The MD5 of "234", not that of the source.
        assert!(answer.text().contains("289dff07669d7a23de0ef88d2f7129e7"), "{}", answer.text());
        let unnamed = world.ask(copy(&part.replace("ab", "ee"), "bucket/digits")).await.text();
        assert!(unnamed.contains("<CopyPartResult") && !unnamed.contains("Checksum"), "{unnamed}");
        for range in ["bytes=2-10", "bytes=10-11", "bytes=4-", "3-4"] {
            let answer = world
                .ask(copy(part, "bucket/digits").header("x-amz-copy-source-range", range))
                .await;
            assert_eq!(answer.error(), (400, "InvalidArgument".to_owned()), "{range}");
        }
        let gone = "/bucket/joined?partNumber=3&uploadId=cdcdcdcdcdcdcdcdcdcdcdcdcdcdcdcd";
        assert_eq!(
            world.ask(copy(gone, "bucket/digits")).await.error(),
            (404, "NoSuchUpload".to_owned())
        );
    });
}
