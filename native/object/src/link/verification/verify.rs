//! Compares the bucket with its remote, and on request uploads again what differs (linked-buckets.md, "Comparisons").

use crate::error::StoreError;
use crate::link::coordination::context::Link;
use crate::link::coordination::faults::{Skipped, Work};
use crate::link::coordination::records::has_pair;
use crate::link::decision::compare::Comparison;
use crate::link::decision::facts::losses_of;
use crate::link::decision::hold_text::hold_text;
use crate::link::decision::table::{Action, Case, Contents, Purpose};
use crate::link::import::pairs::{Pair, pairs};
use crate::link::import::refresh::{adopt, note_verified};
use crate::link::inspection::examine::{Examined, examine};
use crate::link::inspection::read_back::{STEP_BYTES, compare_bytes, prove_readable};
use crate::link::record::difference::{Difference, DifferenceKind};
use crate::link::record::failure::{Cause, Failure};
use crate::link::record::health::Health;
use crate::link::record::step::Progress;
use crate::link::record::tally::Tally;
use crate::metadata::link_mark::{DAMAGED, LACKS_HEADERS, UPLOADED, is_stub};
use crate::metadata::without_pairs;
use bytes::Bytes;
use futures_util::{StreamExt, TryStreamExt, stream};
use openlake_drive::{Head, Kind};
use openlake_remote::{RemoteBucket, RemoteObject};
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
type Found = Option<Difference>;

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
        let (link, skipped, mut tally) = (self.link, Skipped::new(self.link, Work::Compare), progress.tally.clone());
        let page = pairs(link, self.remote, self.prefix, &progress.after, &skipped).await?;
        let (mut keys, mut end) = (Vec::new(), page.end);
        let (mut bytes, mut offset, mut next_offset, mut begun) = (0, 0, 0, 0);
        for (key, pair) in &page.keys {
            // A last key is repaired after all others, so that the remote has it only with its checkpoint.
            if self.purpose != Purpose::Verify && link.settings.is_last(key) != tally.is_second_pass {
                tally.second_pass_after.get_or_insert_with(|| progress.after.clone());
                continue;
            }
            let downloaded = pair.ours.as_ref().filter(|head| self.reads_data && !is_stub(head));
            let size = downloaded.map_or(0, |head| head.size);
            if let Some((last, _)) = keys.last().filter(|_| offset > 0 || bytes + size > STEP_BYTES) {
                end = Some(page.start.within_page(&String::from_utf8_lossy(<&Bytes>::clone(last))).text());
                break;
            }
            // The object that the previous step began may have been replaced or deleted.
            if let Some(head) = pair.ours.as_ref().filter(|_| size > STEP_BYTES) {
                let is_begun = keys.is_empty() && head.origin.clock == progress.version;
                (offset, begun) = (if is_begun { progress.partial_bytes } else { 0 }, head.origin.clock);
            }
            (bytes, next_offset) = (bytes + size, if size > offset + STEP_BYTES { offset + STEP_BYTES } else { 0 });
            keys.push((key, pair));
        }
        let compare = async |(key, pair): &(&Bytes, &Pair)| {
            let compared = Box::pin(self.compare((key, pair), page.contents, offset)).await;
            // In an order of its own, the remote can list the key on any page.
            let is_real = |found: &Difference| found.kind != DifferenceKind::Unlisted || !page.start.is_unsorted;
            let compared = compared.map(|found| found.filter(is_real));
            Ok::<_, Failure>(skipped.sift(key, pair.ours.as_ref(), compared).await?.flatten())
        };
        let compared: Vec<Found> = stream::iter(&keys).map(compare).buffered(KEYS_AT_ONCE).try_collect().await?;
        let unreadable = skipped.finish().await?.into_iter().map(Difference::from);
        let mut differences = self.repair(&keys, compared, end.is_some()).await?;
        differences.extend(unreadable);
        if next_offset > 0 && differences.is_empty() {
            (progress.version, progress.partial_bytes) = (begun, next_offset);
            return Ok((differences, false));
        }
        let is_guarded = |head: &Head| link.case(head, page.contents).is_guarded();
        let ours = keys.iter().filter_map(|(_, pair)| pair.ours.as_ref());
        for head in ours.filter(|head| !link.is_pending(head)) {
            tally.local += u64::from(is_guarded(head));
            (progress.objects, progress.bytes) = (progress.objects + 1, progress.bytes + head.size);
        }
        for difference in &differences {
            let ours = page.keys.get(difference.key.as_bytes()).and_then(|pair| pair.ours.as_ref());
            // An import simply follows the others.
            if !difference.kind.is_loss() || difference.is_damage || ours.is_some_and(is_guarded) {
                count(&mut tally, difference);
            }
        }
        if end.is_none() && !std::mem::replace(&mut tally.is_second_pass, true) {
            end = tally.second_pass_after.take();
        }
        (progress.tally, progress.partial_bytes) = (tally, 0);
        Ok((differences, end.map(|end| progress.after = end).is_none()))
    }

    /// `offset`: where the comparison of bytes continues.
    async fn compare(&self, (key, pair): (&Bytes, &Pair), contents: Contents, offset: u64) -> Result<Found, Failure> {
        let link = self.link;
        let Some(head) = &pair.ours else {
            let is_expected = !link.view.mirrors_deletes && !link.view.mode.imports();
            let is_remote_only = !is_expected
                && match link.current(key).await? {
                    None => true,
                    Some(head) if head.kind == Kind::Data || link.is_pending(&head) => false,
                    // The listing may be older than the delete.
                    Some(_) => link.observe(self.remote, key).await?.is_some(),
                };
            return Ok(is_remote_only.then(|| Difference::new(DifferenceKind::RemoteOnly, "")));
        };
        let (listed, case) = (pair.theirs.as_ref(), link.case(head, contents));
        let is_excused = || case.action(self.purpose, link.compare(&link.ours(key, head), None)) == Action::Proceed;
        if link.is_pending(head) {
            return Ok(None);
        }
        if listed.is_none() && is_excused() {
            self.has_excused.set(true);
            return Ok(None);
        }
        // A listing shows no headers, which a gateway may have dropped from an upload.
        let checks_headers = (self.reads_data && has_pair(head, UPLOADED) || has_pair(head, LACKS_HEADERS)) && !is_stub(head);
        let mut difference = match listed.is_some_and(|listed| link.is_untouched(head, listed)) && !checks_headers {
            true => (has_pair(head, DAMAGED) && !self.reads_data)
                .then(|| self.finding(case, (Comparison::Damaged, None)))
                .flatten(),
            false => self.examine((key, head), case, listed).await?,
        };
        if difference.is_none() && listed.is_some_and(|listed| listed.is_archived) {
            return Ok(Some(Difference::new(DifferenceKind::Archived, "")));
        }
        if difference.is_none() && self.reads_data {
            let range = offset.min(head.size)..head.size.min(offset + STEP_BYTES);
            let compared = match is_stub(head) {
                true => prove_readable(link, key, head).await,
                false if head.size == 0 => Ok(()),
                false => compare_bytes(link, self.remote, (key, head), range, true).await,
            };
            difference = match compared {
                Err(failure) if failure.is_damage && !is_stub(head) => {
                    link.set_flag((key, head), DAMAGED, true).await?;
                    self.finding(case, (Comparison::Damaged, None))
                }
                Err(failure) if failure.cause == Cause::Superseded => self.examine((key, head), case, listed).await?,
                // The local object may be the one that cannot be read.
                Err(failure) if failure.cause == Cause::Local => {
                    link.check_uploadable(key, head)?;
                    return Err(Failure::new(Cause::Unavailable, failure.text));
                }
                Ok(()) if offset + STEP_BYTES >= head.size => link.set_flag((key, head), DAMAGED, false).await.map(|()| None)?,
                compared => compared.map(|()| None)?,
            };
        }
        let is_complete = !self.reads_data || offset + STEP_BYTES >= head.size;
        if let Some(listed) = listed.filter(|_| difference.is_none() && is_complete) {
            note_verified(link, self.remote, (key, head), listed).await;
        }
        // The remote may have answered with a client's later write or delete.
        let is_unchanged = |current: Head| link.is_same_object(&current, head) && !link.is_pending(&current);
        let is_real = difference.is_some() && link.current(key).await?.is_some_and(is_unchanged);
        Ok(difference.filter(|_| is_real))
    }

    async fn examine(&self, (key, head): (&Bytes, &Head), case: Case, listed: Option<&RemoteObject>) -> Result<Found, Failure> {
        let (link, listed_ms) = (self.link, listed.map_or(0, |listed| listed.last_modified_ms));
        // A download decides again whether it is damaged.
        let metadata = without_pairs(&head.metadata, if self.reads_data { &[DAMAGED] } else { &[] });
        let (comparison, theirs) = examine(link, self.remote, (key, &Head { metadata, ..head.clone() }), listed_ms).await?;
        match (case.action(self.purpose, comparison), &theirs, listed) {
            (Action::Report, ..) if comparison == Comparison::HeadersLost && !is_stub(head) => {
                link.set_flag((key, head), LACKS_HEADERS, true).await?
            }
            // Only saves the next comparison a request.
            (Action::Adopt, Some(theirs), Some(_)) => drop(adopt(link, key, head, theirs).await),
            (Action::Adopt, _, None) if !link.is_in_listing(self.remote, key).await? => {
                let reason =
                    "the remote's listing is incomplete. MinIO lists no key below the name of an object: if there is one, rename it";
                return Ok(Some(Difference::new(DifferenceKind::Unlisted, reason)));
            }
            _ => {}
        }
        Ok(self.finding(case, (comparison, theirs)))
    }

    fn finding(&self, case: Case, (comparison, theirs): Examined) -> Found {
        let mut difference = match (comparison, theirs) {
            (Comparison::Damaged, _) => Difference::new(DifferenceKind::Different, "its bytes differ under the same ETag"),
            (Comparison::HeadersChanged | Comparison::HeadersLost, _) => Difference::new(DifferenceKind::Different, "its headers differ"),
            (_, Some(RemoteObject { size, etag, .. })) => Difference::new(
                DifferenceKind::Different,
                &format!("the remote has {size} bytes with the ETag {etag}"),
            ),
            (_, None) => Difference::new(DifferenceKind::Missing, ""),
        };
        difference.is_damage = matches!(comparison, Comparison::Damaged | Comparison::HeadersLost);
        match (case.action(self.purpose, comparison), self.purpose != Purpose::Verify) {
            (Action::Upload, _) => difference.is_repaired = true,
            (Action::Report, true) if case.is_guarded() => {
                difference.reason = "the remote's object is newer, and only --force replaces it".to_owned()
            }
            (Action::Report, true) => difference.reason = "this cluster did not write it, so imports follow the remote".to_owned(),
            (Action::Report, false) => {}
            _ => return None,
        }
        Some(difference)
    }

    async fn repair(&self, keys: &[(&Bytes, &Pair)], compared: Vec<Found>, has_more: bool) -> Result<Vec<Difference>, Failure> {
        let (link, name) = (self.link, &self.link.name);
        let has_begun = self.purpose != Purpose::Verify && compared.iter().flatten().any(|found| found.is_repaired);
        if has_begun && has_more && link.view.mode.imports() {
            // Near its end, a repair leaves so few differences that an import would follow them.
            let text = format!("A repair has begun. If it was interrupted, run 'openlake remote verify {name} --repair' again.");
            let hold = |health: &mut Health| {
                if health.hold.is_empty() {
                    health.hold.clone_from(&text);
                }
            };
            Health::update(link, &hold).await?;
        }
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
        Ok(stream::iter(differing).map(repair).buffered(KEYS_AT_ONCE).collect().await)
    }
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
    let (now_ms, uploads) = (link.coordinator().wall_ms(), link.view.mode.uploads());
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
            health.is_wary = false;
        } else if link.view.mode.imports() && (!health.hold.is_empty() || uploads && losses_of(tally, "").is_bulk()) {
            health.hold = hold_text(link, "", tally);
        }
    };
    Health::update(link, &note).await
}
