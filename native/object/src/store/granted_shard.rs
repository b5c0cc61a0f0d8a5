//! A holder's side of a direct transfer: checks a client's request against its grant, and passes it to the drive (direct.md).

use crate::body::held_memory::HeldMemory;
use crate::error::Pending;
use crate::read::stripe_reader::MIN_READER_BYTES;
use crate::requester::account::current_user;
use crate::set::coordinator::Coordinator;
use crate::set::drive_queues::DriveTurn;
use crate::store::Store;
use futures_util::future::LocalBoxFuture;
use openlake_direct::MAX_REQUEST_BYTES;
use openlake_drive::{Answer, Block, ClientRequest, Request, ShardBytes, SuppliedBlocks, Verifier};
use openlake_peer::{Bearer, Grant, Mesh, ShardGrant, SlotId, Urgency};
use openlake_qos::Direction;
use std::ops::Range;
use std::rc::Rc;

/// All clients of a user share one sender's part of the port, and their slowness alone does not count as packet loss.
const CLIENTS: u32 = u32::MAX;

/// What a client asks of a holder.
pub struct ShardRequest<'a> {
    pub grant: &'a str,
    pub is_write: bool,
    pub shard: u8,
    pub stripes: Range<u64>,
    pub connection: Bearer,
}

/// Why a holder does not serve a request.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum ShardRefusal {
    /// The grant does not allow it.
    Denied(&'static str),
    /// The drive does not hold the version, or does not expect these blocks.
    Absent,
    Unavailable(String),
}

/// A request that its grant allows, for a drive of this node.
pub struct GrantedShard {
    coordinator: Rc<Coordinator>,
    mesh: Mesh,
    grant: ShardGrant,
    slot: SlotId,
    shard: usize,
    /// Each has granted bytes in the shard's block.
    stripes: Range<u64>,
}

const OUTSIDE: ShardRefusal = ShardRefusal::Denied("The grant does not cover these blocks.");

impl Store {
    /// Checks a request to a holder, which needs no I/O.
    pub fn granted_shard(&self, request: ShardRequest<'_>) -> Result<GrantedShard, ShardRefusal> {
        let invalid = ShardRefusal::Denied("The grant was not issued by this cluster.");
        let mesh = self.coordinator.slots.mesh().ok_or(invalid.clone())?;
        let grant = mesh.verify_grant(request.grant).ok_or(invalid)?;
        if grant.expires_ms <= self.coordinator.wall_ms() {
            return Err(ShardRefusal::Denied("The grant has expired."));
        }
        if !grant.is_for(request.connection) {
            return Err(ShardRefusal::Denied("The grant requires TLS, or another client address."));
        }
        let (span, shard, asked) = (&grant.span, usize::from(request.shard), request.stripes);
        let is_covered = request.is_write == grant.is_write
            && shard < span.geometry.slots()
            && span.stripes().start <= asked.start
            && asked.end <= span.stripes().end
            && asked.end.saturating_sub(asked.start) <= MAX_REQUEST_BYTES / span.geometry.block()
            && (shard < span.geometry.data() || !span.cuts(&asked));
        if !is_covered {
            return Err(OUTSIDE);
        }
        let mut nonempty = asked.filter(|index| !span.in_block(shard, *index).is_empty());
        let first = nonempty.next().ok_or(OUTSIDE)?;
        let stripes = first..nonempty.next_back().unwrap_or(first) + 1;
        let slot = SlotId {
            slot: grant.slot.slot + request.shard,
            ..grant.slot
        };
        if !mesh.serves(slot) {
            return Err(ShardRefusal::Unavailable(format!("this node does not serve {slot}")));
        }
        self.coordinator.note_client();
        Ok(GrantedShard {
            coordinator: self.coordinator.clone(),
            mesh: mesh.clone(),
            grant,
            slot,
            shard,
            stripes,
        })
    }
    /// The name of the hidden bucket with this id, which is the record of a signer.
    pub fn signer_record_name(&self, id: u64) -> Option<String> {
        self.buckets.table.name_of(id)
    }
    /// Takes memory for bodies that no body needs, if there is that much.
    pub fn hold_spare_memory(&self, bytes: usize) -> Option<HeldMemory> {
        self.coordinator.body_budget.take(bytes).map(HeldMemory::without_lease)
    }
    /// Waits for memory that is not leased, because its holder has a timeout of its own.
    pub fn hold_memory_briefly(&self, bytes: u64) -> Pending<'_, HeldMemory> {
        Box::pin(async move {
            self.coordinator
                .admit(Direction::Download, bytes)
                .await
                .map(HeldMemory::without_lease)
        })
    }
}

impl GrantedShard {
    /// The access key or role that got the grant; `None`: the root user.
    pub fn signer(&self) -> Option<u64> {
        Some(self.grant.fence?.signer?.id)
    }

    /// The length of its whole blocks.
    pub fn stored_bytes(&self) -> u64 {
        let block_length = |index| self.grant.span.geometry.block_length(self.shard, index);
        self.stripes.clone().map(block_length).sum()
    }

    /// Drops blocks from its end, until it needs no more memory than a relayed read.
    pub fn shorten(&mut self) {
        let count = (MIN_READER_BYTES / self.grant.span.geometry.block()).max(1);
        self.stripes.end = self.stripes.end.min(self.stripes.start + count);
    }

    /// The granted bytes of each block, verified.
    pub fn read(&self) -> LocalBoxFuture<'_, Result<Vec<Block>, ShardRefusal>> {
        let (grant, count) = (&self.grant, self.stripes.end - self.stripes.start);
        Box::pin(async move {
            let mut shard = self.read_stored(Verifier::Caller).await?;
            if self.stored_bytes() > MIN_READER_BYTES {
                self.coordinator.runtime.bulk_turn().await;
            }
            if !shard.blocks.iter().flatten().all(Block::is_intact) {
                // So that the drive finds the damage, and has it healed.
                shard = self.read_stored(Verifier::Drive).await?;
            }
            let granted = |(index, block): (u64, Option<Block>)| {
                let block = block.filter(|block| block.bytes.len() as u64 == grant.span.geometry.block_length(self.shard, index))?;
                let wanted = grant.span.in_block(self.shard, index);
                Some(if wanted.len() == block.bytes.len() {
                    block
                } else {
                    Block::new(block.bytes.slice(wanted))
                })
            };
            let is_complete = (u64::from(shard.first), shard.blocks.len() as u64) == (self.stripes.start, count);
            let blocks: Option<Vec<Block>> = self.stripes.clone().zip(shard.blocks).map(granted).collect();
            blocks
                .filter(|_| is_complete)
                .ok_or_else(|| ShardRefusal::Unavailable("a block is corrupt".to_owned()))
        })
    }

    async fn read_stored(&self, verifier: Verifier) -> Result<ShardBytes, ShardRefusal> {
        let request = Box::new(Request::Blocks {
            key: self.grant.key.clone(),
            write_id: self.grant.write_id,
            first: self.stripes.start as u32,
            count: (self.stripes.end - self.stripes.start) as u32,
        });
        match self.serve(ClientRequest::Read(request, verifier)).await {
            Answer::Blocks(shard) => Ok(shard),
            other => Err(refusal(other)),
        }
    }

    /// Passes a request to the drive, in its user's turn.
    async fn serve(&self, request: ClientRequest) -> Answer {
        let (queues, blocks) = (&self.coordinator.drive_queues, self.stripes.end - self.stripes.start);
        let turn = queues
            .await_turn(current_user(), self.slot, blocks, self.coordinator.deadline)
            .await;
        let answer = self.mesh.serve_client(&self.grant, self.slot, request).await;
        turn.into_iter().for_each(DriveTurn::end);
        answer
    }

    /// Waits until the client may send the blocks to this node's port.
    pub fn pace(&self) -> LocalBoxFuture<'_, Grant> {
        Box::pin(
            self.mesh
                .port()
                .request_grant_for(current_user(), CLIENTS, Urgency::Upload, self.stored_bytes()),
        )
    }

    /// Stages its blocks.
    pub fn write(&self, bytes: bytes::Bytes) -> LocalBoxFuture<'_, Result<(), ShardRefusal>> {
        Box::pin(async move {
            if bytes.len() as u64 != self.stored_bytes() {
                return Err(OUTSIDE);
            }
            let expected = self.mesh.expected_shard(&self.grant, self.slot).await;
            let expected = expected.map_err(|answer| refusal(*answer))?;
            self.coordinator.runtime.bulk_turn().await;
            let offset = self.stripes.start * self.grant.span.geometry.block();
            let request = ClientRequest::Supply(Box::new(SuppliedBlocks::new(expected, offset, &bytes)));
            match self.serve(request).await {
                Answer::Staged { .. } => Ok(()),
                other => Err(refusal(other)),
            }
        })
    }
}

fn refusal(answer: Answer) -> ShardRefusal {
    match answer {
        Answer::Behind => ShardRefusal::Denied("The bucket's settings or the caller's permissions have changed."),
        Answer::Gone | Answer::NotStaged => ShardRefusal::Absent,
        other => ShardRefusal::Unavailable(other.to_string()),
    }
}
