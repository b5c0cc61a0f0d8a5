//! Makes the bucket follow the remote's listing. Unless it is forced, an import keeps and counts the guarded objects that the remote has lost
//! or replaced (linked-buckets.md, "Imports").

use crate::error::StoreError;
use crate::link::coordination::context::Link;
use crate::link::coordination::faults::{Skipped, Work, name_last};
use crate::link::coordination::records::PAGE;
use crate::link::decision::hold_text::hold_text;
use crate::link::decision::table::{Action, Contents};
use crate::link::import::pairs::{Pair, pairs};
use crate::link::import::position::Position;
use crate::link::import::refresh::{Loss, Occasion, Refreshed, note_verified, refresh};
use crate::link::inspection::examine::before_upload;
use crate::link::record::difference::DifferenceKind;
use crate::link::record::failure::{Cause, Failure};
use crate::link::record::health::{Health, Verification};
use crate::link::record::state::Import;
use crate::link::record::tally::Tally;
use crate::list::page::{Listing, list_heads};
use crate::metadata::link_mark::Residency;
use bytes::Bytes;
use futures_util::{StreamExt, TryStreamExt, stream};
use openlake_drive::{Head, Kind};
use openlake_remote::RemoteBucket;
use std::time::Duration;

const KEYS_AT_ONCE: usize = 64;
/// What the remote has listed is used for less time than a tombstone lasts, so "no record" proves that the key was not deleted since.
const PAGE_TIMEOUT: Duration = Duration::from_secs(600);
/// How long a client's listing waits for the first import.
const LIST_WAIT: Duration = Duration::from_secs(10);
/// Beyond so many losses, the listing alone counts further ones: asking for each key of an emptied remote would cost two requests.
const MAX_CONFIRMED: u64 = 1000;

/// An import of the keys with a prefix.
pub(crate) struct Importer<'link> {
    pub link: &'link Link,
    pub prefix: &'link str,
    pub is_forced: bool,
}

/// How far it has come.
#[derive(Clone, Default)]
pub(crate) struct Pass {
    pub import: Import,
    pub tally: Tally,
    /// The last key that it had to skip, and why.
    pub refusal: String,
}

#[derive(Debug, PartialEq, Eq)]
pub(crate) enum Imported {
    Partly,
    Wholly,
    /// All but what would have cost objects. The text names the remedies.
    Held(String),
}

#[derive(Default)]
struct Page {
    end: Option<String>,
    objects: u64,
    bytes: u64,
    local: u64,
    losses: Vec<Loss>,
    /// The missing keys that only the listing shows.
    unconfirmed: u64,
}

impl Importer<'_> {
    /// Imports a page. After an error, the same `pass` repeats it.
    pub async fn advance(&self, pass: &mut Pass) -> Result<Imported, Failure> {
        let confirms = self.is_forced || pass.tally.losses() < MAX_CONFIRMED;
        let page = self.compare_page(&pass.import.after, confirms, &mut pass.refusal).await?;
        let mut tally = pass.tally.clone();
        if self.is_forced {
            self.confirm_expirations(&page.losses).await?;
            self.accept(&page.losses).await?;
        } else {
            count_losses(&mut tally, &page);
        }
        let import = &mut pass.import;
        let imported = match page.end {
            Some(end) => {
                import.after = end;
                Imported::Partly
            }
            // The hold must name all losses, so the import begins again.
            None if tally.is_partial && tally.losses() > 0 => {
                (import.after, import.objects, import.bytes, pass.tally) = Default::default();
                return Ok(Imported::Partly);
            }
            None if tally.is_partial => Imported::Wholly,
            None if tally.losses() > 0 => Imported::Held(self.hold(&tally).await?),
            None => self.note_agreement().await.map(|()| Imported::Wholly)?,
        };
        import.objects += page.objects;
        import.bytes += page.bytes;
        pass.tally = tally;
        Ok(imported)
    }

    /// Makes the link `Diverged`, and returns the reason.
    async fn hold(&self, tally: &Tally) -> Result<String, StoreError> {
        let text = hold_text(self.link, self.prefix, tally);
        let hold = |health: &mut Health| {
            // The hold of the whole bucket says more than that of a prefix.
            if self.prefix.is_empty() || health.hold.is_empty() {
                let others = health.found.others;
                (health.hold, health.found) = (text.clone(), Tally { others, ..tally.clone() });
            }
        };
        Health::update(self.link, &hold).await?;
        Ok(text)
    }

    /// Before a forced import drops objects for their expiration. One that reaches beyond the import's prefix stays unconfirmed.
    async fn confirm_expirations(&self, losses: &[Loss]) -> Result<(), Failure> {
        let (link, mut binding) = (self.link, self.link.binding.clone());
        let expired = losses.iter().filter(|loss| loss.case.confirms_expiration(loss.comparison));
        for rule in expired.flat_map(|loss| link.due_expirations(&loss.key, &loss.head)) {
            if rule.0.starts_with(self.prefix) && !binding.is_confirmed(rule) {
                binding.confirmed_expirations.push(rule.clone());
            }
        }
        if binding == link.binding {
            Ok(())
        } else {
            link.rebind(&binding).await
        }
    }

    /// The bucket has followed the remote, so only the differences that no import follows remain.
    async fn note_agreement(&self) -> Result<(), StoreError> {
        let forget = |health: &mut Health| {
            if !self.prefix.is_empty() {
                // The leader's verification tells whether that was the last prefix.
                if !health.hold.is_empty() && self.is_forced {
                    health.running = Some(Verification::default());
                }
                return;
            }
            health.hold.clear();
            health.found = health.found.without_losses();
        };
        Health::update(self.link, &forget).await
    }

    async fn accept(&self, losses: &[Loss]) -> Result<(), Failure> {
        let unlisted = Occasion::Import {
            listed_ms: 0,
            contents: Contents::Unknown,
        };
        let accept = async |loss: &Loss| match loss.accept(self.link).await {
            // It was written, evicted or tagged meanwhile.
            Err(failure) if failure.cause == Cause::Superseded => match refresh(self.link, &loss.key, unlisted).await? {
                Refreshed::Loss(loss) => loss.accept(self.link).await,
                Refreshed::Absent | Refreshed::Followed => Ok(()),
            },
            accepted => accepted,
        };
        let accepted = stream::iter(losses).map(|loss| Box::pin(accept(loss)));
        accepted.buffer_unordered(KEYS_AT_ONCE).try_collect().await
    }

    async fn compare_page(&self, after: &str, confirms: bool, refusal: &mut String) -> Result<Page, Failure> {
        let link = self.link;
        let compare = async {
            let (skipped, mut page) = (Skipped::new(link, Work::Compare), Page::default());
            let remote = link.remote().await?;
            let pairs = pairs(link, &*remote, self.prefix, after, &skipped).await?;
            let (mut to_compare, contents) = (Vec::new(), pairs.contents);
            for (key, pair) in &pairs.keys {
                let is_guarded = |head: &&Head| !link.is_pending(head) && link.case(head, contents).is_guarded();
                let ours = pair.ours.as_ref().filter(is_guarded);
                page.local += u64::from(ours.is_some());
                page.objects += u64::from(pair.theirs.is_some());
                page.bytes += pair.theirs.as_ref().map_or(0, |theirs| theirs.size);
                match ours.is_some() && pair.theirs.is_none() && !confirms {
                    true => page.unconfirmed += 1,
                    false => to_compare.push((key, pair)),
                }
            }
            let compared = stream::iter(to_compare).map(async |(key, pair)| {
                let compared = self.compare(&*remote, (key, pair), contents).await;
                skipped.sift(key, pair.ours.as_ref(), compared).await
            });
            let losses: Vec<_> = compared.buffer_unordered(KEYS_AT_ONCE).try_collect().await?;
            page.losses = losses.into_iter().flatten().flatten().map(|loss| *loss).collect();
            // A key that the remote lists too late was compared with the other local ones.
            page.losses.retain(|loss| loss.key > pairs.start.after.as_bytes());
            page.losses.sort_unstable_by(|one, other| one.key.cmp(&other.key));
            name_last(&skipped.finish().await?, refusal);
            Ok(Page { end: pairs.end, ..page })
        };
        let late = || Failure::new(Cause::Local, "the import of a page took too long");
        let compared = link.coordinator().runtime.timeout(PAGE_TIMEOUT, Box::pin(compare));
        compared.await.map_err(|_| late())?
    }

    /// Gives up a pending version that is stuck because the remote has a newer object.
    async fn take_newer(&self, key: &Bytes, head: &Head) -> Result<(), Failure> {
        match Box::pin(before_upload(self.link, &*self.link.remote().await?, key, head)).await? {
            (Action::Refuse, Some(theirs)) => self.link.put_stub_of(key, Some(head), &theirs, Residency::Stub).await,
            _ => Ok(()),
        }
    }

    /// A difference only leads to a look at the key itself. A new key needs none.
    async fn compare(
        &self,
        remote: &dyn RemoteBucket,
        (key, pair): (&Bytes, &Pair),
        contents: Contents,
    ) -> Result<Option<Box<Loss>>, Failure> {
        let link = self.link;
        match (&pair.ours, &pair.theirs) {
            (Some(head), Some(_)) if link.is_pending(head) && self.is_forced => return self.take_newer(key, head).await.map(|()| None),
            (Some(head), _) if link.is_pending(head) => return Ok(None),
            (Some(head), Some(listed)) if link.is_untouched(head, listed) => {
                note_verified(link, remote, (key, head), listed).await;
                return Ok(None);
            }
            (None, Some(listed)) => match link.put_stub_of(key, None, listed, Residency::Listed).await {
                Err(failure) if failure.cause == Cause::Superseded => {
                    let current = link.current(key).await?;
                    if let Some(head) = current.as_ref().filter(|head| link.is_pending(head) && self.is_forced) {
                        return self.take_newer(key, head).await.map(|()| None);
                    }
                    if current.is_some_and(|head| head.kind == Kind::Data && link.is_untouched(&head, listed)) {
                        return Ok(None);
                    }
                }
                stored => return stored.map(|()| None),
            },
            _ => {}
        }
        let listed_ms = pair.theirs.as_ref().map_or(0, |listed| listed.last_modified_ms);
        match refresh(link, key, Occasion::Import { listed_ms, contents }).await? {
            Refreshed::Loss(loss) => Ok(Some(loss)),
            Refreshed::Absent | Refreshed::Followed => Ok(None),
        }
    }
}

fn count_losses(tally: &mut Tally, page: &Page) {
    tally.local += page.local;
    tally.missing += page.unconfirmed;
    for loss in &page.losses {
        let (count, kind) = match loss.theirs {
            Some(_) => (&mut tally.replaced, DifferenceKind::Different),
            None => (&mut tally.missing, DifferenceKind::Missing),
        };
        *count += 1;
        tally.add_example(&loss.key, &format!("{kind:?}"));
    }
}

/// Returns once the keys of a listing are imported. Until the leader's first import has ended, this one imports them itself,
/// except for those beyond its first page that the leader has passed.
pub(crate) async fn await_import(link: &Link, listing: &Listing) -> Result<(), StoreError> {
    if link.is_imported.get() {
        return Ok(());
    }
    let (state, prefix) = (link.state().await?, String::from_utf8_lossy(&listing.prefix));
    if state.imported.is_some() {
        return Ok(());
    }
    let position = state.importing.map(|import| Position::parse(&import.after)).unwrap_or_default();
    let (mut done, mut listed) = (Some(position.imported_through()), 0);
    let is_passed = done.is_some_and(|done| *done > *prefix && !done.starts_with(&*prefix));
    let (mut after, until) = (
        Position::after_key(String::from_utf8_lossy(&listing.after).into_owned()).text(),
        link.coordinator().after(LIST_WAIT),
    );
    let importer = Importer {
        link,
        prefix: &prefix,
        is_forced: false,
    };
    // Longer than the client's page, which reaches further if keys are deleted meanwhile.
    let longer = Listing {
        limit: listing.limit + PAGE,
        ..listing.clone()
    };
    while link.coordinator().runtime.now() < until {
        let page = match importer.compare_page(&after, false, &mut String::new()).await {
            Err(_) if is_passed => return Ok(()),
            page => page?,
        };
        let Some(next) = page.end else { return Ok(()) };
        (after, listed) = (next, listed + page.objects);
        // The order of a few keys says little about that of the rest.
        let reached = Position::parse(&after);
        if listed < PAGE as u64 || reached.is_unsorted {
            continue;
        }
        if is_passed {
            return Ok(());
        }
        if let Some(done) = done.take().filter(|done| **done > *reached.after) {
            after = Position::after_key(done.to_owned()).text();
        }
        let end = list_heads(link.coordinator(), link.bucket, &longer).await?.next;
        if end.is_some_and(|end| end <= Position::parse(&after).after) {
            return Ok(());
        }
    }
    let text = format!("The first import of bucket {} has not reached these keys yet.", link.name);
    Err(Failure::new(Cause::Throttled, text).into())
}
