//! What a request asks for with the headers of OpenLake's own client (docs/internals/direct.md).

use crate::auth::credential::signs_in_header;
use crate::errors::Failure;
use crate::objects::Objects;
use crate::request::Request;
use crate::transport::stream::Client;
use openlake_direct::{DIRECT_HEADER, ETAG_HEADER, Holder, LATE_HEADER, MAX_LATE_HOLDERS, MAX_LENGTH_HEADER};
use openlake_object::{Bearer, Purpose};

impl Request<'_> {
    /// Whether a header has a value, and the signature in `Authorization` covers it. Anyone can add a header to a presigned URL, and a
    /// shared cache could pass the response to an anonymous request on to others.
    fn signed_header(&self, name: &str) -> Option<&str> {
        let value = self.fields.get(name)?;
        let is_signed = self.signature.is_some() && signs_in_header(self.fields.get("authorization")?, name);
        is_signed.then_some(value)
    }

    /// Whether the client can transfer shards itself, and may: a grant is too coarse to charge to a limit of bytes.
    pub(crate) fn offers_direct(&self) -> bool {
        self.signed_header(DIRECT_HEADER) == Some("1") && !self.is_paced.get()
    }

    /// The holders that the client has found late. It is only a hint, so a malformed entry is ignored.
    pub(crate) fn late_holders(&self) -> impl Iterator<Item = Holder> {
        let words = self.signed_header(LATE_HEADER).into_iter().flat_map(|text| text.split(' '));
        words.take(MAX_LATE_HOLDERS).filter_map(Holder::parse)
    }

    /// How a read opens its object.
    pub(crate) fn read_purpose(&self) -> Purpose {
        if self.offers_direct() { Purpose::Direct } else { Purpose::Reply }
    }

    /// Who may use a grant for this request. The address is bound only if a policy has read it, because holders behind address translation
    /// may see different ones.
    pub(crate) fn bearer(&self, client: Client) -> Bearer {
        let is_bound = self
            .authorization
            .get()
            .is_some_and(|authorization| authorization.has_read_address.get());
        let connection = client.as_bearer();
        Bearer {
            address: connection.address.filter(|_| is_bound),
            ..connection
        }
    }

    /// The longest body that the client of a GET wants.
    pub(crate) fn max_length(&self) -> Result<u64, Failure> {
        let Some(text) = self.signed_header(MAX_LENGTH_HEADER) else {
            return Ok(u64::MAX);
        };
        let invalid = |_| Failure::argument(MAX_LENGTH_HEADER, text, format!("{MAX_LENGTH_HEADER} must be a number of bytes."));
        text.parse().map_err(invalid)
    }

    /// Whether an upload asks for a CRC64 ETag, and its bucket allows that.
    pub(crate) async fn wants_crc64_etag(&self, objects: &impl Objects, bucket: &str) -> Result<bool, Failure> {
        match self.signed_header(ETAG_HEADER) {
            None => Ok(false),
            Some("CRC64") => Ok(!objects.requires_md5(bucket).await?),
            Some(other) => Err(Failure::argument(ETAG_HEADER, other, format!("{ETAG_HEADER} must be CRC64."))),
        }
    }
}
