//! The record of a bucket.
//!
//! Key `bucket/NAME` of the reserved bucket, no payload, metadata pairs `id` (16 hex digits), `state` (`live`, `deleting`), `created` (ms
//! since 1970), `versioning` (`enabled` or `suspended`) once it was set, and `access` (16 hex digits, new with each change) once anyone but
//! the root user may have been granted access. Its ETag is random and new with every version, so that a condition on it means "this very
//! version". The bucket's revision is the record's origin ballot.
//!
//! The pair `creation` holds the token of a creation that is not complete (`creation.rs`).
//!
//! A cache bucket has the states `live-cache` and `deleting-cache`, and the pairs `cache` (bytes) and, if it limits the age,
//! `cache-max-age` (seconds). A linked bucket likewise has `live-linked` and `deleting-linked`, and the pair `link`: its id as 16 hex
//! digits, its mode, and the words `deletes` and `unlinking` if they apply.

use crate::error::StoreError;
use crate::metadata::Metadata;
use crate::set::bucket_view::{Access, BucketView, CacheLimits, LinkView, Versioning};
use openlake_drive::Head;
use openlake_remote::Mode;

/// Buckets whose names begin so are the control plane's own, for users and their keys: no client sees them.
pub(crate) const HIDDEN: &str = ".openlake";

/// A bucket's state.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum BucketState {
    Live,
    Deleting,
}

/// A bucket's record.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) struct BucketRecord {
    pub view: BucketView,
    pub state: BucketState,
    pub created_ms: u64,
    pub creation_token: Option<String>,
    pub etag: [u8; 16],
}

const VERSIONING: &str = "versioning";
const ACCESS: &str = "access";
const CACHE: &str = "cache";
const CACHE_MAX_AGE: &str = "cache-max-age";
const LINK: &str = "link";
const CREATION: &str = "creation";

fn state_name(state: BucketState, cache: Option<CacheLimits>, is_linked: bool) -> &'static str {
    match (state, cache, is_linked) {
        (BucketState::Live, None, false) => "live",
        (BucketState::Deleting, None, false) => "deleting",
        (BucketState::Live, None, true) => "live-linked",
        (BucketState::Deleting, None, true) => "deleting-linked",
        (BucketState::Live, Some(_), _) => "live-cache",
        (BucketState::Deleting, Some(_), _) => "deleting-cache",
    }
}

fn describe_link(link: LinkView) -> String {
    let deletes = if link.mirrors_deletes { " deletes" } else { "" };
    let unlinking = if link.is_unlinking { " unlinking" } else { "" };
    format!("{:016x} {}{deletes}{unlinking}", link.id, link.mode.name())
}

fn parse_link(text: &str) -> Option<LinkView> {
    let words: Vec<&str> = text.split(' ').collect();
    Some(LinkView {
        id: u64::from_str_radix(words.first()?, 16).ok()?,
        mode: Mode::named(words.get(1)?)?,
        mirrors_deletes: words.contains(&"deletes"),
        is_unlinking: words.contains(&"unlinking"),
    })
}

/// The metadata of a bucket's record.
pub(crate) fn describe(record: &BucketRecord) -> Metadata {
    let view = &record.view;
    let versioning = match view.versioning {
        Versioning::Off => None,
        Versioning::Enabled => Some("enabled"),
        Versioning::Suspended => Some("suspended"),
    };
    let pairs = [
        ("id", format!("{:016x}", view.id)),
        ("state", state_name(record.state, view.cache, view.link.is_some()).to_owned()),
        ("created", record.created_ms.to_string()),
    ];
    let access = match view.access {
        Access::Owner | Access::Marked(0) => None,
        Access::Marked(mark) => Some(format!("{mark:016x}")),
    };
    let pairs = pairs.into_iter().chain(versioning.map(|text| (VERSIONING, text.to_owned())));
    let pairs = pairs.chain(access.map(|text| (ACCESS, text)));
    let pairs = pairs.chain(view.cache.map(|limits| (CACHE, limits.max_bytes.to_string())));
    let pairs = pairs.chain(view.link.map(|link| (LINK, describe_link(link))));
    let max_age_seconds = view.cache.map(|limits| limits.max_age_seconds).filter(|seconds| *seconds > 0);
    let pairs = pairs.chain(max_age_seconds.map(|seconds| (CACHE_MAX_AGE, seconds.to_string())));
    let pairs = pairs.chain(record.creation_token.clone().map(|token| (CREATION, token)));
    Metadata {
        pairs: pairs.map(|(name, value)| (name.to_owned(), value)).collect(),
    }
}

/// The state, and the limits of a cache. `None`: they cannot be read, or contradict each other.
fn parse_state(metadata: &Metadata) -> Option<(BucketState, Option<CacheLimits>)> {
    let cache = match (metadata.get(CACHE), metadata.get(CACHE_MAX_AGE)) {
        (None, None) => None,
        (bytes, seconds) => Some(CacheLimits {
            max_bytes: bytes?.parse().ok()?,
            max_age_seconds: seconds.unwrap_or("0").parse().ok()?,
        }),
    };
    let is_named = |state: &BucketState| metadata.get("state") == Some(state_name(*state, cache, metadata.get(LINK).is_some()));
    Some(([BucketState::Live, BucketState::Deleting].into_iter().find(is_named)?, cache))
}

pub(crate) fn parse(name: &str, head: &Head) -> Result<BucketRecord, StoreError> {
    let metadata = Metadata::decode(&head.metadata);
    let id = metadata.get("id").and_then(|id| u64::from_str_radix(id, 16).ok());
    let state = parse_state(&metadata);
    let versioning = match metadata.get(VERSIONING) {
        None => Some(Versioning::Off),
        Some("enabled") => Some(Versioning::Enabled),
        Some("suspended") => Some(Versioning::Suspended),
        Some(_) => None,
    };
    let access = match metadata.get(ACCESS) {
        None => Some(0),
        Some(mark) => u64::from_str_radix(mark, 16).ok(),
    };
    let created_ms = metadata.get("created").and_then(|created| created.parse().ok());
    let link = metadata.get(LINK).map_or(Some(None), |text| parse_link(text).map(Some));
    match (id, state, created_ms, versioning, access, link) {
        (Some(id), Some((state, cache)), Some(created_ms), Some(versioning), Some(mark), Some(link)) => Ok(BucketRecord {
            view: BucketView {
                id,
                revision: head.origin,
                versioning,
                access: Access::Marked(mark),
                signer: None,
                cache,
                link,
            },
            state,
            created_ms,
            creation_token: metadata.get(CREATION).map(str::to_owned),
            etag: head.etag,
        }),
        _ => Err(StoreError::Unavailable(format!(
            "the record of bucket {name} cannot be read: {:?}",
            metadata.pairs
        ))),
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use openlake_drive::Ballot;

    #[test]
    fn state_and_limits_are_read_as_written() {
        let limits = |max_age_seconds| CacheLimits {
            max_bytes: 1 << 40,
            max_age_seconds,
        };
        for cache in [None, Some(limits(0)), Some(limits(60))] {
            for state in [BucketState::Live, BucketState::Deleting] {
                let view = BucketView::without_settings(1, Ballot::ZERO);
                let metadata = describe(&BucketRecord {
                    view: BucketView { cache, ..view },
                    state,
                    created_ms: 0,
                    creation_token: None,
                    etag: [0; 16],
                });
                assert_eq!(parse_state(&metadata), Some((state, cache)));
                let is_known_to_older_releases = matches!(metadata.get("state"), Some("live" | "deleting"));
                assert_eq!(is_known_to_older_releases, cache.is_none());
            }
        }
    }

    #[test]
    fn a_state_that_contradicts_the_limits_is_unreadable() {
        for pairs in [
            &[("state", "live"), (CACHE, "1")][..],
            &[("state", "live"), (CACHE_MAX_AGE, "1")],
            &[("state", "live-cache")],
            &[("state", "live-cache"), (CACHE, "1GiB")],
            &[("state", "live-cache"), (CACHE, "1"), (CACHE_MAX_AGE, "1h")],
        ] {
            let pairs = pairs.iter().map(|(name, value)| ((*name).to_owned(), (*value).to_owned()));
            let metadata = Metadata { pairs: pairs.collect() };
            assert_eq!(parse_state(&metadata), None, "{metadata:?}");
        }
    }
}
