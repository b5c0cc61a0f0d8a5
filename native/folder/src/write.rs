//! Files are written under a hidden name and then renamed: a reader gets the old file or the new one, also after a power failure.

pub(crate) mod commit;
pub(crate) mod delete;
pub(crate) mod parents;
pub(crate) mod permissions;
pub(crate) mod staged;
