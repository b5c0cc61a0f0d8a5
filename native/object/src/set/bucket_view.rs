//! An operation's view of the bucket that its key is in.

use crate::metadata::info::ObjectInfo;
use crate::metadata::link_mark::LinkMark;
use crate::metadata::version_id::VersionId;
pub use openlake_drive::RESERVED_BUCKET;
use openlake_drive::{Ballot, Key, LINK_MARK, Shows, Space};
use openlake_io::line_format;
use openlake_peer::{Fence, Signer};
use openlake_remote::Mode;
use std::num::NonZeroU64;

/// Whether a bucket keeps versions of its objects.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub enum Versioning {
    /// It never did.
    #[default]
    Off,
    /// What is written takes the place of no other version.
    Enabled,
    /// What is written takes the place of the version `null` alone.
    Suspended,
}

impl Versioning {
    /// The id of a version that is written in such a bucket, and was first proposed at `origin`.
    pub(crate) fn id_of_new(self, origin: Ballot) -> VersionId {
        match self {
            Versioning::Enabled => VersionId::Named(origin),
            Versioning::Off | Versioning::Suspended => VersionId::Null,
        }
    }
}

/// The limits of a cache bucket.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct CacheLimits {
    pub max_bytes: u64,
    /// 0: no limit.
    pub max_age_seconds: u32,
}

/// What requests need to know of a bucket's link to a remote (linked-buckets.md).
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct LinkView {
    /// The clock value at which the link was made.
    pub id: u64,
    pub mode: Mode,
    pub mirrors_deletes: bool,
    /// No more stubs are made.
    pub is_unlinking: bool,
}

impl LinkView {
    /// When the link was made.
    pub(crate) fn made_ms(self) -> u64 {
        self.id >> 16
    }
    /// The versions that the remote may lack.
    pub(crate) fn pending(self) -> Shows {
        Shows::Pending { link: self.id }
    }
}

/// A bucket's id, and what it was when a request was made.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct BucketView {
    pub id: u64,
    pub revision: Ballot,
    pub versioning: Versioning,
    pub access: Access,
    /// The caller, unless it is the root user or anonymous.
    pub signer: Option<SignerView>,
    /// Set for a cache bucket. The limits may change, the kind of the bucket never.
    pub cache: Option<CacheLimits>,
    pub link: Option<LinkView>,
}

/// What a request's authorization depends on: the bucket's policy and ACLs (protocol.md, "Authorization").
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Access {
    /// The root user's request: it continues when these change.
    Owner,
    /// They were last changed with this mark; 0: there never were any.
    Marked(u64),
}

/// The record of a key or a role, as it was when a request was authorized.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct SignerView {
    record: Signer,
    /// The access mark, which changes with everything but the rate limit. `None`: the record has none, so every new revision counts.
    mark: Option<NonZeroU64>,
}

impl SignerView {
    /// `text` is the setting `signer` of the hidden bucket `record`, and was read after that view was found.
    pub fn new(record: BucketView, text: &str) -> SignerView {
        let BucketView { id, revision, .. } = record;
        let mark = line_format::get(text, "access-mark").or_else(|| line_format::get(text, "as-of"));
        SignerView {
            record: Signer { id, revision },
            mark: mark.and_then(|mark| mark.parse().ok()),
        }
    }
    /// Whether what was authorized under this view is still authorized under a newer one.
    pub fn has_access_of(self, newer: SignerView) -> bool {
        let is_same_mark = self.mark.is_some() && self.mark == newer.mark;
        self.record == newer.record || (self.record.id == newer.record.id && is_same_mark)
    }
    pub(crate) fn fence(self) -> Signer {
        self.record
    }
}

impl BucketView {
    /// A bucket as it is made.
    pub(crate) fn without_settings(id: u64, revision: Ballot) -> BucketView {
        BucketView {
            id,
            revision,
            versioning: Versioning::Off,
            access: Access::Marked(0),
            signer: None,
            cache: None,
            link: None,
        }
    }
    /// The terms of a request that was allowed under this view.
    pub(crate) fn terms(self) -> Terms {
        let fence = Fence {
            bucket: self.id,
            revision: self.revision,
            signer: self.signer.map(SignerView::fence),
        };
        Terms {
            fence,
            access: self.access,
            signer_mark: self.signer.and_then(|signer| signer.mark),
            cache: self.cache,
        }
    }
    /// The value of `x-amz-replication-status` for one of its objects, if the bucket uploads them.
    pub fn replication_status(self, object: &ObjectInfo) -> Option<&'static str> {
        let link = self.link.filter(|link| link.mode.uploads())?;
        let mark = object.metadata.get(LINK_MARK).and_then(LinkMark::parse);
        Some(if mark.is_some_and(|mark| mark.link == link.id) {
            "COMPLETED"
        } else {
            "PENDING"
        })
    }
    /// Whether remote objects appear in it.
    pub fn imports(self) -> bool {
        self.link.is_some_and(|link| link.mode.imports())
    }
    pub(crate) fn is_read_only(self) -> bool {
        self.link.is_some_and(|link| !link.mode.uploads())
    }
    /// The view for a request of the owner.
    pub fn for_owner(self) -> BucketView {
        BucketView {
            access: Access::Owner,
            ..self
        }
    }
}

/// The terms on which a request is made for a client.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) struct Terms {
    /// Sent with it, so that nodes that know a newer revision can refuse it.
    pub fence: Fence,
    pub access: Access,
    pub signer_mark: Option<NonZeroU64>,
    pub cache: Option<CacheLimits>,
}

impl Terms {
    pub fn signer(self) -> Option<SignerView> {
        let mark = self.signer_mark;
        self.fence.signer.map(|record| SignerView { record, mark })
    }
    /// Whether the request may not have been allowed under a newer view.
    pub fn are_out_of_date(self, newer: BucketView) -> bool {
        self.access != Access::Owner && self.access != newer.access
    }
}

/// The view under which requests on the reserved bucket are made.
pub(crate) const RESERVED_VIEW: BucketView = BucketView {
    id: RESERVED_BUCKET,
    revision: Ballot::ZERO,
    versioning: Versioning::Off,
    access: Access::Owner,
    signer: None,
    cache: None,
    link: None,
};

/// A key of the reserved bucket.
pub(crate) fn reserved_key(name: String) -> Key {
    Key::new(RESERVED_BUCKET, Space::Object, name.into())
}
