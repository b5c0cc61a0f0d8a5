//! Lets a client stage the shards of its body itself, and verifies them by their digests (direct.md, "Writes").
//!
//! All slots must take part: nothing could verify a shard's parity without the fingerprints of all data shards.

use crate::body::stream::DirectBody;
use crate::body::stripe::{Geometry, geometry_of};
use crate::error::{BodyError, StoreError};
use crate::set::grants::Offer;
use crate::set::operation::Operation;
use crate::write::stage::Staged;
use futures_util::future::join_all;
use openlake_checksum::{combine, combine_crc32};
use openlake_direct::{MAX_BYTES, MIN_BYTES, Span};
use openlake_drive::mutation::{Mutation, is_on};
use openlake_drive::{Answer, Ballot, Coding, ExpectedShard, Request, Shard, ShardDigests, WriteId};
use openlake_erasure::Fingerprint;
use std::rc::Rc;

/// Stages `length` bytes. `None`: the body is untouched and must be relayed. After an error nothing stays staged.
pub(crate) async fn stage_direct(
    operation: &Rc<Operation>,
    write_id: WriteId,
    (coding, length): (Coding, u64),
    body: &mut dyn DirectBody,
) -> Result<Option<Staged>, StoreError> {
    let geometry = geometry_of(coding, length);
    let is_possible = operation.target().properties().takes_direct_writes && (MIN_BYTES..=MAX_BYTES).contains(&length);
    let offer = is_possible.then(|| {
        Offer::new(
            operation,
            write_id,
            Span {
                geometry,
                bytes: 0..length,
            },
        )
    });
    let Some(offer) = offer.flatten().filter(Offer::has_all_holders) else {
        return Ok(None);
    };
    operation.deadline.restart();
    let is_open = open_intakes(operation, write_id, geometry).await;
    let Some(map) = offer.sign(body.bearer(), true).filter(|_| is_open) else {
        // `Unstage` would make the drives refuse the relayed body.
        for slot in operation.slots() {
            operation
                .coordinator
                .slots
                .send(operation.slot_id(slot), Request::CloseIntake { write_id });
        }
        return Ok(None);
    };
    let shards = (0..geometry.slots()).map(|slot| {
        Some(Shard::Staged {
            length: geometry.shard_length(slot),
        })
    });
    let mut staged = Staged::new(write_id, shards.collect(), Ballot::ZERO);
    let verified = async {
        body.hand_out(map).await.map_err(StoreError::Body)?;
        let digests = close_intakes(operation, write_id).await?;
        let (crc64, crc32) = combined(&geometry, &digests).ok_or_else(|| operation.unavailable("stage: a slot's digests are malformed"))?;
        body.verify(crc64, crc32).map_err(StoreError::Body)?;
        verify_parity(operation, coding, &digests)?;
        Ok::<_, StoreError>(digests.iter().map(|digests| digests.min_ballot).fold(Ballot::ZERO, Ballot::max))
    };
    staged.min_ballot = verified.await.inspect_err(|_| staged.discard(operation))?;
    Ok(Some(staged))
}

/// Whether all slots expect their shards.
async fn open_intakes(operation: &Rc<Operation>, write_id: WriteId, geometry: Geometry) -> bool {
    let mut seed = [0; 16];
    operation.coordinator.runtime.fill_random(&mut seed);
    let open = |slot: u8| {
        let shard = ExpectedShard {
            key: operation.key.clone(),
            write_id,
            block_shift: geometry.block().ilog2() as u8,
            length: geometry.shard_length(usize::from(slot)),
            seed,
            is_data: usize::from(slot) < geometry.data(),
            signer: 0,
        };
        operation.call(slot, Request::OpenIntake(Box::new(shard)))
    };
    join_all(operation.slots().map(open))
        .await
        .iter()
        .all(|answer| *answer == Ok(Answer::Ack))
}

async fn close_intakes(operation: &Rc<Operation>, write_id: WriteId) -> Result<Vec<ShardDigests>, StoreError> {
    operation.deadline.restart();
    let answers = join_all(
        operation
            .slots()
            .map(|slot| operation.call(slot, Request::CloseIntake { write_id })),
    )
    .await;
    let supplied = answers.into_iter().filter_map(|answer| match answer {
        Ok(Answer::Supplied(digests)) => Some(*digests),
        _ => None,
    });
    let (digests, slots) = (supplied.collect::<Vec<_>>(), operation.quorum.slots());
    if digests.len() < slots {
        return Err(operation.unavailable(&format!(
            "stage: {} of {slots} slots have the client's shard, all needed",
            digests.len()
        )));
    }
    Ok(digests)
}

/// The CRC-64/NVME and the CRC-32 of the payload.
fn combined(geometry: &Geometry, digests: &[ShardDigests]) -> Option<(u64, u32)> {
    let (mut crc64, mut crc32) = (0, 0);
    for index in 0..geometry.stripes() {
        for (slot, digests) in digests.iter().enumerate().take(geometry.data()) {
            let length = geometry.block_length(slot, index);
            if length > 0 {
                let block = digests.checksums.get(index as usize)?;
                (crc64, crc32) = (combine(crc64, block.0, length), combine_crc32(crc32, block.1, length));
            }
        }
    }
    Some((crc64, crc32))
}

fn verify_parity(operation: &Operation, coding: Coding, digests: &[ShardDigests]) -> Result<(), StoreError> {
    let fingerprints: Vec<&[u8]> = digests.iter().map(|digests| &digests.fingerprint[..]).collect();
    let (data, parity) = fingerprints.split_at(usize::from(coding.data));
    let mut expected = vec![0; parity.len() * Fingerprint::BYTES];
    let mut expected: Vec<&mut [u8]> = expected.chunks_mut(Fingerprint::BYTES).collect();
    let encoded = operation.coordinator.code(coding.data, coding.parity)?.encode(data, &mut expected);
    if encoded.is_ok() && expected == parity || is_on(Mutation::ParityTrusted) {
        return Ok(());
    }
    Err(StoreError::Body(BodyError::new(
        "BadDigest",
        "The parity shards do not match the data shards.",
    )))
}
