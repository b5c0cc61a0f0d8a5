//! Compares the bucket with its remote, and on request uploads again what differs (linked-buckets.md, "Comparisons").

use crate::error::StoreError;
use crate::link::context::Link;
use crate::link::difference::{Difference, DifferenceKind};
use crate::link::failure::{Cause, Failure};
use crate::link::faults::{Skipped, Work};
use crate::link::findings::hold_text;
use crate::link::health::Health;
use crate::link::late_upload::is_duplicate_upload;
use crate::link::look::{has_bytes_of, has_headers_of, is_cut_upload, is_listed_in_link, is_untouched, look};
use crate::link::pairs::{Pair, pairs};
use crate::link::read_back::{STEP_BYTES, compare_bytes, prove_readable};
use crate::link::records::has_pair;
use crate::link::refresh::{can_be_lost, follow_attributes};
use crate::link::step::Progress;
use crate::link::tally::Tally;
use crate::metadata::link_mark::{DAMAGED, Residency, UPLOADED, is_stub, lacks_headers};
use bytes::Bytes;
use futures_util::{StreamExt, TryStreamExt, stream};
use openlake_drive::{Head, Kind};
use openlake_remote::{RemoteBucket, RemoteObject};

const KEYS_AT_ONCE: usize = 32;

pub(super) struct Verifier<'link> {
    pub link: &'link Link,
    pub remote: &'link dyn RemoteBucket,
    pub prefix: &'link str,
    pub repairs: bool,
    pub reads_data: bool,
}

struct Finding {
    kind: DifferenceKind,
    reason: String,
    is_damage: bool,
}

type Found = Option<Finding>;

fn found(kind: DifferenceKind, reason: &str) -> Found {
    let (reason, is_damage) = (reason.to_owned(), false);
    Some(Finding { kind, reason, is_damage })
}

fn damage() -> Found {
    let different = found(DifferenceKind::Different, "its bytes or headers differ under the same ETag")?;
    Some(Finding {
        is_damage: true,
        ..different
    })
}

impl<'link> Verifier<'link> {
    /// Compares the whole bucket, without downloads or repairs.
    pub fn of_all(link: &'link Link, remote: &'link dyn RemoteBucket) -> Self {
        Verifier {
            link,
            remote,
            prefix: "",
            repairs: false,
            reads_data: false,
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
            if self.repairs && link.settings.is_last(key) != tally.is_second_pass {
                tally.second_pass_after.get_or_insert_with(|| progress.after.clone());
                continue;
            }
            let size = pair
                .ours
                .as_ref()
                .filter(|head| self.reads_data && !is_stub(head))
                .map_or(0, |head| head.size);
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
            let compared = Box::pin(self.compare(key, pair, offset)).await;
            // In an order of its own, the remote can list the key on any page.
            let is_real = |found: &Finding| found.kind != DifferenceKind::Unlisted || !page.start.is_unsorted;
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
        for head in keys
            .iter()
            .filter_map(|(_, pair)| pair.ours.as_ref())
            .filter(|head| !link.is_pending(head))
        {
            (tally.local, progress.objects, progress.bytes) = (tally.local + 1, progress.objects + 1, progress.bytes + head.size);
        }
        for difference in &differences {
            let ours = page.keys.get(difference.key.as_bytes()).and_then(|pair| pair.ours.as_ref());
            // An import simply follows the others.
            if !difference.kind.is_loss() || ours.is_some_and(|head| can_be_lost(link, head)) {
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
    async fn compare(&self, key: &Bytes, pair: &Pair, offset: u64) -> Result<Found, Failure> {
        let link = self.link;
        let Some(head) = &pair.ours else {
            let is_expected = !link.view.mirrors_deletes && !link.view.mode.imports();
            let is_remote_only = !is_expected
                && match link.current(key).await? {
                    None => true,
                    Some(head) if head.kind == Kind::Data || link.is_pending(&head) => false,
                    // The listing may be older than the delete.
                    Some(_) => look(link, self.remote, link.settings.remote_key(key)?).await?.is_some(),
                };
            return Ok(found(DifferenceKind::RemoteOnly, "").filter(|_| is_remote_only));
        };
        if link.is_pending(head) {
            return Ok(None);
        }
        let mut difference = match &pair.theirs {
            Some(listed) if is_untouched(link, head, listed) => None,
            listed => self.examine(key, head, listed.as_ref()).await?,
        };
        if difference.is_none() && pair.theirs.as_ref().is_some_and(|listed| listed.is_archived) {
            return Ok(found(DifferenceKind::Archived, ""));
        }
        if difference.is_none() && !self.reads_data && has_pair(head, DAMAGED) {
            difference = damage();
        } else if difference.is_none() && self.reads_data && self.has_lost_headers(key, head).await? {
            link.set_damaged(key, head, true).await?;
            difference = damage();
        } else if difference.is_none() && self.reads_data && is_stub(head) {
            difference = match prove_readable(link, key, head).await {
                Err(failure) if failure.cause == Cause::Superseded => self.examine(key, head, pair.theirs.as_ref()).await?,
                proven => proven.map(|()| None)?,
            };
        } else if difference.is_none() && self.reads_data && head.size > 0 {
            let range = offset.min(head.size)..head.size.min(offset + STEP_BYTES);
            difference = match compare_bytes(link, self.remote, (key, head), range, true).await {
                Err(failure) if failure.is_damage => {
                    link.set_damaged(key, head, true).await?;
                    damage()
                }
                Err(failure) if failure.cause == Cause::Superseded => self.examine(key, head, pair.theirs.as_ref()).await?,
                // The local object may be the one that cannot be read.
                Err(failure) if failure.cause == Cause::Local => {
                    link.check_uploadable(key, head)?;
                    return Err(Failure::new(Cause::Unavailable, failure.text));
                }
                Ok(()) if offset + STEP_BYTES >= head.size => link.set_damaged(key, head, false).await.map(|()| None)?,
                compared => compared.map(|()| None)?,
            };
        } else if difference.is_none() && self.reads_data {
            link.set_damaged(key, head, false).await?;
        }
        // The remote may have answered with a client's later write or delete.
        let is_unchanged = |current: Head| link.is_same_object(&current, head) && !link.is_pending(&current);
        match difference.is_some() && link.current(key).await?.is_some_and(is_unchanged) {
            true => Ok(difference),
            false => Ok(None),
        }
    }

    /// A listing does not show the headers, which a gateway may have dropped from an upload.
    async fn has_lost_headers(&self, key: &Bytes, head: &Head) -> Result<bool, Failure> {
        if is_stub(head) || !has_pair(head, UPLOADED) {
            return Ok(false);
        }
        let theirs = look(self.link, self.remote, self.link.settings.remote_key(key)?).await?;
        Ok(theirs.is_some_and(|theirs| has_bytes_of(head, &theirs) && !has_headers_of(head, &theirs)))
    }

    async fn examine(&self, key: &Bytes, head: &Head, listed: Option<&RemoteObject>) -> Result<Found, Failure> {
        let (link, name) = (self.link, self.link.settings.remote_key(key)?);
        let Some(theirs) = look(link, self.remote, name).await? else {
            return Ok(found(DifferenceKind::Missing, ""));
        };
        if is_cut_upload(link, head, &theirs) {
            return Ok(damage());
        }
        if !has_bytes_of(head, &theirs) && !is_duplicate_upload(link, self.remote, key, head, &theirs).await? {
            let reason = format!("the remote has {} bytes with the ETag {}", theirs.size, theirs.etag);
            return Ok(found(DifferenceKind::Different, &reason));
        }
        if !lacks_headers(head) && !has_headers_of(head, &theirs) {
            return Ok(found(DifferenceKind::Different, "its headers differ"));
        }
        match listed {
            None if !is_listed_in_link(link, self.remote, name).await? => {
                let reason =
                    "the remote's listing is incomplete. MinIO lists no key below the name of an object: if there is one, rename it";
                return Ok(found(DifferenceKind::Unlisted, reason));
            }
            // Only saves the next comparison a request.
            Some(listed) => drop(follow_attributes(link, key, head, &theirs, listed.last_modified_ms).await),
            None => {}
        }
        Ok(None)
    }

    async fn repair(&self, keys: &[(&Bytes, &Pair)], compared: Vec<Found>, has_more: bool) -> Result<Vec<Difference>, Failure> {
        let link = self.link;
        if self.repairs && has_more && link.view.mode.imports() && compared.iter().flatten().any(|found| found.kind.is_loss()) {
            // Near its end, a repair leaves so few differences that an import would follow them.
            let text = format!(
                "A repair has begun. If it was interrupted, run 'openlake remote verify {} --repair' again.",
                link.name
            );
            let hold = |health: &mut Health| {
                if health.hold.is_empty() {
                    health.hold.clone_from(&text);
                }
            };
            Health::update(link, &hold).await?;
        }
        let repair = async |((key, pair), finding): (&(&Bytes, &Pair), Finding)| {
            let Finding {
                kind,
                mut reason,
                is_damage,
            } = finding;
            let has_data = |head: &&Head| link.mark_of(head).is_some_and(|mark| mark.residency == Residency::Clean);
            let mut is_repaired = false;
            if self.repairs && kind.is_loss() {
                let uploaded = match pair.ours.as_ref().filter(has_data) {
                    Some(head) if let Err(failure) = link.check_uploadable(key, head) => Err(failure),
                    Some(head) => Box::pin(link.upload_again(key, head)).await,
                    None => Err(Failure::new(Cause::Rejected, "its data is not in the cluster")),
                };
                is_repaired = uploaded.is_ok();
                reason = uploaded
                    .err()
                    .map_or(reason, |failure| format!("it cannot be uploaded again: {}", failure.text));
            }
            let key = String::from_utf8_lossy(key).into_owned();
            Difference {
                key,
                kind,
                reason,
                is_repaired,
                is_damage,
            }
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
pub(super) async fn note_result(link: &Link, is_whole: bool, tally: &Tally) -> Result<(), StoreError> {
    let (now_ms, uploads) = (link.coordinator().wall_ms(), link.view.mode.uploads());
    let note = |health: &mut Health| {
        if !is_whole {
            if health.found.differences() == 0 && tally.differences() > 0 {
                health.found = tally.clone();
            }
            return;
        }
        (health.verified_ms, health.verified_objects, health.found) = (now_ms, tally.local, tally.clone());
        (health.failure, health.running) = (String::new(), None);
        if tally.losses() == 0 {
            health.hold.clear();
            health.is_wary = false;
        } else if link.view.mode.imports() && (!health.hold.is_empty() || uploads && tally.is_bulk(uploads)) {
            health.hold = hold_text(link, "", tally);
        }
    };
    Health::update(link, &note).await
}
