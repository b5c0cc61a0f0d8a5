//! A direct write commits only shards that belong to the signed data, whatever its client does.

use super::{KEY, LIMIT, SHAPE, SIZE_BYTES, Scene, holder, payload};
use bytes::Bytes;
use futures_channel::oneshot;
use futures_util::future::LocalBoxFuture;
use openlake_checksum::crc64;
use openlake_direct::{Encoder, ShardMap};
use openlake_drive::mutation::{Mutation, switch_on};
use openlake_object::{Bearer, Body, BodyError, CompletePart, Condition, DirectBody, Finish, Metadata, ShardRefusal, StoreError};
use openlake_simulation::node::Serving;
use openlake_simulation::value::ValueBody;
use std::cell::RefCell;
use std::ops::Range;
use std::rc::Rc;
use std::time::Duration;

const STEP: Duration = Duration::from_millis(10);
const BLOCK_BYTES: usize = 128 << 10;
type Shared<T> = Rc<RefCell<Option<T>>>;

/// The body of an UploadPart, as the coordinator sees it.
struct Part {
    relayed: ValueBody,
    signed_crc: u64,
    map: Shared<ShardMap>,
    ended: Option<oneshot::Receiver<()>>,
}

impl Body for Part {
    fn length(&self) -> u64 {
        SIZE_BYTES
    }
    fn next(&mut self) -> LocalBoxFuture<'_, Result<Option<Bytes>, BodyError>> {
        self.relayed.next()
    }
    fn direct(&mut self) -> Option<&mut dyn DirectBody> {
        Some(self)
    }
    fn finish(&mut self) -> Finish {
        self.relayed.finish()
    }
}

impl DirectBody for Part {
    fn bearer(&self) -> Bearer {
        Bearer::default()
    }
    fn hand_out(&mut self, map: ShardMap) -> LocalBoxFuture<'_, Result<(), BodyError>> {
        self.map.replace(Some(map));
        let ended = self.ended.take().expect("one map for a body");
        Box::pin(async { ended.await.map_err(|_| BodyError::new("IncompleteBody", "the client is gone")) })
    }
    fn verify(&mut self, crc64: u64, _: u32) -> Result<(), BodyError> {
        (crc64 == self.signed_crc).then_some(()).ok_or(BodyError::new("BadDigest", "CRC"))
    }
}

/// The same, as its client sees it.
struct Upload {
    /// `None`: the coordinator has relayed the body.
    map: Option<ShardMap>,
    shards: Vec<Vec<u8>>,
    end: Option<oneshot::Sender<()>>,
    outcome: Shared<Result<(), StoreError>>,
}

impl Scene {
    /// Begins an upload of one part through node 0, which completes it if the part succeeds.
    fn begin(&mut self, signed_crc: u64) -> Upload {
        let (Serving { runtime, store, .. }, bucket) = (self.cluster.serving(0).expect("node 0 serves"), self.bucket);
        let ((end, ended), map, outcome) = (oneshot::channel(), Shared::default(), Shared::default());
        let mut part = Part {
            relayed: ValueBody::new(1, SIZE_BYTES, 1 << 18),
            signed_crc,
            map: map.clone(),
            ended: Some(ended),
        };
        let upload = async move {
            let id = store.create_upload(bucket, &KEY, Metadata::default()).await?;
            let etag = store.put_part(bucket, &KEY, id, 1, &mut part).await?.etag;
            let parts = [CompletePart { number: 1, etag }];
            store.complete_upload(bucket, &KEY, id, &parts, Condition::None).await.map(drop)
        };
        let result = outcome.clone();
        runtime.spawn(async move { drop(result.replace(Some(upload.await))) });
        self.run_until(|| map.borrow().is_some() || outcome.borrow().is_some());
        let (map, payload) = (map.take(), payload());
        let encode = |map: &ShardMap| {
            let mut encoder = Encoder::new(map.span.geometry);
            let shards = encoder.encode(&[&payload], map.span.stripes());
            shards.iter().map(|slices| slices.concat()).collect()
        };
        let (shards, end) = (map.as_ref().map(encode).unwrap_or_default(), Some(end));
        Upload { map, shards, end, outcome }
    }

    fn begin_honestly(&mut self) -> Upload {
        self.begin(crc64(&payload()))
    }

    fn run_until(&mut self, condition: impl Fn() -> bool) {
        let began = self.cluster.now();
        while !condition() {
            assert!(self.cluster.now().since(began) < LIMIT, "the upload does not advance");
            self.cluster.run_for(STEP);
        }
    }

    fn send(&mut self, upload: &Upload, shard: u8, stripes: Range<u64>) -> Result<(), ShardRefusal> {
        let (map, all) = (upload.map.as_ref().expect("a map"), &upload.shards[usize::from(shard)]);
        let bytes = Bytes::copy_from_slice(&all[stripes.start as usize * BLOCK_BYTES..all.len().min(stripes.end as usize * BLOCK_BYTES)]);
        self.ask(holder(map, shard), (&map.grant, true), (shard, stripes), |granted| {
            granted.write(bytes)
        })
    }

    fn send_all(&mut self, upload: &Upload) {
        for (stripes, shard) in [0..5, 5..9]
            .into_iter()
            .flat_map(|stripes| (0..4).map(move |shard| (stripes.clone(), shard)))
        {
            assert_eq!(self.send(upload, shard, stripes), Ok(()));
        }
    }

    fn end(&mut self, upload: &mut Upload) -> Result<(), StoreError> {
        upload.end.take().map(|end| end.send(()));
        self.run_until(|| upload.outcome.borrow().is_some());
        upload.outcome.take().expect("an outcome")
    }

    /// Whether the parity shards alone give the payload.
    fn has_right_parity(&mut self, map: &ShardMap) -> bool {
        let parity_holder = holder(map, 2);
        self.on(parity_holder, async |store, _| drop(store.bucket("b").await));
        (0..2).for_each(|shard| self.cluster.kill(holder(map, shard)));
        self.relayed(parity_holder) == payload()
    }

    fn used_bytes(&self) -> Vec<u64> {
        (0..4).map(|node| self.cluster.open_drives(node)[0].status().used_bytes).collect()
    }
}

fn is_bad_digest(outcome: Result<(), StoreError>) -> bool {
    matches!(outcome, Err(StoreError::Body(error)) if error.code == "BadDigest")
}

#[test]
fn a_part_that_its_client_encoded_survives_the_loss_of_its_data_shards() {
    let mut scene = Scene::new(1, SHAPE);
    let mut upload = scene.begin_honestly();
    scene.send_all(&upload);
    assert_eq!(scene.end(&mut upload), Ok(()));
    scene.cluster.run_for(Duration::from_secs(1));
    assert!(scene.has_right_parity(&upload.map.expect("a map")));
}

#[test]
fn one_wrong_byte_in_any_shard_or_a_false_checksum_fails_the_part() {
    let mut scene = Scene::new(2, SHAPE);
    for (shard, position) in [(0, 7), (1, 500_000), (2, 0), (3, 1 << 20)] {
        let mut upload = scene.begin_honestly();
        upload.shards[shard][position] ^= 0x10;
        scene.send_all(&upload);
        assert!(is_bad_digest(scene.end(&mut upload)), "shard {shard}");
    }
    let mut upload = scene.begin(crc64(&payload()) ^ 1);
    scene.send_all(&upload);
    assert!(is_bad_digest(scene.end(&mut upload)));
    assert_eq!(
        scene.on(1, async |store, bucket| store.head(bucket, &KEY, None).await.err()),
        Some(StoreError::NoSuchKey)
    );
}

/// Whether a client gets wrong parity committed, by sending it at once or over the right one.
fn corrupts(mutation: Option<Mutation>, overwrites: bool) -> bool {
    let mut scene = Scene::new(3, SHAPE);
    switch_on(mutation);
    let mut upload = scene.begin_honestly();
    upload.shards[2][0] ^= u8::from(!overwrites);
    scene.send_all(&upload);
    upload.shards[2][0] ^= u8::from(overwrites);
    let _ = scene.send(&upload, 2, 0..5);
    let is_committed = scene.end(&mut upload).is_ok();
    switch_on(None);
    scene.cluster.run_for(Duration::from_secs(1));
    is_committed && !scene.has_right_parity(&upload.map.expect("a map"))
}

#[test]
fn wrong_parity_is_committed_only_with_a_planted_bug() {
    assert!(!corrupts(None, false) && !corrupts(None, true));
    assert!(corrupts(Some(Mutation::ParityTrusted), false));
    assert!(corrupts(Some(Mutation::IntakeRewritten), true));
}

#[test]
fn blocks_are_admitted_once_in_order_and_only_during_the_upload() {
    let mut scene = Scene::new(4, SHAPE);
    let mut upload = scene.begin_honestly();
    let map = upload.map.clone().expect("a map");
    assert_eq!(scene.send(&upload, 0, 1..2), Err(ShardRefusal::Absent));
    scene.send_all(&upload);
    assert_eq!(scene.send(&upload, 0, 0..5), Err(ShardRefusal::Absent));
    assert!(matches!(scene.read_blocks(&map, 0, 0..1), Err(ShardRefusal::Denied(_))));
    assert_eq!(scene.end(&mut upload), Ok(()));
    upload.shards[0][0] ^= 1;
    assert_eq!(scene.send(&upload, 0, 0..5), Err(ShardRefusal::Absent));
    assert!(scene.relayed(1) == payload());
}

#[test]
fn a_client_that_stalls_vanishes_or_ends_early_leaves_nothing_on_the_drives() {
    let mut scene = Scene::new(5, SHAPE);
    let before = scene.used_bytes();
    let [stalled, mut vanished, mut early] = [(); 3].map(|()| {
        let upload = scene.begin_honestly();
        (0..4).for_each(|shard| scene.send(&upload, shard, 0..5).expect("the first blocks"));
        upload
    });
    let is_empty = |scene: &Scene| {
        scene
            .used_bytes()
            .iter()
            .zip(&before)
            .all(|(now, before)| *now < before + BLOCK_BYTES as u64)
    };
    assert!(!is_empty(&scene));
    vanished.end = None;
    assert!(matches!(scene.end(&mut vanished), Err(StoreError::Body(_))));
    assert!(matches!(scene.end(&mut early), Err(StoreError::Unavailable(_))));
    scene.cluster.run_for(Duration::from_secs(60));
    assert!(is_empty(&scene), "{:?} after {before:?}", scene.used_bytes());
    assert_eq!(scene.send(&stalled, 0, 5..9), Err(ShardRefusal::Absent));
}

#[test]
fn a_part_fails_if_a_holder_restarts_and_is_relayed_while_one_is_down() {
    let mut scene = Scene::new(6, SHAPE);
    let mut upload = scene.begin_honestly();
    scene.send_all(&upload);
    scene.cluster.restart(2);
    assert!(scene.cluster.wait_until_serving(LIMIT));
    assert!(matches!(scene.end(&mut upload), Err(StoreError::Unavailable(_))));
    // The coordinator has not noticed this one yet.
    scene.cluster.pause(3);
    let mut upload = scene.begin_honestly();
    assert_eq!((upload.map.take(), scene.end(&mut upload)), (None, Ok(())));
    assert!(scene.relayed(1) == payload());
}
