//! An index with many keys for its memory: real runs confirm the formula for their memory, and the formula follows a drive to 500 million
//! keys.

use super::harness::*;
use crate::device::options::Tuning;
use crate::drive::Drive;
use crate::index::shape::{RunsBudget, SHAPES};
use crate::index::{KeyHash, MergeCursor, Run, RunShape, RunSize, encode_key, plan_merge};
use crate::parts::Parts;
use crate::space::WITHHELD_FROM_INDEX;
use openlake_io::{SimOptions, SimWorld};
use std::future::Future;
use std::ops::Range;
use std::path::Path;
use std::rc::Rc;
use std::time::Duration;

/// As much as the row of a small object.
const VALUE_BYTES: usize = 90;
/// A row in memory, about.
const ROW_BYTES: u64 = 700;
const SAMPLE_KEYS: u64 = 60_000;

/// Runs a test on a simulated drive whose every operation takes 5 ms.
fn on_drive<T: 'static, F: Future<Output = T> + 'static>(index_bytes: u64, test: impl FnOnce(Drive) -> F + 'static) -> T {
    let delay = Duration::from_millis(5);
    let slow = SimOptions {
        disk_delay: (delay, delay * 2),
        ..SimOptions::default()
    };
    let world = SimWorld::new(1, slow);
    let runtime = start_node(&world);
    let own = runtime.clone();
    let opened = async move {
        let mut options = options(Path::new(DATA));
        (options.index_bytes, options.capacity_bytes) = (index_bytes, Some(512 << 20));
        let drive = Drive::open_tuned(&own, options, Tuning::default()).await;
        test(drive.expect("the drive opens")).await
    };
    world.run(&runtime, opened, Duration::from_secs(3600))
}

fn run_key(number: u64) -> Vec<u8> {
    encode_key(&key(&format!("photos/2026/{:012}.jpg", number * 7919)))
}

async fn write(parts: &Parts, numbers: Range<u64>, shape: RunShape) -> Rc<Run> {
    let expected = RunSize {
        entries: numbers.end - numbers.start,
        ..RunSize::default()
    };
    let mut writer = parts.index.begin_shaped_run(0, expected, shape, WITHHELD_FROM_INDEX);
    for number in numbers {
        writer.push(&run_key(number), &[number as u8; VALUE_BYTES]);
        writer.write_out().await.expect("room for a run");
    }
    Rc::new(writer.finish().await.expect("room for a run"))
}

async fn reopen(parts: &Parts, run: &Run, room_bytes: u64) -> Run {
    let opened = Run::open(&parts.io, parts.log.seed.salt, run.blob.clone(), 0, room_bytes).await;
    opened.expect("a readable run")
}

/// Looks some of the keys up.
async fn assert_holds(parts: &Parts, run: &Run, numbers: Range<u64>) {
    for number in numbers.step_by(499) {
        let key = run_key(number);
        let block = run.block_for(&key, KeyHash::of(&key)).expect("a block for the key");
        let blocks = run.read_blocks(&parts.io, block, 0).await.expect("a readable block");
        let value = blocks[0].get(&key).expect("a sound block");
        assert_eq!(value.as_deref(), Some(&[number as u8; VALUE_BYTES][..]), "key {number}");
    }
}

/// Puts runs before those that the index has.
fn install(parts: &Parts, newer: &[Rc<Run>]) {
    let runs = [newer, &parts.index.borrow().runs()[..]].concat();
    parts.index.borrow_mut().set_runs(runs);
    parts.index.runs_installed();
}

#[test]
fn runs_of_every_shape_hold_their_keys_in_the_memory_that_the_formula_predicts() {
    on_drive(64 << 20, |drive| async move {
        let parts = drive.parts();
        let sample = write(parts, 0..SAMPLE_KEYS / 3, SHAPES[0]).await.size();
        for shape in SHAPES {
            let written = write(parts, 0..SAMPLE_KEYS, shape).await;
            let run = Rc::new(reopen(parts, &written, u64::MAX).await);
            assert_eq!(run.size(), written.size());
            let (real, predicted) = (
                run.size().memory_bytes(),
                scaled(sample, SAMPLE_KEYS).in_shape(shape).memory_bytes(),
            );
            assert!(
                real.abs_diff(predicted) <= real / 8,
                "{shape:?}: {real} bytes, {predicted} predicted"
            );
            assert_holds(parts, &run, 0..SAMPLE_KEYS).await;
            let mut cursor = MergeCursor::seek(&[run], &parts.io, &[], 256 << 10).await.expect("a readable run");
            for number in 0..SAMPLE_KEYS {
                assert_eq!(cursor.key(), Some(&run_key(number)[..]));
                cursor.advance(&parts.io).await.expect("a readable run");
            }
            assert_eq!(cursor.key(), None);
        }
    });
}

/// A run like `sample` with this many entries.
fn scaled(sample: RunSize, entries: u64) -> RunSize {
    let scale = |value: u64| value * entries / sample.entries;
    RunSize {
        entries,
        blocks: scale(sample.blocks),
        data_bytes: scale(sample.data_bytes),
        stored_bytes: scale(sample.stored_bytes),
        fences_bytes: scale(sample.fences_bytes),
        filter_bytes: scale(sample.filter_bytes),
    }
}

#[test]
fn five_hundred_million_keys_fit_into_any_usual_budget() {
    let sample = on_drive(64 << 20, |drive| async move {
        write(drive.parts(), 0..SAMPLE_KEYS, SHAPES[0]).await.size()
    });
    // The shares of one of eight drives in budgets of 8, 30 and 128 GiB.
    for (index_bytes, is_ample) in [(256_u64 << 20, false), (960 << 20, false), (4 << 30, true)] {
        let budget = RunsBudget::of(index_bytes as usize);
        let checkpoint = scaled(sample, index_bytes / 4 / ROW_BYTES);
        let (mut runs, mut peak_bytes, mut merged_entries) = (Vec::<RunSize>::new(), 0_u64, 0_u64);
        while RunSize::sum(&runs).entries < 500_000_000 {
            runs.insert(0, checkpoint);
            while let Some((range, shape)) = plan_merge(&runs, runs.len(), budget) {
                assert!(!is_ample || shape == SHAPES[0], "{shape:?} with {index_bytes} bytes");
                let output = RunSize::sum(&runs[range.clone()]).in_shape(shape);
                peak_bytes = peak_bytes.max(RunSize::sum(&runs).memory_bytes() + output.memory_bytes());
                merged_entries += output.entries;
                assert!(merged_entries < 500_000_000 * 12, "runs are rewritten too often");
                runs.drain(range.start + 1..range.end);
                runs[range.start] = output;
            }
            let held = RunSize::sum(&runs).memory_bytes();
            assert!(held <= index_bytes / 2 && runs.len() <= 30, "{held} bytes in {} runs", runs.len());
        }
        eprintln!(
            "budget {index_bytes}: peak {peak_bytes}, {merged_entries} entries merged, {:?}",
            RunSize::sum(&runs)
        );
        assert!(peak_bytes <= index_bytes / 8 * 7, "a peak of {peak_bytes} of {index_bytes} bytes");
    }
}

#[test]
fn a_run_that_exceeds_the_budget_is_rewritten_and_its_memory_is_freed() {
    const KEYS: u64 = 250_000;
    const INDEX_BYTES: u64 = 768 << 10;
    on_drive(INDEX_BYTES, |drive| async move {
        let parts = drive.parts();
        let run = write(parts, 0..KEYS, SHAPES[0]).await;
        assert!(run.size().memory_bytes() > INDEX_BYTES / 2);
        // A start does without a filter that does not fit.
        let lean = reopen(parts, &run, run.size().memory_bytes() - 1).await;
        assert!(lean.size().filter_bytes < 100);
        assert_holds(parts, &lean, 0..KEYS).await;
        let before = Rc::downgrade(&run);
        install(parts, &[run]);
        wait_until(&drive, "the rewrite", || parts.cleaner.are_merges_idle()).await;
        let memory = drive.status().memory;
        assert!(memory.filters + memory.fences <= INDEX_BYTES * 3 / 8, "{memory:?}");
        assert!(before.upgrade().is_none(), "the filter and fences of the old run are still held");
        let runs = parts.index.borrow().runs();
        assert_holds(parts, &runs[0], 0..KEYS).await;
    });
}

#[test]
fn new_runs_are_merged_while_a_long_merge_goes_on() {
    on_drive(64 << 20, |drive| async move {
        let parts = drive.parts();
        let (mut large, mut small) = (Vec::new(), Vec::new());
        for number in 0..4 {
            large.push(write(parts, number * 30_000..(number + 1) * 30_000, SHAPES[0]).await);
            small.push(write(parts, 200_000 + number..200_001 + number, SHAPES[0]).await);
        }
        install(parts, &large);
        wait_until(&drive, "the long merge", || parts.index.borrow().is_merging()).await;
        install(parts, &small);
        let entries = || parts.index.borrow().runs().iter().map(|run| run.entries()).collect::<Vec<_>>();
        wait_until(&drive, "a merge to end", || entries().len() < 8).await;
        assert_eq!(entries(), [4, 30_000, 30_000, 30_000, 30_000]);
        wait_until(&drive, "the merges", || parts.cleaner.are_merges_idle()).await;
        assert_eq!(entries(), [4, 120_000]);
    });
}
