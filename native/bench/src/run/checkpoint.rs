//! A run of checkpoints: each is saved as a multipart upload, restored with ranged GETs, and deleted.

use crate::client::Call;
use crate::content;
use crate::options::{BenchOptions, Checkpoint};
use crate::report::Report;
use crate::run::large_objects::Run;
use crate::run::threads::Progress;
use crate::worker::parts::Parts;
use openlake_io::EngineKind;
use std::sync::atomic::Ordering;
use std::time::Duration;

/// Blocks the calling thread, and stops at the first checkpoint that fails. `progress` is called about once a second.
///
/// The report has `save` and `restore` for each phase that completed, and `save-part` and `restore-part` for their requests.
pub fn run_checkpoint(
    options: BenchOptions,
    checkpoint: Checkpoint,
    engine: EngineKind,
    mut progress: impl FnMut(Progress),
) -> Result<Report, String> {
    let parts = Parts {
        size_bytes: checkpoint.part_bytes,
        // The parts of a checkpoint are versions of its number.
        content: |options, number, part, range| content::body(options.seed, part, number, range.end - range.start),
        interrupted: checkpoint.interrupted,
    };
    let mut run = Run::start(options, parts, engine, &mut progress)?;
    for number in 1..=run.options.count.unwrap_or(1) {
        let path = format!("/{}/{}checkpoint-{number}", run.options.bucket, run.options.prefix);
        let is_complete = (!checkpoint.save || run.timed("save", |run| run.save(number, &path)))
            && (!checkpoint.restore || run.timed("restore", |run| run.transfer(number, &path, None).map(drop)));
        if run.options.cleanup {
            run.require("clean-up", Call::new("DELETE", &path, ""));
        }
        if !is_complete || checkpoint.interrupted.load(Ordering::Relaxed) {
            break;
        }
    }
    Ok(run.report)
}

impl Run<'_> {
    /// Records a phase as one operation, if it completes.
    fn timed(&mut self, name: &'static str, phase: impl FnOnce(&mut Self) -> Option<()>) -> bool {
        let started = self.runtime.now();
        if phase(self).is_none() {
            return false;
        }
        let elapsed_ns = self.runtime.now().0 - started.0;
        self.report.elapsed += Duration::from_nanos(elapsed_ns);
        let figures = self.report.operation(name);
        figures.count += 1;
        figures.bytes += self.options.size_bytes;
        figures.latency.record(elapsed_ns);
        true
    }
}
