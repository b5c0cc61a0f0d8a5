//! The kinds of requests that have separate counters.

/// Kinds of requests, under the names that metrics use.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum RequestKind {
    GetObject,
    HeadObject,
    PutObject,
    DeleteObject,
    UploadPart,
    CopyObject,
    UploadPartCopy,
    PostObject,
    GetObjects,
    HeadObjects,
    /// Answered by the control plane.
    Control,
    /// A browser asks what a page may do.
    Preflight,
    /// Refused before the operation was known: malformed, not signed, beyond the limit.
    Refused,
    /// Probes.
    Live,
}

impl RequestKind {
    /// All of them, in the order of their numbers.
    pub(crate) const ALL: [RequestKind; 14] = [
        RequestKind::GetObject,
        RequestKind::HeadObject,
        RequestKind::PutObject,
        RequestKind::DeleteObject,
        RequestKind::UploadPart,
        RequestKind::CopyObject,
        RequestKind::UploadPartCopy,
        RequestKind::PostObject,
        RequestKind::GetObjects,
        RequestKind::HeadObjects,
        RequestKind::Control,
        RequestKind::Preflight,
        RequestKind::Refused,
        RequestKind::Live,
    ];
    /// Operations of the data plane on a single object: those before the batch reads.
    pub(crate) const HOT: &[RequestKind] = RequestKind::ALL.split_at(RequestKind::GetObjects as usize).0;

    pub(crate) fn is_operation(self) -> bool {
        !matches!(self, RequestKind::Refused | RequestKind::Live)
    }
    pub(crate) fn name(self) -> &'static str {
        match self {
            RequestKind::GetObject => "GetObject",
            RequestKind::HeadObject => "HeadObject",
            RequestKind::PutObject => "PutObject",
            RequestKind::DeleteObject => "DeleteObject",
            RequestKind::UploadPart => "UploadPart",
            RequestKind::CopyObject => "CopyObject",
            RequestKind::UploadPartCopy => "UploadPartCopy",
            RequestKind::PostObject => "PostObject",
            RequestKind::GetObjects => "GetObjects",
            RequestKind::HeadObjects => "HeadObjects",
            RequestKind::Control => "Control",
            RequestKind::Preflight => "Preflight",
            RequestKind::Refused => "Refused",
            RequestKind::Live => "Live",
        }
    }
}
