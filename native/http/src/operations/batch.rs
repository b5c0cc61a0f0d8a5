//! GetObjects and HeadObjects, which read many keys in one request (docs/reference/batch.md, "Authorization").
//!
//! ```text
//! get_objects.rs    validates the request, and sends the entries in order
//!   window.rs         reads entries ahead, within the memory budget
//!     entry.rs          authorizes and opens one entry
//!   response.rs       the wire format, and which entries share a send
//! head_objects.rs   the bitmap of the keys that exist
//! ```

mod cache_lookup;
mod entry;
pub(crate) mod get_objects;
mod group;
pub(crate) mod head_objects;
mod response;
mod window;
