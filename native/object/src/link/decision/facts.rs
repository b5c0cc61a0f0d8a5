//! Describes records and the remote's objects for the pure decisions.

use crate::link::coordination::context::Link;
use crate::link::coordination::records::{has_pair, headers_of};
use crate::link::decision::compare::{Comparison, Headers, Ours, Theirs, compare};
use crate::link::decision::table::{Case, Contents, Guard, Origin};
use crate::link::record::failure::Failure;
use crate::link::record::settings::{Expiration, is_due};
use crate::metadata::info::last_modified_ms;
use crate::metadata::link_mark::{DAMAGED, LinkMark, UPLOADED, is_of_unknown_source, is_stub, lacks_headers, seen_ms, source_of};
use crate::metadata::value_of;
use openlake_drive::{Head, Kind, LINK_MARK};
use openlake_remote::{RemoteObject, Stamp, is_gcs_default, parse_etag, travels};

/// A response of GCS does not show whether one of its defaults was stored, so they count on neither side.
fn comparable(mut headers: Headers<'_>) -> Headers<'_> {
    headers.retain(|(name, value)| !is_gcs_default(name, value));
    headers
}

impl Link {
    pub fn guard(&self) -> Guard {
        match self.settings.guards_fetched {
            Some(true) if self.binding.is_guard_inherited => Guard::InheritedAll,
            Some(true) => Guard::All,
            _ => Guard::Uploads,
        }
    }

    pub fn origin(&self, head: &Head) -> Origin {
        match is_stub(head) {
            _ if has_pair(head, UPLOADED) || !self.view.mode.imports() => Origin::Uploaded,
            false if source_of(head) != self.binding.moved_ms => Origin::FormerEndpoint,
            _ if is_of_unknown_source(head) && !lacks_headers(head) => Origin::Unknown,
            _ => Origin::Fetched,
        }
    }

    /// It takes a listing.
    pub async fn contents(&self) -> Result<Contents, Failure> {
        Ok(if self.is_remote_empty().await? {
            Contents::Empty
        } else {
            Contents::Objects
        })
    }

    pub fn case(&self, head: &Head, contents: Contents) -> Case {
        Case {
            origin: self.origin(head),
            has_data: !is_stub(head),
            uploads: self.view.mode.uploads(),
            imports: self.view.mode.imports(),
            guard: self.guard(),
            contents,
        }
    }

    /// The declared expirations by which the remote has deleted this object by now.
    pub fn due_expirations(&self, key: &[u8], head: &Head) -> impl Iterator<Item = &Expiration> {
        let age_ms = self.coordinator().wall_ms().saturating_sub(seen_ms(head));
        self.settings
            .remote_expirations
            .iter()
            .filter(move |rule| is_due(rule, key, age_ms))
    }

    /// The expirations that hold an import until they are confirmed.
    pub fn unconfirmed_expirations(&self) -> impl Iterator<Item = &Expiration> {
        let may_delete = self.view.mode.imports() && self.guard() != Guard::All;
        let rules = self.settings.remote_expirations.iter();
        rules.filter(move |rule| may_delete && !self.binding.is_confirmed(rule))
    }

    pub fn ours<'head>(&self, key: &[u8], head: &'head Head) -> Ours<'head> {
        let mark = value_of(&head.metadata, LINK_MARK).and_then(LinkMark::parse);
        let is_object = head.kind == Kind::Data;
        let given = mark.filter(|mark| !mark.etag.is_empty()).map(|mark| parse_etag(mark.etag));
        Ours {
            size: head.size,
            given_etag: given,
            own_etag: is_object.then_some((head.etag, head.etag_parts)),
            headers: comparable(headers_of(head)),
            written_ms: last_modified_ms(head),
            seen_ms: seen_ms(head),
            has_data: is_object && !is_stub(head),
            is_pending: self.is_pending(head),
            is_damaged: has_pair(head, DAMAGED),
            was_in_doubt: false,
            is_due_to_expire: self.due_expirations(key, head).next().is_some(),
            is_expiration_confirmed: self.due_expirations(key, head).any(|rule| self.binding.is_confirmed(rule)),
        }
    }

    pub fn theirs<'object>(&self, ours: &Ours<'_>, object: &'object RemoteObject) -> Theirs<'object> {
        let (stamp, headers) = (Stamp::of(object), object.headers.iter().filter(|(name, _)| travels(name)));
        let fitting = stamp.filter(|stamp| stamp.fits(object));
        // A new endpoint may be a copy of the old one, where others have rewritten objects with their stamps.
        let has_moved = ours.is_pending && self.binding.compare_before_ms > self.view.made_ms();
        let own = if has_moved { fitting } else { stamp }.filter(|stamp| stamp.link == self.view.id);
        Theirs {
            size: object.size,
            etag: parse_etag(&object.etag),
            headers: comparable(headers.map(|(name, value)| (name.as_str(), value.as_str())).collect()),
            modified_ms: object.last_modified_ms,
            own_stamp_ms: own.map(|stamp| stamp.time_ms),
            fitting_stamp_ms: fitting.map(|stamp| stamp.time_ms),
        }
    }

    pub fn compare(&self, ours: &Ours<'_>, object: Option<&RemoteObject>) -> Comparison {
        compare(ours, object.map(|object| self.theirs(ours, object)).as_ref())
    }

    /// Whether the remote's object looks like an upload of this very version. A rewrite can too, so only a request in doubt relies on it.
    pub fn is_upload_of(&self, head: &Head, object: &RemoteObject) -> bool {
        head.size == object.size && Stamp::of(object) == Some(self.stamp(head))
    }

    /// Whether a listing shows that nothing has happened to the remote's object. A copy onto itself changes only its time.
    pub fn is_untouched(&self, head: &Head, listed: &RemoteObject) -> bool {
        self.mark_of(head).is_some_and(|mark| mark.etag == listed.etag)
            && head.size == listed.size
            && listed.last_modified_ms <= seen_ms(head)
    }
}
