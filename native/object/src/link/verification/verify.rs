//! Compares the bucket with its remote, and on request uploads again what differs (linked-buckets.md, "Comparisons").

use crate::error::StoreError;
use crate::link::coordination::context::Link;
use crate::link::coordination::faults::{Skipped, Work};
use crate::link::decision::hold_text::hold_text;
use crate::link::decision::table::{Contents, Purpose};
use crate::link::import::pairs::{Pair, Pairs, pairs};
use crate::link::inspection::read_back::STEP_BYTES;
use crate::link::record::difference::{Difference, DifferenceKind};
use crate::link::record::failure::{Cause, Failure};
use crate::link::record::health::Health;
use crate::link::record::step::Progress;
use crate::link::record::tally::Tally;
use crate::metadata::link_mark::is_stub;
use bytes::Bytes;
use futures_util::{StreamExt, TryStreamExt, stream};
use openlake_remote::RemoteBucket;
use std::cell::Cell;

const KEYS_AT_ONCE: usize = 32;

pub(crate) struct Verifier<'link> {
    pub link: &'link Link,
    pub remote: &'link dyn RemoteBucket,
    pub prefix: &'link str,
    pub purpose: Purpose,
    pub reads_data: bool,
    /// It has passed over a missing object, because that may have expired.
    pub has_excused: Cell<bool>,
}

/// A difference without its key. `is_repaired`: it is to be.
pub(super) type Found = Option<Difference>;

/// The keys of one step. An object of more than `STEP_BYTES` is alone in it, and takes several steps.
#[derive(Default)]
struct Batch<'page> {
    keys: Vec<(&'page Bytes, &'page Pair)>,
    /// The position after its keys; `None`: the listing ends with them.
    end: Option<String>,
    /// The version of such an object.
    large_version: u64,
    /// Where its comparison continues in this step.
    offset: u64,
    /// Where it continues in the next one; 0: this step finishes it.
    next_offset: u64,
}

impl<'link> Verifier<'link> {
    /// Compares the whole bucket, without downloads or repairs.
    pub fn of_all(link: &'link Link, remote: &'link dyn RemoteBucket) -> Self {
        Verifier {
            link,
            remote,
            prefix: "",
            purpose: Purpose::Verify,
            reads_data: false,
            has_excused: Cell::new(false),
        }
    }

    /// Compares a page. Returns its differences, and whether it was the last.
    pub async fn advance(&self, progress: &mut Progress) -> Result<(Vec<Difference>, bool), Failure> {
        let skipped = Skipped::new(self.link, Work::Compare);
        let mut tally = progress.tally.clone();
        let page = pairs(self.link, self.remote, self.prefix, &progress.after, &skipped).await?;
        let batch = self.take_batch(&page, progress, &mut tally);
        let compared = self.compare_batch(&batch, &page, &skipped).await?;
        let unreadable = skipped.finish().await?.into_iter().map(Difference::from);
        let mut differences = self.repair(&batch.keys, compared).await;
        differences.extend(unreadable);
        if batch.next_offset > 0 && differences.is_empty() {
            progress.version = batch.large_version;
            progress.partial_bytes = batch.next_offset;
            return Ok((differences, false));
        }
        self.count_objects(&batch, page.contents, progress, &mut tally);
        self.count_differences(&differences, &page, &mut tally);
        let next = batch.end.or_else(|| begin_second_pass(&mut tally));
        let is_last = next.is_none();
        if let Some(next) = next {
            progress.after = next;
        }
        progress.tally = tally;
        progress.partial_bytes = 0;
        Ok((differences, is_last))
    }

    /// As many keys of the page as one step can download.
    fn take_batch<'page>(&self, page: &'page Pairs, progress: &Progress, tally: &mut Tally) -> Batch<'page> {
        let mut batch = Batch {
            end: page.end.clone(),
            ..Batch::default()
        };
        let mut bytes = 0;
        for (key, pair) in &page.keys {
            // A last key is repaired after all others, so that the remote has it only with its checkpoint.
            if self.purpose != Purpose::Verify && self.link.settings.is_last(key) != tally.is_second_pass {
                tally.second_pass_after.get_or_insert_with(|| progress.after.clone());
                continue;
            }
            let downloaded = pair.ours.as_ref().filter(|head| self.reads_data && !is_stub(head));
            let size = downloaded.map_or(0, |head| head.size);
            let is_full = batch.offset > 0 || bytes + size > STEP_BYTES;
            if is_full && let Some((last, _)) = batch.keys.last() {
                batch.end = Some(page.start.within_page(&String::from_utf8_lossy(last)).text());
                break;
            }
            if let Some(large) = downloaded.filter(|_| size > STEP_BYTES) {
                // The object that the previous step began may have been replaced or deleted.
                let is_begun = large.origin.clock == progress.version;
                batch.offset = if is_begun { progress.partial_bytes } else { 0 };
                batch.large_version = large.origin.clock;
            }
            let step_end = batch.offset + STEP_BYTES;
            batch.next_offset = if size > step_end { step_end } else { 0 };
            bytes += size;
            batch.keys.push((key, pair));
        }
        batch
    }

    /// One result for each key, in their order.
    async fn compare_batch(&self, batch: &Batch<'_>, page: &Pairs, skipped: &Skipped<'_>) -> Result<Vec<Found>, Failure> {
        let compare = async |(key, pair): &(&Bytes, &Pair)| {
            let compared = Box::pin(self.compare_key((key, pair), page.contents, batch.offset)).await;
            // In an order of its own, the remote can list the key on any page.
            let is_real = |found: &Difference| found.kind != DifferenceKind::Unlisted || !page.start.is_unsorted;
            let compared = compared.map(|found| found.filter(is_real));
            Ok::<_, Failure>(skipped.sift(key, pair.ours.as_ref(), compared).await?.flatten())
        };
        stream::iter(&batch.keys).map(compare).buffered(KEYS_AT_ONCE).try_collect().await
    }

    fn count_objects(&self, batch: &Batch<'_>, contents: Contents, progress: &mut Progress, tally: &mut Tally) {
        let ours = batch.keys.iter().filter_map(|(_, pair)| pair.ours.as_ref());
        for head in ours.filter(|head| !self.link.is_pending(head)) {
            tally.local += u64::from(self.link.case(head, contents).is_guarded());
            progress.objects += 1;
            progress.bytes += head.size;
        }
    }

    fn count_differences(&self, differences: &[Difference], page: &Pairs, tally: &mut Tally) {
        for difference in differences {
            let ours = page.keys.get(difference.key.as_bytes()).and_then(|pair| pair.ours.as_ref());
            let is_guarded = ours.is_some_and(|head| self.link.case(head, page.contents).is_guarded());
            // An import simply follows the others.
            if !difference.kind.is_loss() || difference.is_damage || is_guarded {
                count(tally, difference);
            }
        }
    }

    async fn repair(&self, keys: &[(&Bytes, &Pair)], compared: Vec<Found>) -> Vec<Difference> {
        let link = self.link;
        let repair = async |((key, pair), mut difference): (&(&Bytes, &Pair), Difference)| {
            difference.key = String::from_utf8_lossy(key).into_owned();
            let uploaded = match pair.ours.as_ref().filter(|head| !is_stub(head)) {
                _ if !difference.is_repaired => Ok(()),
                Some(head) if let Err(failure) = link.check_uploadable(key, head) => Err(failure),
                Some(head) => Box::pin(link.upload_again(key, head)).await,
                None => Err(Failure::new(Cause::Rejected, "its data is not in the cluster")),
            };
            if let Err(failure) = uploaded {
                (difference.is_repaired, difference.reason) = (false, format!("it cannot be uploaded again: {}", failure.text));
            }
            difference
        };
        let differing = keys.iter().zip(compared).filter_map(|(key, found)| Some((key, found?)));
        stream::iter(differing).map(repair).buffered(KEYS_AT_ONCE).collect().await
    }
}

/// At the end of the first pass, the position of the first last key that it has left out.
fn begin_second_pass(tally: &mut Tally) -> Option<String> {
    if tally.is_second_pass {
        return None;
    }
    tally.is_second_pass = true;
    tally.second_pass_after.take()
}

fn count(tally: &mut Tally, difference: &Difference) {
    match difference.kind {
        _ if difference.is_repaired => return,
        DifferenceKind::Missing => tally.missing += 1,
        DifferenceKind::Different if difference.is_damage => tally.others += 1,
        DifferenceKind::Different => tally.replaced += 1,
        DifferenceKind::Unlisted | DifferenceKind::Unreadable => tally.others += 1,
        DifferenceKind::Archived | DifferenceKind::RemoteOnly => return,
    }
    tally.add_example(difference.key.as_bytes(), &difference.text());
}

/// Notes the result of a verification. One of a prefix says nothing about the rest, so it only counts if no differences are known.
pub(crate) async fn note_result(link: &Link, is_whole: bool, objects: u64, tally: &Tally) -> Result<(), StoreError> {
    let now_ms = link.coordinator().wall_ms();
    let note = |health: &mut Health| {
        if !is_whole {
            if health.found.differences() == 0 && tally.differences() > 0 {
                health.found = tally.clone();
            }
            return;
        }
        (health.verified_ms, health.verified_objects, health.found) = (now_ms, objects, tally.clone());
        (health.failure, health.running) = (String::new(), None);
        if tally.losses() == 0 {
            health.hold.clear();
        } else if link.view.mode.imports() {
            health.hold = hold_text(link, "", tally);
        }
    };
    Health::update(link, &note).await
}
