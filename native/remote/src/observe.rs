//! What a remote has under a key. No single response proves that: proxies answer with pages and 404s of their own, a HEAD gets the same
//! 404 for a missing bucket, and some stores refuse it for a key that is absent or that they cannot name. A listing decides.

use crate::bucket::{RemoteBucket, RemoteObject};
use crate::error::{Fault, RemoteError};
use crate::etag::split_etag;
use crate::stamp::without_copied_stamp;

const ATTEMPTS: u32 = 3;
const PAGE: usize = 1000;
/// So many sorted keys show that the remote does not list a key later than it should.
const MAX_SEARCHED_KEYS: usize = 3 * PAGE;

#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Observation {
    Present(RemoteObject),
    Absent,
    /// The remote answers, but does not describe this key until someone acts.
    Refused(RemoteError),
    /// The remote cannot be asked, which says nothing about the key.
    Unknown(RemoteError),
}

pub async fn observe(remote: &dyn RemoteBucket, key: &str) -> Observation {
    let mut contradiction = "the remote lists the key, but answers a HEAD with 404";
    for _ in 0..ATTEMPTS {
        let described = remote.head(key).await.map(|object| without_copied_stamp(object, key));
        let limit = match &described {
            // A web server gives its maintenance page, of any type, an ETag of another form.
            Ok(object) if split_etag(&object.etag).is_some() => 0,
            // Clients ask for the names of large folders all the time, and the 404 has said most of it.
            Err(error) if matches!(error.fault, Fault::NotFound | Fault::Changed) => 1,
            Err(error) if error.fault != Fault::Rejected => 0,
            _ => PAGE,
        };
        if limit == 0 {
            return described.map_or_else(Observation::Unknown, Observation::Present);
        }
        let listed = match remote.list(key, "", limit).await {
            Ok(page) => page.objects.into_iter().find(|listed| listed.key == key),
            Err(error) => return Observation::Unknown(error.of_remote()),
        };
        match (described, listed.map(|listed| listed.object)) {
            (Err(_), None) => return Observation::Absent,
            (Err(error), Some(_)) if error.fault == Fault::Rejected => return Observation::Refused(error),
            // It may have been written meanwhile.
            (Err(_), Some(_)) => {}
            // Some gateways list other ETags than they serve.
            (Ok(object), Some(listed)) if listed.etag == object.etag || listed.size == object.size => return Observation::Present(object),
            (Ok(_), _) => contradiction = "the remote answers a HEAD with an object that it does not list",
        }
    }
    Observation::Refused(RemoteError::new(Fault::Rejected, contradiction))
}

/// Whether a listing of all keys has one that is present. MinIO hides keys there that a listing of their own folder has.
pub async fn is_in_listing(remote: &dyn RemoteBucket, key: &str) -> Result<bool, RemoteError> {
    let mut after = key[..key.char_indices().last().map_or(0, |(at, _)| at)].to_owned();
    let (mut token, mut searched) = (None::<String>, 0);
    while searched < MAX_SEARCHED_KEYS {
        let page = match &token {
            Some(token) => remote.continue_list("", token, PAGE).await,
            None => remote.list("", &after, PAGE).await,
        };
        let page = page.map_err(RemoteError::of_remote)?;
        let keys = page.objects.iter().map(|listed| &*listed.key);
        // In an order of the remote's own, the key can be on any page.
        if !std::iter::once(&*after).chain(keys.clone()).is_sorted() || keys.clone().any(|listed| listed == key) {
            return Ok(true);
        }
        let Some(last) = keys.max().filter(|_| page.is_truncated) else {
            return Ok(false);
        };
        (after, token, searched) = (last.to_owned(), page.token.clone(), searched + page.objects.len());
    }
    Ok(*after < *key)
}
