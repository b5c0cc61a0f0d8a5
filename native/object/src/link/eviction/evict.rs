//! Replaces clean objects by stubs, the guarded ones once the remote has shown that it can serve them.

use crate::error::StoreError;
use crate::link::coordination::context::Link;
use crate::link::coordination::faults::{Skipped, Work};
use crate::link::coordination::node::Count;
use crate::link::coordination::records::{PAGE, has_pair};
use crate::link::decision::table::{Action, Case, Contents, Purpose};
use crate::link::inspection::examine::examine;
use crate::link::inspection::read_back::{
    STEP_BYTES, is_proven_by_checksum, known_damage, parts_to_prove, prove_parts, prove_readable, stated_checksum,
};
use crate::link::record::difference::Difference;
use crate::link::record::failure::{Cause, Failure};
use crate::link::record::step::Progress;
use crate::list::page::{Listing, Walk, walk};
use crate::list::set_cursor::after;
use crate::metadata::link_mark::{DAMAGED, Residency, is_fetched};
use crate::multipart::list_uploads::is_in_progress;
use crate::multipart::part::upload_of;
use bytes::Bytes;
use futures_util::{StreamExt, TryStreamExt, stream};
use openlake_drive::{Ballot, Head, Shows, Space};
use openlake_remote::PART_BYTES;
use std::ops::RangeInclusive;

const KEYS_AT_ONCE: usize = 32;
const STEP_PARTS: u16 = (STEP_BYTES / PART_BYTES) as u16;

/// What can give way.
pub(crate) struct Victim {
    pub key: Bytes,
    pub origin: Ballot,
    pub bytes: u64,
    /// `None`: the fetched parts of the stub with this origin.
    pub head: Option<Box<Head>>,
    /// How many of its first parts have been read back.
    proven_parts: u16,
}

impl Victim {
    pub fn of(link: &Link, key: Bytes, head: Head) -> Option<Victim> {
        let is_clean = link.mark_of(&head).is_some_and(|mark| mark.residency == Residency::Clean);
        (is_clean && !link.settings.is_pinned(&key)).then(|| Victim {
            key,
            origin: head.origin,
            bytes: head.size,
            head: Some(Box::new(head)),
            proven_parts: 0,
        })
    }

    /// The parts that have yet to be read back, unless it is not read back in parts.
    fn unproven_parts(&self, link: &Link) -> Option<RangeInclusive<u16>> {
        Some(self.proven_parts.saturating_add(1)..=parts_to_prove(link, self.head.as_ref()?)?.count())
    }

    /// Returns whether it gave way.
    async fn evict(&self, link: &Link, contents: Contents) -> Result<bool, Failure> {
        let evicted = match &self.head {
            None => link.upload_of(&self.key, self.origin).await?.abort().await.map_err(Failure::from),
            Some(head) => self.evict_object(link, head, link.case(head, contents)).await,
        };
        match evicted {
            Err(failure) if failure.cause == Cause::Superseded => Ok(false),
            evicted => evicted.map(|()| true).inspect(|_| link.counters.add(Count::Evictions, 1)),
        }
    }

    async fn evict_object(&self, link: &Link, head: &Head, case: Case) -> Result<(), Failure> {
        let prove = async {
            if case.always_proceeds(Purpose::Evict) {
                return Ok(());
            }
            let (comparison, theirs) = examine(link, &*link.remote().await?, (&self.key, head), 0).await?;
            match (case.action(Purpose::Evict, comparison), theirs) {
                (Action::Proceed, _) => Ok(()),
                (Action::Prove, Some(theirs)) if is_proven_by_checksum(link, &self.key, head, &theirs).await? => Ok(()),
                (Action::Prove, _) if let Some(numbers) = self.unproven_parts(link) => prove_parts(link, &self.key, head, numbers).await,
                (Action::Prove, _) => prove_readable(link, &self.key, head).await,
                _ => Err(Failure::superseded()),
            }
        };
        match prove.await {
            Err(failure) if failure.cause == Cause::Superseded => {
                let text = "the remote lacks it, or has another version. 'openlake remote verify' compares both sides";
                return Err(match link.current(&self.key).await? {
                    Some(now) if has_pair(&now, DAMAGED) => known_damage(),
                    Some(now) if now.origin == head.origin => Failure::new(Cause::Rejected, text),
                    _ => failure,
                });
            }
            proven => proven?,
        }
        link.put_stub_again(&self.key, head).await
    }
}

/// What has given way.
#[derive(Default)]
pub(crate) struct Evicted {
    pub objects: u64,
    pub bytes: u64,
    /// The origins of those that have failed while the remote answered.
    pub failed: Vec<Ballot>,
}

pub(crate) async fn evict_all(link: &Link, victims: &[Victim], skipped: &Skipped<'_>) -> Result<Evicted, Failure> {
    // Nothing gives way unless the link's own store answers.
    let has_objects = victims.iter().any(|victim| victim.head.is_some());
    let list = async || link.remote().await.and(link.contents().await);
    let contents = if has_objects {
        link.context.retrying(list).await?
    } else {
        Contents::Unknown
    };
    let evict = async |victim: &Victim| {
        let evicted = Box::pin(victim.evict(link, contents)).await;
        skipped.sift(&victim.key, victim.head.as_deref(), evicted).await
    };
    let outcomes: Vec<Option<bool>> = stream::iter(victims).map(evict).buffered(KEYS_AT_ONCE).try_collect().await?;
    let mut evicted = Evicted::default();
    for (victim, outcome) in victims.iter().zip(outcomes) {
        match outcome {
            Some(true) => (evicted.objects, evicted.bytes) = (evicted.objects + 1, evicted.bytes + victim.bytes),
            Some(false) => {}
            None => evicted.failed.push(victim.origin),
        }
    }
    Ok(evicted)
}

/// The large objects with a prefix of which only some parts were fetched, pinned ones too.
pub(crate) async fn partial_fetches(link: &Link, prefix: &str) -> Result<Vec<Victim>, StoreError> {
    let listing = Listing::new(prefix.as_bytes(), b"", b"", PAGE);
    let (mut start, mut found) = (Some(listing.prefix.clone()), Vec::new());
    while start.is_some() {
        let uploads = Walk {
            space: Space::Upload,
            start,
            wanted: Some(&|head: &Head| is_fetched(head) && is_in_progress(head)),
            shows: Shows::Objects,
        };
        let page = walk(link.coordinator(), link.bucket, &listing, &uploads).await?;
        for (key, id) in page.rows.iter().filter_map(|(name, _)| upload_of(name, Space::Upload)) {
            let origin = Ballot::from_bytes(id);
            let parts = link.upload_of(&key, origin).await?.parts().await?;
            let (bytes, head) = (parts.iter().map(|(part, _)| part.size).sum(), None);
            found.push(Victim {
                key,
                origin,
                bytes,
                head,
                proven_parts: 0,
            });
        }
        start = page.next.map(|name| after(&name));
    }
    Ok(found)
}

/// Evicts a page of the keys with a prefix. Returns the objects that it had to keep, and whether that was the last page.
pub(crate) async fn evict_page(link: &Link, prefix: &str, progress: &mut Progress) -> Result<(Vec<Difference>, bool), Failure> {
    let (page, skipped) = (link.page(prefix, &progress.after).await?, Skipped::new(link, Work::Evict));
    let victims = page.rows.into_iter().filter_map(|(key, head)| Victim::of(link, key, head));
    let mut victims: Vec<_> = victims.filter(|victim| victim.bytes > 0).collect();
    if let Some(first) = victims.first_mut() {
        if first.origin.clock == progress.version {
            first.proven_parts = progress.count as u16;
        }
        if prove_further(link, first, progress).await {
            return Ok((Vec::new(), false));
        }
    }
    let mut parts = 0;
    let fits = |victim: &&Victim| {
        parts += victim.unproven_parts(link).map_or(0, |numbers| numbers.len());
        parts <= STEP_PARTS.into()
    };
    let count = victims.iter().take_while(fits).count().max(1);
    let end = if count < victims.len() {
        victims.truncate(count);
        victims.last().map(|last| String::from_utf8_lossy(&last.key).into_owned())
    } else {
        skipped.note_unknown(page.unknown);
        page.end
    };
    if end.is_none() {
        let partial = partial_fetches(link, prefix).await?.into_iter();
        victims.extend(partial.filter(|victim| !link.settings.is_pinned(&victim.key)));
    }
    let evicted = evict_all(link, &victims, &skipped).await?;
    (progress.objects, progress.bytes) = (progress.objects + evicted.objects, progress.bytes + evicted.bytes);
    let kept = match skipped.finish().await {
        // An error would lose the count.
        Err(_) if evicted.objects > 0 => return Ok((Vec::new(), false)),
        faults => faults?.into_iter().map(Difference::from).collect(),
    };
    Ok((kept, end.map(|end| progress.after = end).is_none()))
}

/// Reads back the next parts of an object that has too many for one step. False: its eviction does the rest, and reports a failure.
async fn prove_further(link: &Link, victim: &Victim, progress: &mut Progress) -> bool {
    let unproven = victim.unproven_parts(link).filter(|numbers| numbers.len() > STEP_PARTS.into());
    let Some((numbers, head)) = unproven.zip(victim.head.as_deref().filter(|head| !has_pair(head, DAMAGED))) else {
        return false;
    };
    let last = victim.proven_parts + STEP_PARTS;
    let prove = async {
        let theirs = link.observe(&*link.remote().await?, &victim.key).await?;
        theirs
            .filter(|theirs| stated_checksum(link, theirs).is_none())
            .ok_or_else(Failure::superseded)?;
        prove_parts(link, &victim.key, head, *numbers.start()..=last).await
    };
    let is_proven = prove.await.is_ok();
    if is_proven {
        (progress.version, progress.count) = (victim.origin.clock, last.into());
    }
    is_proven
}
