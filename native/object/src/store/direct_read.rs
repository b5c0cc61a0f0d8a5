//! Maps a range of an object to its shards, which the client then reads at their holders (direct.md, "Reads").

use crate::body::byte_span::ByteSpan;
use crate::body::stripe::geometry_of;
use crate::metadata::lost::LostRanges;
use crate::multipart::manifest_pages::parts_of_range;
use crate::multipart::part_ranges::{PartRange, find_part, part_ranges};
use crate::read::version::{Located, ReadError};
use crate::set::grants::Offer;
use crate::set::operation::Operation;
use futures_util::future::try_join_all;
use openlake_direct::{MAX_BYTES, MIN_BYTES, Span};
use openlake_drive::Head;
use std::rc::Rc;

/// An offer for each payload of the range of an unencrypted version. `None`: it must be relayed.
pub(super) async fn offer_range(operation: &Rc<Operation>, located: &Located, range: ByteSpan) -> Result<Option<Vec<Offer>>, ReadError> {
    if !(MIN_BYTES..=MAX_BYTES).contains(&range.length) {
        return Ok(None);
    }
    if !located.head.coding.manifest {
        return Ok(offer(operation, &located.head, range).map(|offer| vec![offer]));
    }
    let excerpt = parts_of_range(operation, located.clone(), range).await?;
    let offer_part = async |PartRange { part, first, length }| {
        let (operation, located, _) = find_part(operation, excerpt.upload, &part, 0, 0).await?;
        Ok(offer(&operation, &located.head, ByteSpan { first, length }))
    };
    let offers = try_join_all(part_ranges(&excerpt, range)?.into_iter().map(offer_part)).await;
    match offers {
        Ok(offers) => Ok(offers.into_iter().collect()),
        // A relayed read sends what it can before it fails.
        Err(ReadError::Failed(_)) => Ok(None),
        Err(vanished) => Err(vanished),
    }
}

fn offer(operation: &Rc<Operation>, head: &Head, ByteSpan { first, length }: ByteSpan) -> Option<Offer> {
    // The shards of lost bytes hold zeros.
    if !LostRanges::of(&head.metadata).is_empty() || first + length > head.payload_size {
        return None;
    }
    let span = Span {
        geometry: geometry_of(head.coding, head.payload_size),
        bytes: first..first + length,
    };
    Offer::new(operation, head.write_id, span)
        .map(Offer::for_read)
        .filter(Offer::is_readable)
}
