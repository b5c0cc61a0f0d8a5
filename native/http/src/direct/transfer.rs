//! Moves the blocks of one request between a client and a drive of this node.

use crate::body::failure::body_error;
use crate::errors::{Failure, code};
use crate::message::reply::{Content, Reply};
use crate::transport::input::Input;
use crate::transport::output::{Output, SendError};
use openlake_direct::CHECKSUMS_HEADER;
use openlake_object::{GrantedShard, Store, StoreError};
use std::fmt::Write;
use std::time::Duration;

/// A client that takes longer to read one response loses its connection, and so the memory. It can still use a GET, which may pause.
const SEND_TIMEOUT: Duration = Duration::from_secs(10);

/// Sends the blocks, and returns their length. `common`: as for [`Reply::head`].
pub(crate) async fn send_blocks(
    store: &Store,
    mut shard: GrantedShard,
    output: &Output,
    common: &[u8],
) -> Result<Result<u64, SendError>, Failure> {
    let _memory = match store.hold_spare_memory(shard.stored_bytes() as usize) {
        Some(memory) => memory,
        // Waiting for that much would starve other requests, and deadlock clients that read several responses in step.
        None => {
            shard.shorten();
            store.hold_memory_briefly(shard.stored_bytes()).await?
        }
    };
    let blocks = shard.read().await?;
    let (mut checksums, mut length) = (String::with_capacity(16 * blocks.len()), 0);
    for block in &blocks {
        // Writing to memory cannot fail.
        let _ = write!(checksums, "{:016x}", block.checksum);
        length += block.bytes.len() as u64;
    }
    let mut reply = Reply::<()>::new(200).with(Content::HeadOnly(length));
    reply.header(CHECKSUMS_HEADER, &checksums);
    reply.header("cache-control", "no-store");
    let buffers = [reply.head(common)].into_iter().chain(blocks.into_iter().map(|block| block.bytes));
    Ok(output.send_within(SEND_TIMEOUT, buffers.collect()).await.map(|()| length))
}

/// Receives and stages the blocks, and returns their length. A client that waits for 100 Continue is paced like a peer.
pub(crate) async fn receive_blocks(store: &Store, shard: &GrantedShard, input: &mut Input) -> Result<u64, Failure> {
    let length = shard.stored_bytes();
    if input.left() != Some(length) {
        let detail = format!("Content-Length must be {length}, the length of these blocks.");
        return Err(Failure::plain(code::InvalidRequest).with_element("Detail", detail));
    }
    let memory = store.hold_memory(length).await?;
    input.use_lease(memory.lease.clone());
    input.piece_bytes = length;
    let turn = shard.pace().await;
    let bytes = input.next().await.map_err(|end| StoreError::Body(body_error(end)))?;
    turn.arrived();
    shard.write(bytes.unwrap_or_default()).await?;
    Ok(length)
}
