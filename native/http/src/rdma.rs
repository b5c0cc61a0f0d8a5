//! S3 over RDMA: bodies move through host or GPU memory that the client registered, and HTTP carries the rest of the request.
//!
//! A client proposes a transfer with a token in a GetObject, PutObject or UploadPart. `x-amz-rdma-reply` reports the result: the status
//! code if the bytes were transferred, 501 if the client must fall back to HTTP. A declined GET has its bytes in the body; a declined PUT
//! has stored nothing. The client may reuse its memory once it has the reply, so the reply is sent only when no write can still arrive.

mod download;
pub(crate) mod foreign;
mod negotiate;
mod pieces;
mod token;
pub(crate) mod transfer;
mod upload;
