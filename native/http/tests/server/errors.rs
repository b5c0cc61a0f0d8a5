//! What clients hear of the store's errors. `test/fixtures/store-errors.txt` has code and text of each; the control plane's replies are held to
//! the same rows by `test/node/s3/store-errors.test.ts`.

use crate::client::Ask;
use crate::world::{World, errors, with_server};
use openlake_http::NoReply;
use openlake_object::{BodyError, DeleteMarker, StoreError};

const ROWS: &str = include_str!("../../../../test/fixtures/store-errors.txt");

fn sample(name: &str) -> StoreError {
    let slots = || "set 3: 1 of 4 slots".to_owned();
    let marker = || DeleteMarker {
        version: "null".to_owned(),
        last_modified_ms: 0,
    };
    match name {
        "NoSuchBucket" => StoreError::NoSuchBucket,
        "NoSuchKey" => StoreError::NoSuchKey,
        "NoSuchUpload" => StoreError::NoSuchUpload,
        "NoSuchVersion" => StoreError::NoSuchVersion,
        "Locked" => StoreError::Locked,
        "Deleted" => StoreError::Deleted(marker()),
        "IsDeleteMarker" => StoreError::IsDeleteMarker(marker()),
        "PreconditionFailed" => StoreError::PreconditionFailed,
        "ConditionalConflict" => StoreError::ConditionalConflict,
        "InvalidRange" => StoreError::InvalidRange { size: 7 },
        "Unavailable" => StoreError::Unavailable(slots()),
        "Unknown" => StoreError::Unknown(slots()),
        "Busy" => StoreError::Busy,
        "Moved" => StoreError::Moved,
        "Full" => StoreError::Full,
        "QuotaExceeded" => StoreError::QuotaExceeded("The bucket may hold 5 objects, and holds 5.".to_owned()),
        "Body" => StoreError::Body(BodyError::new("BadDigest", "two digests")),
        "InvalidPart" => StoreError::InvalidPart("part 7".to_owned()),
        "InvalidPartOrder" => StoreError::InvalidPartOrder,
        "EntityTooSmall" => StoreError::EntityTooSmall,
        "Invalid" => StoreError::Invalid("part number 0: must be 1 to 10000".to_owned()),
        other => panic!("{other}: a row without a sample here"),
    }
}

#[test]
fn every_error_of_the_store_has_one_code_and_text_for_all_operations() {
    let table = errors();
    with_server(async |world: World| {
        world.ask(Ask::new("PUT", "/bucket/k").body(b"1")).await;
        for row in ROWS.lines() {
            let mut cells = row.split('|').map(str::trim);
            let mut cell = || cells.next().unwrap_or_default();
            let (name, code, text) = (cell(), cell(), cell());
            assert_eq!(openlake_http::describe(sample(name)), (code, text.to_owned()), "{name}");
            let error = table.iter().find(|error| error.code == code).expect(code);
            let (message, detail) = match (text, error.varies) {
                ("", _) => (error.message.as_str(), String::new()),
                (text, true) => (text, String::new()),
                (text, false) => (error.message.as_str(), format!("<Detail>{text}</Detail>")),
            };
            let message = format!("<Message>{}</Message>", message.replace('\'', "&apos;"));
            let status = error.status;
            let part = format!("/bucket/k?partNumber=1&uploadId={}", "ab".repeat(16));
            let reads = [Ask::new("GET", "/bucket/k").header("range", "bytes=9-")];
            let writes = [
                Ask::new("PUT", "/bucket/k").body(b"1"),
                Ask::new("PUT", &part).body(b"1"),
                Ask::new("PUT", "/bucket/copy").header("x-amz-copy-source", "/bucket/k"),
                Ask::new("PUT", &part).header("x-amz-copy-source", "/bucket/k"),
                Ask::new("DELETE", "/bucket/k"),
            ];
            for (ask, is_write) in reads.map(|ask| (ask, false)).into_iter().chain(writes.map(|ask| (ask, true))) {
                let failure = Some(sample(name));
                if is_write {
                    world.memory.0.borrow_mut().write_failure = failure;
                } else {
                    world.memory.0.borrow_mut().failure = failure;
                }
                let answer = world.ask(ask).await;
                assert_eq!(answer.error(), (status, code.to_owned()), "{name}");
                let document = answer.text();
                assert!(document.contains(&message) && document.contains(&detail), "{document}");
                let names_set = document.contains("<UnavailableSet>3</UnavailableSet>");
                assert_eq!(names_set, matches!(name, "Unavailable" | "Unknown"), "{document}");
                assert_eq!(answer.header("retry-after"), (status == 503).then_some("1"));
            }
        }
    });
}

#[test]
fn a_silent_control_plane_may_still_do_what_it_was_asked() {
    with_server(async |world: World| {
        for (method, silence, code, is_unknown) in [
            ("PUT", NoReply::Busy, "SlowDown", false),
            ("PUT", NoReply::Silent, "ServiceUnavailable", true),
            ("GET", NoReply::Silent, "ServiceUnavailable", false),
        ] {
            world.control.silence.set(Some(silence));
            let answer = world.ask(Ask::new(method, "/bucket")).await;
            assert_eq!(answer.error(), (503, code.to_owned()), "{method} {silence:?}");
            assert_eq!(answer.text().contains("outcome is unknown"), is_unknown, "{}", answer.text());
        }
    });
}
