//! What a response says about archives, checksums and parts.

use crate::support::{Bench, LAST, document, error, response, send, simulate};
use openlake_remote::RemoteObject;

/// The MD5 of nothing.
const MD5: &str = "d41d8cd98f00b204e9800998ecf8427e";

/// `headers` are separated by semicolons.
async fn head(bench: &Bench, etag: &str, headers: &str) -> RemoteObject {
    let lines: String = headers.split_terminator("; ").flat_map(|line| [line, "\r\n"]).collect();
    bench.answer([response(200, &format!("etag: \"{etag}\"\r\n{lines}"), "")]);
    bench.open().await.head("k").await.unwrap()
}

#[test]
fn archives_are_recognized_in_heads_and_listings() {
    simulate(async |bench| {
        for (class, is_archived) in [("GLACIER", true), ("DEEP_ARCHIVE", true), ("GLACIER_IR", false), ("ARCHIVE", false)] {
            assert_eq!(
                head(&bench, "e", &format!("x-amz-storage-class: {class}")).await.is_archived,
                is_archived
            );
            let listing = document(&["p/k"], LAST).replace("<Size>", &format!("<StorageClass>{class}</StorageClass><Size>"));
            bench.answer([response(200, "", &listing)]);
            assert_eq!(
                bench.open().await.list("", "", 1).await.unwrap().objects[0].object.is_archived,
                is_archived
            );
        }
        assert!(head(&bench, "e", "x-amz-archive-status: ARCHIVE_ACCESS").await.is_archived);
    });
}

#[test]
fn an_etag_counts_as_an_md5_only_where_that_is_known() {
    simulate(async |bench| {
        for (suffix, headers, expected) in [
            ("", "", true),
            ("0", "", false),
            ("", "server: AmazonS3; x-amz-server-side-encryption: AES256", true),
            ("", "server: OBS; x-amz-server-side-encryption: AES256", false),
            ("", "server: AmazonS3; x-amz-server-side-encryption: aws:kms", false),
            ("", "server: AmazonS3; x-amz-server-side-encryption: aws:kms:dsse", false),
            ("", "x-amz-server-side-encryption-customer-algorithm: AES256", false),
            ("", "x-amz-storage-class: EXPRESS_ONEZONE", false),
            ("", "x-goog-hash: crc32c=AAAAAA==; x-goog-hash: md5=1B2M2Y8AsgTpgAmY7PhCfg==", true),
            ("", "x-goog-hash: crc32c=AAAAAA==", false),
            ("-1", "server: MinIO", false),
            ("-2", "server: MinIO", true),
            ("-2", "server: MinIO; x-amz-server-side-encryption: AES256", false),
            ("-2", "server: AmazonS3; x-amz-server-side-encryption: AES256", true),
            ("-2", "server: OpenLake", false),
            ("-2", "server: nginx", false),
        ] {
            assert_eq!(
                head(&bench, &format!("{MD5}{suffix}"), headers).await.has_md5_etag,
                expected,
                "{suffix} {headers}"
            );
        }
        bench.set("etags", "Opaque");
        bench.forget();
        assert!(!head(&bench, MD5, "").await.has_md5_etag);
    });
}

#[test]
fn only_a_checksum_of_the_whole_object_is_returned() {
    simulate(async |bench| {
        let crc32 = Some("x-amz-checksum-crc32 AAAAAA==");
        for (etag, headers, expected) in [
            ("e", "x-amz-checksum-crc32: AAAAAA==", crc32),
            ("e-2", "x-amz-checksum-crc32: AAAAAA==; x-amz-checksum-type: FULL_OBJECT", crc32),
            ("e-2", "x-amz-checksum-crc32: AAAAAA==; x-amz-checksum-type: COMPOSITE", None),
            ("e-2", "x-amz-checksum-crc32: AAAAAA==", None),
            ("e", "x-amz-checksum-crc32: AAAAAA==-2", None),
            ("e", "x-amz-checksum-sha256: AAAAAA==", None),
            (
                "e-2",
                "x-amz-checksum-crc64nvme: AAAAAAAAAAA=",
                Some("x-amz-checksum-crc64nvme AAAAAAAAAAA="),
            ),
            (
                "e",
                "x-goog-hash: md5=1B2M2Y8AsgTpgAmY7PhCfg==, crc32c=n03x6A==",
                Some("x-amz-checksum-crc32c n03x6A=="),
            ),
        ] {
            let checksum = head(&bench, etag, headers)
                .await
                .checksum
                .map(|(name, value)| format!("{name} {value}"));
            assert_eq!(checksum.as_deref(), expected, "{etag} {headers}");
            assert!(bench.last_head().contains("x-amz-checksum-mode: ENABLED"));
        }
        for range in [None, Some(0..1)] {
            bench.answer([response(200, "etag: e\r\nx-goog-hash: crc32c=n03x6A==\r\n", "x")]);
            let object = bench.open().await.get("k", "e", range.clone()).await.unwrap().object;
            assert_eq!(
                [object.checksum.is_some(), bench.last_head().contains("checksum-mode")],
                [range.is_none(); 2]
            );
        }
    });
}

#[test]
fn a_remote_that_refuses_the_checksum_mode_is_read_without_it() {
    simulate(async |bench| {
        let found = || response(200, "etag: e\r\n", "x");
        bench.answer([
            error(400, "InvalidArgument", "Unsupported header 'x-amz-checksum-mode'"),
            found(),
            found(),
        ]);
        for _ in 0..2 {
            assert_eq!(bench.get(None).await.unwrap(), b"x");
            assert!(!bench.last_head().contains("checksum-mode"));
        }
    });
}

#[test]
fn the_first_part_is_known_only_if_the_remote_tells_it() {
    simulate(async |bench| {
        let part = |headers: &str| send(format!("HTTP/1.1 206 X\r\netag: e-2\r\ncontent-length: 7\r\n{headers}\r\n"));
        let refusals = [400, 416, 501].map(|status| (response(status, "", ""), None));
        for (step, expected) in [(part("x-amz-mp-parts-count: 2\r\n"), Some(7)), (part(""), None)]
            .into_iter()
            .chain(refusals)
        {
            bench.answer([step]);
            assert_eq!(bench.open().await.part_bytes("k", 1).await, Ok(expected));
        }
        for status in [403, 503] {
            bench.answer([response(status, "", "")]);
            assert!(bench.open().await.part_bytes("k", 1).await.is_err());
        }
    });
}
