//! The MD5 of many small files, which is how the ETags of a listing can be compared with them.

use openlake_checksum::DigestLanes;

/// The widest kernel has so many lanes.
const MESSAGES: usize = 16;
/// The messages take turns. A longer step would exceed what the lanes let wait, and be computed alone.
const STEP_BYTES: usize = 64 << 10;

/// The digest of each message. Side by side, they are computed several times as fast as one after another.
pub fn md5_of_each(messages: &[&[u8]]) -> Vec<[u8; 16]> {
    messages.chunks(MESSAGES).flat_map(side_by_side).collect()
}

fn side_by_side(messages: &[&[u8]]) -> Vec<[u8; 16]> {
    let lanes = DigestLanes::new();
    let mut streams: Vec<_> = messages
        .iter()
        .map(|message| (lanes.stream(false), message.chunks(STEP_BYTES)))
        .collect();
    let longest = messages.iter().map(|message| message.len()).max().unwrap_or(0);
    for _ in 0..longest.div_ceil(STEP_BYTES) {
        for (stream, steps) in &mut streams {
            if let Some(step) = steps.next() {
                stream.push(step.to_vec().into());
            }
        }
    }
    let digests = streams.into_iter().map(|(stream, _)| stream.finish().md5);
    digests.map(|md5| md5.expect("no stream skips its MD5")).collect()
}
