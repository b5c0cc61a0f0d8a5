//! Digests and CRCs are the same without some instructions. This is one test, as leaving them out concerns the whole process.

use bytes::Bytes;
use md5::Digest;
use openlake_checksum::{ChunkDigests, Crc64, DigestLanes, Kernel, LaneDigest, crc64, leave_out, sha256};

/// Bodies with lengths around the borders of blocks.
fn bodies() -> Vec<Vec<u8>> {
    let lengths = [0, 1, 55, 56, 63, 64, 65, 119, 120, 128, 511, 512, 4096, 4133, 70_001, 200_000, 33];
    let body = |(number, length): (usize, usize)| (0..length).map(|at| (at * 31 + at / 251 + number * 7) as u8).collect();
    lengths.into_iter().enumerate().map(body).collect()
}

/// Gives each body to a stream of its own, in pieces of many lengths.
fn side_by_side(bodies: &[Vec<u8>], with_md5: bool, with_sha256: bool) -> Vec<LaneDigest> {
    let lanes = DigestLanes::new();
    let mut streams: Vec<(LaneDigest, Bytes)> = bodies
        .iter()
        .map(|body| (lanes.stream(with_sha256), Bytes::copy_from_slice(body)))
        .collect();
    for (stream, _) in streams.iter_mut().filter(|_| !with_md5) {
        stream.skip_md5();
    }
    let mut length = 1;
    while streams.iter().any(|(_, rest)| !rest.is_empty()) {
        for (stream, rest) in &mut streams {
            stream.push(rest.split_to(length.min(rest.len())));
            length = length * 7 % 9973 + 1;
        }
    }
    streams.into_iter().map(|(stream, _)| stream).collect()
}

#[test]
fn no_instructions_change_a_digest() {
    let bodies = bodies();
    let scalar = Kernel::available()[0];
    for names in [
        "",
        "sha",
        "avx512",
        "gfni",
        "sha,gfni",
        "sha,avx512",
        "sha avx512 AVX2",
        "sha,avx512,avx2,vpclmulqdq,gfni",
    ] {
        leave_out(names).expect("known names");
        let counts = [1, 2, 3, 4, 5, 8, 9, bodies.len()];
        for (count, with_md5, with_sha256) in counts
            .into_iter()
            .flat_map(|count| [(count, true, false), (count, true, true), (count, false, true)])
        {
            for (body, stream) in bodies.iter().rev().zip(
                side_by_side(&bodies[bodies.len() - count..], with_md5, with_sha256)
                    .into_iter()
                    .rev(),
            ) {
                let digests = stream.finish();
                let what = format!("{} bytes among {count} without '{names}'", body.len());
                assert_eq!(digests.md5, with_md5.then(|| md5::Md5::digest(body).into()), "{what}");
                assert_eq!(
                    digests.sha256.map(Vec::from),
                    with_sha256.then(|| sha2::Sha256::digest(body).to_vec()),
                    "{what}"
                );
            }
        }
        for chunk_bytes in [1000, 8192, 70_000] {
            let body = Bytes::copy_from_slice(&bodies[15]);
            let mut stream = DigestLanes::new().stream(false);
            let mut chunks = ChunkDigests::new(Some(&stream));
            for chunk in body.chunks(chunk_bytes) {
                for piece in chunk.chunks(3001) {
                    chunks.update(piece);
                    stream.push(body.slice_ref(piece));
                }
                chunks.end_chunk();
            }
            chunks.flush();
            let what = format!("chunks of {chunk_bytes} bytes without '{names}'");
            for chunk in body.chunks(chunk_bytes) {
                assert_eq!(chunks.take(), Some(sha2::Sha256::digest(chunk).into()), "{what}");
            }
            assert_eq!(stream.finish().md5, Some(md5::Md5::digest(&body).into()), "{what}");
        }
        let short = &bodies[11][..200];
        for (length, cut) in (0..=short.len()).flat_map(|length| (0..=length).map(move |cut| (length, cut))) {
            let mut hash = openlake_checksum::md5::Md5::new();
            hash.update(&short[..cut]);
            hash.update(&short[cut..length]);
            let expected = md5::Md5::digest(&short[..length]);
            assert_eq!(hash.finish()[..], expected[..], "{length} bytes cut at {cut} without '{names}'");
        }
        for body in &bodies {
            assert_eq!(
                sha256::digest(body)[..],
                sha2::Sha256::digest(body)[..],
                "{} bytes without '{names}'",
                body.len()
            );
            let mut expected = Crc64::with_kernel(scalar);
            expected.update(body);
            assert_eq!(crc64(body), expected.finish(), "{} bytes without '{names}'", body.len());
        }
    }
    let refusal = leave_out("sha,mmx").expect_err("no kernel uses it");
    assert_eq!(
        refusal,
        "unknown instruction set 'mmx': expected any of sha, avx512, avx2, vpclmulqdq, gfni"
    );
}
