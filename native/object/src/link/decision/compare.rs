//! Compares a record with what the remote has under its key. Pure, and free of dependencies, because the model compiles it too.

use std::cmp::Ordering;

pub type Headers<'text> = Vec<(&'text str, &'text str)>;
/// Its digest and its count of parts.
pub type Etag = ([u8; 16], u16);

#[derive(Clone, Default)]
pub struct Ours<'text> {
    pub size: u64,
    /// The ETag that a remote has given these bytes. A tombstone has none.
    pub given_etag: Option<Etag>,
    /// Their ETag in this cluster. A tombstone has none.
    pub own_etag: Option<Etag>,
    pub headers: Headers<'text>,
    pub written_ms: u64,
    /// Up to then, the remote's object is known to be unchanged.
    pub seen_ms: u64,
    pub has_data: bool,
    pub is_pending: bool,
    /// A comparison of the bytes has failed.
    pub is_damaged: bool,
    /// A request for its key has had an unknown outcome.
    pub was_in_doubt: bool,
    /// The link has declared that the remote's lifecycle rules delete it by now.
    pub is_due_to_expire: bool,
    /// It has declared or confirmed that for its present mode.
    pub is_expiration_confirmed: bool,
}

#[derive(Clone, Default)]
pub struct Theirs<'text> {
    pub size: u64,
    pub etag: Etag,
    pub headers: Headers<'text>,
    pub modified_ms: u64,
    /// When this link wrote the version that its stamp names. A rewrite can keep that, so it proves no bytes.
    pub own_stamp_ms: Option<u64>,
    /// The same for any link, if the stamp was made for this very object.
    pub fitting_stamp_ms: Option<u64>,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Comparison {
    Same,
    /// The same bytes were stored again, with all our headers.
    Touched,
    /// They were stored again, without some.
    HeadersChanged,
    /// Some never arrived.
    HeadersLost,
    /// Other bytes under the same ETag.
    Damaged,
    /// An earlier upload of ours has taken effect after this one.
    LateUpload,
    Older,
    Newer,
    Missing,
    /// Missing, as the link has declared.
    Expired {
        is_confirmed: bool,
    },
}

impl Comparison {
    pub const ALL: [Comparison; 11] = [
        Comparison::Same,
        Comparison::Touched,
        Comparison::HeadersChanged,
        Comparison::HeadersLost,
        Comparison::Damaged,
        Comparison::LateUpload,
        Comparison::Older,
        Comparison::Newer,
        Comparison::Missing,
        Comparison::Expired { is_confirmed: true },
        Comparison::Expired { is_confirmed: false },
    ];
}

pub fn compare(ours: &Ours<'_>, theirs: Option<&Theirs<'_>>) -> Comparison {
    let Some(theirs) = theirs else {
        let is_confirmed = ours.is_expiration_confirmed;
        return if ours.is_due_to_expire {
            Comparison::Expired { is_confirmed }
        } else {
            Comparison::Missing
        };
    };
    let has_given_etag = ours.given_etag == Some(theirs.etag);
    let has_bytes = ours.size == theirs.size && (has_given_etag || ours.own_etag == Some(theirs.etag));
    let is_cut = ours.has_data && !ours.is_pending && ours.size != theirs.size && has_given_etag;
    if is_cut || (has_bytes && ours.is_damaged) {
        return Comparison::Damaged;
    }
    if !has_bytes {
        return compare_ages(ours, theirs);
    }
    let has_headers = !lacks_any(&theirs.headers, &ours.headers);
    let was_stored_again = theirs.modified_ms > ours.seen_ms;
    match (has_headers, was_stored_again) {
        (true, false) => Comparison::Same,
        (true, true) => Comparison::Touched,
        // A pending version with further headers is another version of the same bytes.
        (false, _) if ours.is_pending => compare_ages(ours, theirs),
        (false, false) => Comparison::HeadersLost,
        (false, true) => Comparison::HeadersChanged,
    }
}

/// For a remote object that is another version than ours.
fn compare_ages(ours: &Ours<'_>, theirs: &Theirs<'_>) -> Comparison {
    // The remote's time has whole seconds.
    let second = |time_ms: u64| time_ms / 1000;
    let is_earlier_upload = theirs
        .own_stamp_ms
        .is_some_and(|stamp_ms| stamp_ms < ours.written_ms || ours.is_pending);
    let is_late = ours.was_in_doubt && ours.has_data && second(theirs.modified_ms) >= second(ours.seen_ms);
    if is_earlier_upload && is_late {
        return Comparison::LateUpload;
    }
    // Where both sides give the same ETags, a stamp that does not fit shows a rewrite.
    let is_rewritten = !ours.is_pending && ours.given_etag == ours.own_etag && theirs.fitting_stamp_ms.is_none();
    if is_earlier_upload && !is_rewritten {
        return Comparison::Older;
    }
    // An earlier link has transferred this version, so someone may have restored another, whatever its time.
    if ours.is_pending && ours.given_etag.is_some() {
        return Comparison::Newer;
    }
    // A copy keeps its stamp, so that only decides within a second.
    let has_older_stamp = theirs.own_stamp_ms.is_none() && theirs.fitting_stamp_ms.is_some_and(|stamp_ms| stamp_ms <= ours.written_ms);
    match second(theirs.modified_ms).cmp(&second(ours.written_ms)) {
        Ordering::Less => Comparison::Older,
        Ordering::Equal if has_older_stamp => Comparison::Older,
        Ordering::Equal | Ordering::Greater => Comparison::Newer,
    }
}

/// Further headers are no difference: stores and proxies add their own, replace `Expires`, and guess a type for an object without one.
pub fn lacks_any(found: &Headers<'_>, wanted: &Headers<'_>) -> bool {
    let counts = |(name, value): &&(&str, &str)| match *name {
        "content-type" => !matches!(value.trim(), "" | "binary/octet-stream" | "application/octet-stream"),
        name => name != "expires" && !value.trim().is_empty(),
    };
    let is_found = |(name, value): &(&str, &str)| found.iter().any(|other| other.0 == *name && other.1.trim() == value.trim());
    !wanted.iter().filter(counts).all(is_found)
}
