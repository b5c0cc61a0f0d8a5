//! Asks the remote for the sizes of an object's parts, without which its ETag cannot be computed.

use crate::link::coordination::context::Link;
use crate::link::record::failure::{Cause, Failure};
use futures_util::{StreamExt, TryStreamExt, stream};

const PARTS_AT_ONCE: usize = 16;
/// Among so few parts, unequal ones fit equal ones by chance too often.
const FEW_PARTS: u16 = 6;

/// Empty: the remote does not tell. If the first and the last of many fit equal parts, the others are asked for only if `is_suspect`.
pub(crate) async fn part_sizes(link: &Link, key: &[u8], size: u64, count: u16, is_suspect: bool) -> Result<Vec<u64>, Failure> {
    if count == 1 {
        return Ok(vec![size]);
    }
    let (remote, name) = (link.any_remote().await?, link.settings.remote_key(key)?);
    let ask = async |number| match link.ask(async || remote.part_bytes(name, number).await).await {
        // It has just described the object.
        Err(failure) if failure.cause == Cause::Superseded => Err(Failure::new(Cause::Unavailable, failure.text)),
        Err(failure) if failure.cause == Cause::Rejected => {
            let text = format!(
                "{}. If the remote never describes parts, declare it with etags: Opaque",
                failure.text
            );
            Err(Failure { text, ..failure })
        }
        answered => answered.map(|bytes| bytes.filter(|bytes| *bytes <= size)),
    };
    let Some(first) = ask(1).await? else { return Ok(Vec::new()) };
    let ask_again = async |number| {
        let text = "the remote has told the size of the first part, but not that of another";
        ask(number).await?.ok_or_else(|| Failure::new(Cause::Unavailable, text))
    };
    let (last, mut sizes) = (ask_again(count).await?, vec![first; usize::from(count) - 1]);
    if is_suspect || count <= FEW_PARTS || sizes.iter().sum::<u64>() + last != size {
        let between: Vec<_> = stream::iter(2..count).map(&ask_again).buffered(PARTS_AT_ONCE).try_collect().await?;
        sizes = [first].into_iter().chain(between).collect();
    }
    sizes.push(last);
    // An empty part has a digest too, which a stream of bytes would pass.
    let is_complete = sizes.iter().sum::<u64>() == size && !sizes.contains(&0);
    Ok(if is_complete { sizes } else { Vec::new() })
}
