//! Compares one key with the remote for a verification: first what is recorded of the object, and then its bytes.

use crate::link::coordination::records::has_pair;
use crate::link::decision::compare::Comparison;
use crate::link::decision::table::{Action, Case, Contents, Purpose};
use crate::link::import::pairs::Pair;
use crate::link::import::refresh::{adopt, note_verified};
use crate::link::inspection::examine::{Examined, examine};
use crate::link::inspection::read_back::{STEP_BYTES, compare_bytes, prove_readable};
use crate::link::record::difference::{Difference, DifferenceKind};
use crate::link::record::failure::{Cause, Failure};
use crate::link::verification::verify::{Found, Verifier};
use crate::metadata::link_mark::{DAMAGED, LACKS_HEADERS, UPLOADED, is_stub};
use crate::metadata::without_pairs;
use bytes::Bytes;
use openlake_drive::{Head, Kind};
use openlake_remote::RemoteObject;

impl Verifier<'_> {
    /// `offset`: where the comparison of bytes continues.
    pub(super) async fn compare_key(&self, (key, pair): (&Bytes, &Pair), contents: Contents, offset: u64) -> Result<Found, Failure> {
        let link = self.link;
        let Some(head) = &pair.ours else {
            let is_remote_only = self.is_remote_only(key).await?;
            return Ok(is_remote_only.then(|| Difference::new(DifferenceKind::RemoteOnly, "")));
        };
        if link.is_pending(head) {
            return Ok(None);
        }
        let listed = pair.theirs.as_ref();
        let case = link.case(head, contents);
        if listed.is_none() && self.may_be_missing((key, head), case) {
            self.has_excused.set(true);
            return Ok(None);
        }
        let mut difference = self.compare_records((key, head), case, listed).await?;
        if difference.is_none() && listed.is_some_and(|listed| listed.is_archived) {
            return Ok(Some(Difference::new(DifferenceKind::Archived, "")));
        }
        if difference.is_none() && self.reads_data {
            difference = self.compare_data((key, head), case, listed, offset).await?;
        }
        if difference.is_some() {
            // The remote may have answered with a client's later write or delete.
            let is_current = self.is_current(key, head).await?;
            return Ok(difference.filter(|_| is_current));
        }
        let is_complete = !self.reads_data || offset + STEP_BYTES >= head.size;
        if is_complete && let Some(listed) = listed {
            note_verified(link, self.remote, (key, head), listed).await;
        }
        Ok(None)
    }

    /// For a key that the bucket's listing lacks.
    async fn is_remote_only(&self, key: &Bytes) -> Result<bool, Failure> {
        let link = self.link;
        let keeps_deleted_objects = !link.view.mirrors_deletes && !link.view.mode.imports();
        if keeps_deleted_objects {
            return Ok(false);
        }
        Ok(match link.current(key).await? {
            None => true,
            Some(head) if head.kind == Kind::Data || link.is_pending(&head) => false,
            // The listing may be older than the delete.
            Some(_) => link.observe(self.remote, key).await?.is_some(),
        })
    }

    fn may_be_missing(&self, (key, head): (&Bytes, &Head), case: Case) -> bool {
        let comparison = self.link.compare(&self.link.ours(key, head), None);
        case.action(self.purpose, comparison) == Action::Proceed
    }

    async fn is_current(&self, key: &Bytes, head: &Head) -> Result<bool, Failure> {
        let current = self.link.current(key).await?;
        Ok(current.is_some_and(|current| self.link.is_same_object(&current, head) && !self.link.is_pending(&current)))
    }

    /// Asks the remote only where its listing does not suffice.
    async fn compare_records(&self, (key, head): (&Bytes, &Head), case: Case, listed: Option<&RemoteObject>) -> Result<Found, Failure> {
        // A listing shows no headers, which a gateway may have dropped from an upload.
        let may_lack_headers = has_pair(head, LACKS_HEADERS) || (self.reads_data && has_pair(head, UPLOADED));
        let checks_headers = may_lack_headers && !is_stub(head);
        let is_untouched = listed.is_some_and(|listed| self.link.is_untouched(head, listed));
        if checks_headers || !is_untouched {
            return self.examine((key, head), case, listed).await;
        }
        if has_pair(head, DAMAGED) && !self.reads_data {
            return Ok(self.finding(case, (Comparison::Damaged, None)));
        }
        Ok(None)
    }

    /// Compares the bytes of one step from `offset` on, and records whether the object is damaged.
    async fn compare_data(
        &self,
        (key, head): (&Bytes, &Head),
        case: Case,
        listed: Option<&RemoteObject>,
        offset: u64,
    ) -> Result<Found, Failure> {
        let link = self.link;
        let range = offset.min(head.size)..head.size.min(offset + STEP_BYTES);
        let is_last_step = range.end == head.size;
        let compared = if is_stub(head) {
            prove_readable(link, key, head).await
        } else if head.size == 0 {
            Ok(())
        } else {
            compare_bytes(link, self.remote, (key, head), range, true).await
        };
        match compared {
            Ok(()) if is_last_step => link.set_flag((key, head), DAMAGED, false).await.map(|()| None),
            Ok(()) => Ok(None),
            Err(failure) if failure.is_damage && !is_stub(head) => {
                link.set_flag((key, head), DAMAGED, true).await?;
                Ok(self.finding(case, (Comparison::Damaged, None)))
            }
            Err(failure) if failure.cause == Cause::Superseded => self.examine((key, head), case, listed).await,
            // The local object may be the one that cannot be read.
            Err(failure) if failure.cause == Cause::Local => {
                link.check_uploadable(key, head)?;
                Err(Failure::new(Cause::Unavailable, failure.text))
            }
            Err(failure) => Err(failure),
        }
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
}
