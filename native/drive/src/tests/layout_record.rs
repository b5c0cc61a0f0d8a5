//! The layout record survives restarts and index rebuilds, and is invisible to the drive's set.

use super::harness::*;
use crate::offline::{read_layout, rebuild_index};
use crate::protocol::{Answer, Request};

#[test]
fn the_last_layout_is_read_from_an_open_and_from_a_closed_drive() {
    let (folder, runtime) = (Folder::new("layout"), runtime());
    runtime.run(async {
        // The third content is shorter than the first, whose bank it reuses.
        let mut stored: Option<Vec<u8>> = None;
        for (seed, length) in [(1, 30_000), (2, 8_192), (3, 100)] {
            let drive = open(&runtime, folder.path()).await;
            assert_eq!(drive.read_layout().await.expect("the record").as_deref(), stored.as_deref());
            let content = pattern(seed, length);
            drive.write_layout(&content).await.expect("room for it");
            assert!(matches!(
                drive.handle(Request::NextSpace { after: None }).await,
                Answer::Space(None)
            ));
            drive.close().await;
            drop(drive);
            stored = Some(content);
            let offline = read_layout(&runtime, folder.path()).await.expect("a drive");
            assert_eq!(offline.as_deref(), stored.as_deref());
        }
        rebuild_index(&runtime, folder.path()).await.expect("a rebuild");
        let offline = read_layout(&runtime, folder.path()).await.expect("a drive");
        assert_eq!(offline.as_deref(), stored.as_deref());
    });
}

#[test]
fn an_interrupted_or_oversized_write_leaves_the_previous_layout() {
    let (folder, runtime) = (Folder::new("layout-interrupted"), runtime());
    runtime.run(async {
        let drive = open(&runtime, folder.path()).await;
        let (previous, next) = (pattern(1, 20_000), pattern(2, 20_000));
        drive.write_layout(&previous).await.expect("room for it");
        let refusal = drive.write_layout(&vec![0; (1 << 20) + 1]).await.expect_err("too large");
        assert!(refusal.contains("1048577 bytes"), "{refusal}");
        // One poll appends the first page and then waits for the device.
        assert!(futures_util::FutureExt::now_or_never(drive.write_layout(&next)).is_none());
        assert_eq!(drive.read_layout().await.expect("the record").as_deref(), Some(&previous[..]));
    });
}
