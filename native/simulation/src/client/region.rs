//! Reads into a client's memory region, as the S3 port does.

use bytes::Bytes;
use openlake_checksum::{combine, crc64};
use openlake_fabric::{LocalRegions, Regions, SimRegions};
use openlake_io::Runtime;
use openlake_object::{ClientCredit, ClientRegion, ObjectBody, Piece, StoreError};
use std::rc::Rc;

/// Less than a block, one block, and several.
const CREDITS_BYTES: [u64; 3] = [100_000, 128 << 10, 1 << 20];

/// Puts a body into the region, and closes it. Returns the checksum that the client would be sent.
pub async fn fill(client: &Rc<ClientRegion>, mut body: ObjectBody) -> Result<u64, StoreError> {
    let written = async {
        let (mut at, mut checksum) = (0, 0);
        while let Some(piece) = body.next_into(client, at).await {
            let piece = piece?;
            let length = piece.length();
            checksum = combine(checksum, piece.checksum(), length);
            if let Piece::Bytes(bytes) = piece {
                let written = client.write(at, bytes).await;
                written.map_err(|error| StoreError::Unavailable(error.to_string()))?;
            }
            at += length;
        }
        Ok::<u64, StoreError>(checksum)
    };
    let written = written.await;
    client.close().await.map_err(|error| StoreError::Unavailable(error.to_string()))?;
    written
}

/// The body in new memory after all writes to it have ended, and whether it matches the checksum.
pub(super) async fn read(runtime: &Runtime, memory: &SimRegions, body: ObjectBody, length: u64) -> Result<(Bytes, bool), StoreError> {
    let own = LocalRegions::open(memory, length as usize).expect("simulated memory");
    let region = Regions::open(memory, own.remote()).await.expect("a simulated region");
    let credit = ClientCredit::new(CREDITS_BYTES[runtime.random_u64() as usize % CREDITS_BYTES.len()]);
    let client = ClientRegion::new(runtime, own.remote().clone(), region, credit, || true);
    let checksum = fill(&client, body).await;
    // Also after a failure, because this reports a write that is still in flight.
    let bytes = own.bytes(length as usize);
    let is_intact = checksum? == crc64(&bytes);
    Ok((bytes, is_intact))
}
