//! UploadPart.

use crate::access::object::authorize_unseen_key;
use crate::body::payload::Payload;
use crate::errors::Failure;
use crate::message::reply::Reply;
use crate::objects::Objects;
use crate::operations::object_reply::upload_reply;
use crate::request::{Request, encryption};
use crate::state::ServerState;

/// UploadPart: stores a part under its number. If a number is sent again, the later part counts.
pub(crate) async fn upload_part<'c, O: Objects>(
    state: &ServerState<O>,
    request: &Request<'_>,
    body: impl Future<Output = Result<Payload<'c>, Failure>>,
    number: u16,
) -> Result<Reply<O::Reader>, Failure> {
    authorize_unseen_key(state, request).await?;
    // The object's headers are sent with CreateMultipartUpload; a part has only a checksum.
    let customer = encryption::customer_key(&request.fields)?;
    let mut payload = body.await?;
    let (bucket, key) = request.object(&state.objects).await?;
    let name = request.address.bucket.as_deref().unwrap_or_default();
    let wants_crc64 = request.wants_crc64_etag(&state.objects, name).await? || customer.is_some();
    payload.use_part_etag(state.objects.etag_of_new(name, wants_crc64).await?);
    if request.offers_direct() {
        payload.allow_direct(request.bearer(payload.client()));
    }
    payload.bring_key(customer);
    let info = state
        .objects
        .put_part(bucket, &key, request.upload_id()?, number, &mut payload)
        .await?;
    let mut reply = upload_reply(&info, payload.checksum());
    encryption::add_headers_of_new(&mut reply, &info.metadata, &request.fields);
    Ok(reply)
}
