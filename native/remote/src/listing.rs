//! Listings. A page has every key that follows its start, or is an error: callers take a missing key for a deleted one.

use crate::attributes::read_entry;
use crate::bucket::{Listed, ListedPage};
use crate::error::{Fault, RemoteError};
use crate::failure::{Failure, about, has_store_headers, malformed};
use crate::s3_bucket::S3Bucket;
use openlake_codec::listing::Listing;
use unicode_normalization::UnicodeNormalization;

const MAX_KEYS: usize = 1000;
const MAX_KEY_BYTES: usize = 1024;
/// The longest name of a file, and so of a segment in stores that keep objects in files.
const MAX_SEGMENT_BYTES: usize = 255;
/// Twice a page of the longest keys, all percent-encoded.
const MAX_LISTING_BYTES: usize = 8 << 20;
/// S3 returns empty pages while it skips delete markers.
const MAX_EMPTY_PAGES: usize = 10_000;

/// What is asked of the remote. All keys have the link's prefix.
#[derive(Clone, Copy)]
struct Wanted<'a> {
    prefix: &'a str,
    start_after: Option<&'a str>,
    /// Keys up to this one are left out of the response.
    skipped: Option<&'a str>,
    limit: usize,
}

pub(crate) async fn list(bucket: &S3Bucket, prefix: &str, after: &str, limit: usize) -> Result<ListedPage, RemoteError> {
    let base = &bucket.target.prefix;
    let (whole_prefix, whole_after) = ([base, prefix].concat(), [base, after].concat());
    if bucket.would_normalize(base) {
        return Err(denied(
            bucket,
            "the link's prefix is not in Unicode normalization form C (NFC), as the remote requires",
        ));
    }
    // MinIO refuses a start outside the prefix.
    if (after > prefix && !after.starts_with(prefix)) || whole_prefix.len() > MAX_KEY_BYTES {
        return Ok(ListedPage::default());
    }
    let limit = limit.clamp(1, MAX_KEYS);
    let wanted = Wanted {
        prefix: &whole_prefix,
        start_after: (!after.is_empty() && after >= prefix).then_some(whole_after.as_str()),
        skipped: None,
        limit,
    };
    relative(bucket, list_around_names(bucket, wanted).await, limit)
}

pub(crate) async fn continue_list(bucket: &S3Bucket, prefix: &str, token: &str, limit: usize) -> Result<ListedPage, RemoteError> {
    let wanted = Wanted {
        prefix: &[&bucket.target.prefix, prefix].concat(),
        start_after: None,
        skipped: None,
        limit: limit.clamp(1, MAX_KEYS),
    };
    relative(bucket, first_page(bucket, wanted, Some(token.to_owned())).await, wanted.limit)
}

/// A page as callers get it: within their limit, and without the link's prefix.
fn relative(bucket: &S3Bucket, listed: Result<ListedPage, Failure>, limit: usize) -> Result<ListedPage, RemoteError> {
    let mut page = listed.map_err(|failure| match failure.error.fault {
        Fault::Rejected | Fault::NotFound | Fault::Changed => RemoteError::new(Fault::Denied, failure.error.text),
        _ => failure.error,
    })?;
    if page.objects.len() > limit {
        page.objects.truncate(limit);
        (page.is_truncated, page.token) = (true, None);
    }
    for listed in &mut page.objects {
        listed.key.replace_range(..bucket.target.prefix.len(), "");
    }
    Ok(page)
}

/// Whether the remote lists an object under exactly this name. A remote with another order need not list it first.
pub(crate) async fn is_listed(bucket: &S3Bucket, key: &str) -> Result<bool, RemoteError> {
    Ok(list(bucket, key, "", MAX_KEYS)
        .await?
        .objects
        .iter()
        .any(|listed| listed.key == key))
}

/// For a success without the headers of a store: fails unless a listing, which no page of a proxy can pass for, has the key with this
/// ETag, or without an ETag lacks it. A store that omits those headers is asked only if `is_suspect`.
pub(crate) async fn confirm(bucket: &S3Bucket, key: &str, etag: Option<&str>, is_suspect: bool) -> Result<(), RemoteError> {
    let is_excused = || bucket.service.omits_store_headers.borrow().get(&bucket.target.bucket) == Some(&true) && !is_suspect;
    if is_excused() {
        return Ok(());
    }
    let page = list(bucket, key, "", MAX_KEYS).await?;
    let listed = page.objects.iter().find(|listed| listed.key == key);
    if is_excused() || listed.map(|listed| &*listed.object.etag) == etag {
        return Ok(());
    }
    let subject = bucket.subject(&bucket.request("ListObjectsV2", "GET", Some(key)));
    Err(about(
        &subject,
        malformed("the listing contradicts a response, which may be a web page"),
    ))
}

/// Prefix and start can be any local key, also one that the remote refuses to hear of.
async fn list_around_names(bucket: &S3Bucket, wanted: Wanted<'_>) -> Result<ListedPage, Failure> {
    let mut listed = list_from_start(bucket, wanted).await;
    if let Some(after) = wanted.start_after {
        let earlier = Some(plain_part(after)).filter(|start| start.len() > wanted.prefix.len());
        for start_after in earlier.map(Some).into_iter().chain([None]) {
            // An earlier start loses no key, so any complaint about the request is worth the attempt.
            if listed.as_ref().is_err_and(|failure| failure.is_refusal() && failure.status != 403) {
                let from_earlier = Wanted {
                    start_after,
                    skipped: Some(after),
                    limit: MAX_KEYS,
                    ..wanted
                };
                listed = first_page(bucket, from_earlier, None).await;
            }
        }
    }
    match listed {
        Err(failure) if (failure.is_invalid_name() || failure.status == 414) && wanted.prefix != bucket.target.prefix => {
            // A remote that refuses every listing in this way is not empty.
            let probe = Wanted {
                prefix: &bucket.target.prefix,
                start_after: None,
                skipped: None,
                limit: 1,
            };
            first_page(bucket, probe, None).await.map(|_| ListedPage::default())
        }
        listed => listed,
    }
}

/// The folders of a key, up to the first segment that stores are known to refuse.
fn plain_part(key: &str) -> &str {
    let is_plain = |segment: &&str| {
        let is_odd = |name: &str| matches!(name.trim(), "" | "." | "..") || name.len() > MAX_SEGMENT_BYTES;
        segment
            .strip_suffix('/')
            .is_some_and(|name| !is_odd(name) && !name.contains(char::is_control))
    };
    &key[..key.split_inclusive('/').take_while(is_plain).map(str::len).sum()]
}

/// A key that sorts before the start is either in the remote's own order, or shows that the remote has ignored the start.
async fn list_from_start(bucket: &S3Bucket, wanted: Wanted<'_>) -> Result<ListedPage, Failure> {
    let page = first_page(bucket, wanted, None).await?;
    let (Some(after), Some(first), Some(last)) = (wanted.start_after, page.objects.first(), page.objects.last()) else {
        return Ok(page);
    };
    let mut is_ignored = page.objects.iter().any(|listed| listed.key == after);
    if !is_ignored && first.key.as_str() < after {
        let probe = Wanted {
            start_after: Some(&last.key),
            limit: 1,
            ..wanted
        };
        is_ignored = request_page(bucket, probe, None)
            .await?
            .objects
            .first()
            .is_some_and(|again| again.key == first.key);
    }
    match is_ignored {
        true => Err(denied(
            bucket,
            "the remote ignores start-after, so it cannot be listed: it must support ListObjectsV2",
        )
        .into()),
        false => Ok(page),
    }
}

/// Follows continuation tokens until a page has a wanted key, or is the last.
async fn first_page(bucket: &S3Bucket, wanted: Wanted<'_>, mut token: Option<String>) -> Result<ListedPage, Failure> {
    for _ in 0..MAX_EMPTY_PAGES {
        let listing = request_page(bucket, wanted, token.as_deref()).await?;
        let (mut objects, is_truncated) = (listing.objects, listing.is_truncated);
        if let Some(stray) = objects.iter().find(|listed| !may_match(&listed.key, wanted.prefix)) {
            return Err(denied(
                bucket,
                &format!("the remote ignores the prefix {:?}: it lists {:?}", wanted.prefix, stray.key),
            )
            .into());
        }
        // Some stores begin with the start itself.
        if objects.first().is_some_and(|first| Some(first.key.as_str()) == wanted.start_after) {
            objects.remove(0);
        }
        // The object that is named like the link's prefix would have the empty key.
        objects.retain(|Listed { key, .. }| {
            key.starts_with(wanted.prefix) && *key != bucket.target.prefix && Some(key.as_str()) > wanted.skipped
        });
        if !is_truncated || !objects.is_empty() {
            let token = listing.token.filter(|token| is_truncated && !token.is_empty());
            return Ok(ListedPage {
                objects,
                is_truncated,
                token,
            });
        }
        if listing.token.is_none() || listing.token == token {
            break;
        }
        token = listing.token;
    }
    Err(denied(bucket, "the listing is truncated, and does not advance").into())
}

/// A remote that normalizes keys or ignores their case also lists other spellings of a prefix.
fn may_match(key: &str, prefix: &str) -> bool {
    let folded = |text: &str| text.nfd().flat_map(char::to_lowercase).collect::<String>();
    key.starts_with(prefix) || folded(key).starts_with(&folded(prefix))
}

async fn request_page(bucket: &S3Bucket, wanted: Wanted<'_>, token: Option<&str>) -> Result<Listing<Listed>, Failure> {
    let request = bucket
        .request("ListObjectsV2", "GET", None)
        .query("list-type", 2)
        .query("encoding-type", "url");
    let request = request.query("max-keys", wanted.limit).query("prefix", wanted.prefix);
    // S3Proxy refuses a request with both.
    let request = match (token, wanted.start_after) {
        (Some(token), _) => request.query("continuation-token", token),
        (None, Some(after)) => request.query("start-after", after),
        (None, None) => request,
    };
    let named = |error| about(&bucket.subject(&request), error);
    let mut response = bucket.read(&request).await?;
    let body = response.read_all(MAX_LISTING_BYTES).await.map_err(named)?;
    let listing = Listing::parse(&body, |entry| Ok(read_entry(entry))).map_err(|cause| {
        let fault = if cause.is_permanent { Fault::Denied } else { Fault::Unavailable };
        named(RemoteError::new(fault, cause.text))
    })?;
    let (name, is_bare) = (bucket.target.bucket.clone(), !has_store_headers(&response.head));
    bucket.service.omits_store_headers.borrow_mut().insert(name, is_bare);
    match listing.common_prefixes.first() {
        Some(folder) => Err(denied(bucket, &format!("the remote lists the folder {folder:?} instead of its objects")).into()),
        None => Ok(listing),
    }
}

fn denied(bucket: &S3Bucket, text: &str) -> RemoteError {
    let subject = bucket.subject(&bucket.request("ListObjectsV2", "GET", None));
    about(&subject, RemoteError::new(Fault::Denied, text))
}
