//! Hashes a body and compares the results with what the client sent. The object is published only if all are equal. It also computes the
//! ETag.

use crate::auth::payload_hash::PayloadHash;
use crate::body::crc_etag::CrcEtag;
use crate::body::expected_digests::{ExpectedDigests, ValueIn};
use crate::body::offload::{Digester, Offloader};
use crate::errors::code;
use crate::message::encoding::{base64, from_base64, hex};
use bytes::Bytes;
use openlake_checksum::md5::Md5;
use openlake_checksum::sha256::Sha256;
use openlake_checksum::{Algorithm, Crc64, Hasher, LaneDigest};
use openlake_object::{BodyError, SpareMemory};

/// Hashes of a body that was found correct.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub(crate) struct Digests {
    pub etag: [u8; 16],
    /// Header name and base64 value.
    pub checksum: Option<(&'static str, String)>,
}

/// Bodies of this length and more are hashed side by side with others, and their MD5 and SHA-256 in one pass.
const LANES_FROM_BYTES: u64 = 1024;

/// MD5 and SHA-256 of a body, as far as they are wanted.
enum BodyDigests {
    Alone {
        md5: Option<Md5>,
        sha256: Option<Sha256>,
    },
    InLanes {
        digest: LaneDigest,
        with_md5: bool,
        with_sha256: bool,
    },
}

impl BodyDigests {
    /// Whether the body gets this checksum here, so that no other hasher has to read it.
    fn include(&self, algorithm: Algorithm) -> bool {
        match (self, algorithm) {
            (BodyDigests::Alone { md5, .. }, Algorithm::Md5) => md5.is_some(),
            (BodyDigests::Alone { sha256, .. }, Algorithm::Sha256) => sha256.is_some(),
            (BodyDigests::InLanes { with_md5, .. }, Algorithm::Md5) => *with_md5,
            (BodyDigests::InLanes { with_sha256, .. }, Algorithm::Sha256) => *with_sha256,
            _ => false,
        }
    }
    fn update(&mut self, bytes: &Bytes) {
        match self {
            BodyDigests::InLanes { digest, .. } => digest.push(bytes.clone()),
            BodyDigests::Alone { md5, sha256 } => {
                if let Some(md5) = md5 {
                    md5.update(bytes);
                }
                if let Some(sha256) = sha256 {
                    sha256.update(bytes);
                }
            }
        }
    }
    fn finish(self) -> (Option<[u8; 16]>, Option<[u8; 32]>) {
        match self {
            BodyDigests::InLanes { digest, .. } => {
                let digests = digest.finish();
                (digests.md5, digests.sha256)
            }
            BodyDigests::Alone { md5, sha256 } => (md5.map(Md5::finish), sha256.map(Sha256::finish)),
        }
    }
}

/// Where the CRC-64/NVME of a body comes from.
enum BodyCrc64 {
    /// Neither its checksum nor its ETag needs one.
    Unused,
    Computed(Crc64),
    /// The store derives it from the checksums of the blocks that it writes, and passes it after the last byte.
    Delegated(Option<u64>),
}

/// The hashes of a body while it is read.
pub(crate) struct Integrity {
    expected: ExpectedDigests,
    digests: Option<BodyDigests>,
    /// Only for a large body.
    offloader: Option<Box<Offloader>>,
    crc64: BodyCrc64,
    /// The ETag, unless that is the MD5.
    crc_etag: Option<CrcEtag>,
    /// For the client's checksum, unless `digests`, `crc64` or `crc_etag` include it.
    hasher: Option<Hasher>,
}

impl Integrity {
    /// `etag`: compute the MD5 even if the client sent none, and hash large bodies with this digester. `length`: of the body, if known.
    pub(crate) fn new(expected: ExpectedDigests, etag: Option<&Digester>, length: Option<u64>) -> Integrity {
        let with_sha256 = expected.needs_sha256();
        let digests = match etag {
            Some(digester) if length.is_some_and(|length| length >= LANES_FROM_BYTES) => BodyDigests::InLanes {
                digest: digester.lanes.stream(with_sha256),
                with_md5: true,
                with_sha256,
            },
            _ => BodyDigests::Alone {
                md5: (etag.is_some() || expected.needs_md5()).then(Md5::new),
                sha256: with_sha256.then(Sha256::new),
            },
        };
        let mut integrity = Integrity {
            expected,
            digests: Some(digests),
            offloader: etag.zip(length).and_then(|(digester, length)| digester.offloader(length)),
            crc64: BodyCrc64::Unused,
            crc_etag: None,
            hasher: None,
        };
        integrity.choose_hashers();
        integrity
    }
    /// Computes the ETag from CRCs, and the MD5 only if the client needs it. To be called before the first byte.
    pub(crate) fn use_crc_etag(&mut self) {
        if !self.expected.needs_md5() {
            match &mut self.digests {
                Some(BodyDigests::InLanes { digest, with_md5, .. }) => {
                    *with_md5 = false;
                    if !digest.skip_md5() {
                        self.digests = None;
                    }
                }
                Some(BodyDigests::Alone { md5, .. }) => *md5 = None,
                None => {}
            }
        }
        self.crc_etag = Some(CrcEtag::new());
        self.choose_hashers();
    }
    /// Sets `crc64` and `hasher`, so that nothing is computed twice.
    fn choose_hashers(&mut self) {
        let algorithm = self.expected.checksum.as_ref().map(|(algorithm, _)| *algorithm);
        if self.crc_etag.is_some() || algorithm == Some(Algorithm::Crc64Nvme) {
            self.crc64 = BodyCrc64::Computed(Crc64::new());
        }
        let is_included = |algorithm: Algorithm| match algorithm {
            Algorithm::Crc64Nvme => true,
            Algorithm::Crc32 => self.crc_etag.is_some(),
            _ => self.digests.as_ref().is_some_and(|digests| digests.include(algorithm)),
        };
        self.hasher = algorithm.filter(|algorithm| !is_included(*algorithm)).map(Hasher::new);
    }
    /// See [`openlake_object::Body::delegate_crc64`].
    pub(crate) fn delegate_crc64(&mut self) {
        self.crc64 = BodyCrc64::Delegated(None);
    }
    /// See [`openlake_object::Body::set_crc64`].
    pub(crate) fn set_crc64(&mut self, crc: u64) {
        self.crc64 = BodyCrc64::Delegated(Some(crc));
    }
    /// Whether the CRC-64/NVME and the CRC-32 of the body suffice to verify it, and to compute its ETag.
    pub(crate) fn needs_only_crcs(&self) -> bool {
        self.crc_etag.is_some() && self.hasher.is_none() && !self.expected.needs_md5() && !self.expected.needs_sha256()
    }
    /// Takes these in place of the body's `size` bytes.
    pub(crate) fn set_crcs(&mut self, crc64: u64, crc32: u32, size: u64) {
        self.set_crc64(crc64);
        self.crc_etag = Some(CrcEtag::after(crc32, size));
    }
    /// Allows offloading the digests, whose backlog takes this memory.
    pub(crate) fn use_spare_memory(&mut self, memory: SpareMemory) {
        if let Some(offloader) = &mut self.offloader {
            offloader.memory = Some(memory);
        }
    }
    /// To be awaited before each piece of a large body: offloads its digests to an idle core, and waits if that core is behind.
    pub(crate) async fn pace(&mut self, received: u64) {
        if let (Some(offloader), Some(BodyDigests::InLanes { digest, .. })) = (&mut self.offloader, &self.digests) {
            offloader.pace(digest, received).await;
        }
    }
    /// Sees to it that the body gets a checksum: the one that the client sends, or this one. To be called before the first byte. Refuses
    /// if the client sends another one than its upload named.
    pub(crate) fn want(&mut self, named: Option<Algorithm>) -> Result<(), BodyError> {
        match (&self.expected.checksum, named) {
            (None, named) => {
                let algorithm = named.unwrap_or(Algorithm::Crc64Nvme);
                self.expected.checksum = Some((algorithm, ValueIn::Nowhere));
                self.choose_hashers();
                Ok(())
            }
            (Some((sent, _)), Some(named)) if *sent != named => Err(BodyError::new(
                code::InvalidRequest,
                format!(
                    "Checksum Type mismatch occurred, expected checksum Type: {}, actual checksum Type: {}",
                    named.name(),
                    sent.name()
                ),
            )),
            _ => Ok(()),
        }
    }
    /// The digests that the request declares.
    pub(crate) fn expected(&self) -> &ExpectedDigests {
        &self.expected
    }
    /// The body's stream, if it is hashed in the lanes.
    pub(crate) fn in_lanes(&self) -> Option<&LaneDigest> {
        match &self.digests {
            Some(BodyDigests::InLanes { digest, .. }) => Some(digest),
            _ => None,
        }
    }
    /// Adds decoded bytes.
    pub(crate) fn update(&mut self, bytes: &Bytes) {
        if let Some(digests) = &mut self.digests {
            digests.update(bytes);
        }
        if let BodyCrc64::Computed(crc) = &mut self.crc64 {
            crc.update(bytes);
        }
        if let Some(etag) = &mut self.crc_etag {
            etag.update(bytes);
        }
        if let Some(hasher) = &mut self.hasher {
            hasher.update(bytes);
        }
    }
    /// Compares all hashes. `trailer`: the checksum that followed the body, if one was announced. Call it once.
    pub(crate) fn finish(&mut self, trailer: Option<&str>) -> Result<Digests, BodyError> {
        let refuse = |code: &'static str, message: String| Err(BodyError::new(code, message));
        let (md5, sha256) = self.digests.take().map(BodyDigests::finish).unwrap_or_default();
        self.offloader = None;
        if let PayloadHash::Whole(expected) = &self.expected.payload_hash
            && sha256.as_ref() != Some(expected)
        {
            return Err(BodyError {
                elements: vec![
                    ("ClientComputedContentSHA256", hex(expected)),
                    ("S3ComputedContentSHA256", hex(&sha256.unwrap_or_default())),
                ],
                ..BodyError::new(code::XAmzContentSHA256Mismatch, "")
            });
        }
        let md5 = md5.unwrap_or_default();
        if let Some(expected) = self.expected.md5.filter(|expected| *expected != md5) {
            return Err(BodyError {
                elements: vec![("CalculatedDigest", base64(&md5)), ("ExpectedDigest", hex(&expected))],
                ..BodyError::new(code::BadDigest, "")
            });
        }
        let crc64 = match &self.crc64 {
            BodyCrc64::Unused => 0,
            BodyCrc64::Computed(crc) => crc.finish(),
            BodyCrc64::Delegated(Some(crc)) => *crc,
            BodyCrc64::Delegated(None) => return refuse(code::InternalError, "The store did not compute the body's CRC-64.".to_owned()),
        };
        let etag = self.crc_etag.as_ref().map_or(md5, |etag| etag.finish(crc64));
        let Some((algorithm, place)) = &self.expected.checksum else {
            return Ok(Digests { etag, checksum: None });
        };
        let value = match self.hasher.take() {
            Some(hasher) => hasher.finish(),
            None if *algorithm == Algorithm::Md5 => md5.to_vec(),
            None if *algorithm == Algorithm::Sha256 => sha256.map(Vec::from).unwrap_or_default(),
            None if *algorithm == Algorithm::Crc64Nvme => crc64.to_be_bytes().to_vec(),
            None => self.crc_etag.iter().flat_map(|etag| etag.crc32().to_be_bytes()).collect(),
        };
        let expected = match (place, trailer) {
            (ValueIn::Nowhere, _) => value.clone(),
            (ValueIn::Header(bytes), _) => bytes.clone(),
            (ValueIn::Trailer(name), text) => {
                let bytes = text.and_then(from_base64).filter(|bytes| bytes.len() == algorithm.length_bytes());
                let Some(bytes) = bytes else {
                    let message = format!("Value for {name} trailing header is invalid.");
                    return refuse(code::InvalidRequest, message);
                };
                bytes
            }
        };
        if value != expected {
            let message = format!("The {} you specified did not match the calculated checksum.", algorithm.name());
            return refuse(code::BadDigest, message);
        }
        Ok(Digests {
            etag,
            checksum: Some((algorithm.header_name(), base64(&value))),
        })
    }
}

#[cfg(test)]
mod tests;
