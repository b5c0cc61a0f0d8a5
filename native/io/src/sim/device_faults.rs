//! Faults that a device does not report: lost and misdirected writes, old or damaged data in reads, flushes without effect.

use crate::engine::file_options::Durability;
use crate::engine::{Operation, Output};
use crate::sim::handle::OpenFile;
use crate::sim::node::Node;
use crate::sim::options::SimOptions;
use crate::sim::random::SimRandom;
use crate::system::files::total_bytes;
use std::io;

/// A misdirected write lands at a multiple of this.
const MISDIRECTED_STEP_BYTES: u64 = 4096;

/// Whether the device claims durability without providing it. `operation` is changed to what really happens.
pub(super) fn ignores_flush(random: &mut SimRandom, options: &SimOptions, operation: &mut Operation) -> bool {
    match operation {
        Operation::Write { durability, .. } if *durability == Durability::Sync => {
            let is_ignored = random.with_probability(options.ignored_flush_probability);
            if is_ignored {
                *durability = Durability::None;
            }
            is_ignored
        }
        Operation::Flush { .. } => random.with_probability(options.ignored_flush_probability),
        _ => false,
    }
}

/// Whether a write is lost. A misdirected one gets its wrong offset.
pub(super) fn goes_astray(
    random: &mut SimRandom,
    options: &SimOptions,
    node: &mut Node,
    file: &OpenFile,
    operation: &mut Operation,
) -> bool {
    let Operation::Write { offset, buffers, .. } = operation else {
        return false;
    };
    if random.with_probability(options.lost_write_probability) {
        node.device_faults.lost_writes += 1;
        return true;
    }
    let length = total_bytes(buffers) as u64;
    let room = node
        .files
        .inodes
        .get(&file.inode)
        .map_or(0, |inode| inode.size.saturating_sub(length));
    if room > 0 && random.with_probability(options.misdirected_write_probability) {
        let target = random.below(room / MISDIRECTED_STEP_BYTES + 1) * MISDIRECTED_STEP_BYTES;
        node.device_faults.misdirected_writes += u64::from(target != *offset);
        *offset = target;
    }
    false
}

/// Reads, with the device's faults.
pub(super) fn read(
    random: &mut SimRandom,
    options: &SimOptions,
    node: &mut Node,
    file: &OpenFile,
    read: (u64, usize, crate::AlignedBuffer),
) -> io::Result<Output> {
    let (offset, length, mut buffer) = read;
    let gone = || io::Error::other("the file of an open handle is gone");
    let inode = node.files.inodes.get_mut(&file.inode).ok_or_else(gone)?;
    let reachable = inode.size.saturating_sub(offset).min(length as u64);
    if reachable > 0 && random.with_probability(options.bit_rot_probability) {
        inode.flip(offset + random.below(reachable), 1 << random.below(8));
        node.device_faults.rotten_bits += 1;
    }
    buffer.set_len(length);
    let count = if random.with_probability(options.stale_read_probability) {
        let (count, stale) = inode.read_stale(offset, buffer.as_mut_slice(), random)?;
        node.device_faults.stale_sectors += stale;
        count
    } else {
        inode.read(offset, buffer.as_mut_slice())?
    };
    buffer.set_len(count);
    Ok(Output::Read(buffer))
}
