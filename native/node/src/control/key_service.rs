//! Requests KMS keys from the control plane (`node/kms/answer-keys.ts`).

use crate::control::message::ControlMessage;
use crate::control::port::ControlPort;
use futures_util::future::LocalBoxFuture;
use openlake_http::ControlReply;
use openlake_object::{BodyError, KMS_KEY_NOT_FOUND, KeyService, ServiceKey, StoreError, WantedKey};

impl KeyService for ControlPort {
    fn ask(&self, wanted: WantedKey) -> LocalBoxFuture<'_, Result<ServiceKey, StoreError>> {
        Box::pin(async {
            let no_reply = |_| StoreError::Unavailable("the control plane cannot fetch the object's key at the moment".to_owned());
            read_reply(&self.send(ControlMessage::ServiceKey(wanted)).await.map_err(no_reply)?)
        })
    }
}

fn read_reply(reply: &ControlReply) -> Result<ServiceKey, StoreError> {
    let value = |name: &str| {
        reply
            .headers
            .iter()
            .find(|(known, _)| known == name)
            .map(|(_, value)| value.clone())
    };
    if let (200, Some(name), Some(ciphertext), Some(secret)) = (reply.status, value("name"), value("sealed"), read_secret(&reply.body)) {
        return Ok(ServiceKey { name, ciphertext, secret });
    }
    let message = String::from_utf8_lossy(&reply.body).into_owned();
    let refused = |code| Err(StoreError::Body(BodyError::new(code, message.clone())));
    match value("code").as_deref() {
        Some(KMS_KEY_NOT_FOUND) => refused(KMS_KEY_NOT_FOUND),
        Some("AccessDenied") => refused("AccessDenied"),
        Some("NotImplemented") => refused("NotImplemented"),
        _ => Err(StoreError::Unavailable(message)),
    }
}

/// 32 bytes from 64 hex digits.
fn read_secret(text: &[u8]) -> Option<[u8; 32]> {
    const_hex::decode_to_array(text).ok().filter(|_| text.len() == 64)
}
