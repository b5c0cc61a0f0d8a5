//! Parses a request for blocks of a shard, and checks it against its grant.

use crate::errors::{Failure, code, no_effect};
use crate::message::head::Head;
use crate::transport::stream::Client;
use openlake_direct::{BLOCKS_HEADER, GRANT_HEADER, SHARD_PATH};
use openlake_object::{GrantedShard, ShardRefusal, ShardRequest, Store};

/// Without the grant, the path names an object in the bucket of `Host`.
pub(crate) fn is_for_shard(head: &Head<'_>) -> bool {
    head.target == SHARD_PATH && matches!(head.method, "GET" | "PUT") && head.header(GRANT_HEADER).is_some()
}

pub(crate) fn granted_shard(store: &Store, head: &Head<'_>, client: Client) -> Result<GrantedShard, Failure> {
    let text = head.header(BLOCKS_HEADER).unwrap_or_default();
    let malformed = || Failure::argument(BLOCKS_HEADER, text, format!("{BLOCKS_HEADER} must be SHARD FIRST COUNT."));
    let mut words = text.splitn(3, ' ').map(str::parse::<u32>);
    let [Some(Ok(shard)), Some(Ok(first)), Some(Ok(count))] = [(); 3].map(|()| words.next()) else {
        return Err(malformed());
    };
    let request = ShardRequest {
        grant: head.header(GRANT_HEADER).unwrap_or_default(),
        is_write: head.method == "PUT",
        shard: u8::try_from(shard).map_err(|_| malformed())?,
        stripes: u64::from(first)..u64::from(first) + u64::from(count),
        connection: client.as_bearer(),
    };
    Ok(store.granted_shard(request)?)
}

impl From<ShardRefusal> for Failure {
    fn from(refusal: ShardRefusal) -> Failure {
        let detailed = |code, detail: &str| Failure::plain(code).with_element("Detail", detail.to_owned());
        match refusal {
            ShardRefusal::Denied(reason) => detailed(code::AccessDenied, reason),
            ShardRefusal::Absent => detailed(
                code::NoSuchKey,
                "The drive does not hold the shard, or does not expect these blocks.",
            ),
            ShardRefusal::Unavailable(reason) => Failure::new(code::ServiceUnavailable, no_effect(&reason)),
        }
    }
}
