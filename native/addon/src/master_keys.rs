//! Master keys of encryption at rest, as JavaScript sends them.

use napi_derive::napi;
use openlake_checksum::from_hex;
use openlake_object::MasterKey;

/// A key that wraps the data keys of objects.
#[napi(object)]
pub struct MasterKeyConfig {
    pub id: String,
    /// 64 hex digits.
    pub secret: String,
}

/// The first key encrypts new objects. An error names the key by its ID and never shows the secret.
pub fn plan_master_keys(keys: &[MasterKeyConfig]) -> Result<Vec<MasterKey>, String> {
    let planned = keys.iter().map(|MasterKeyConfig { id, secret }| {
        let bytes = from_hex(secret);
        let secret = bytes.ok_or_else(|| format!("masterKeys: '{id}' has {} characters, expected 64 hex digits", secret.len()))?;
        Ok(MasterKey { id: id.clone(), secret })
    });
    planned.collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    fn key(id: &str, secret: String) -> MasterKeyConfig {
        MasterKeyConfig { id: id.to_owned(), secret }
    }

    #[test]
    fn master_keys_keep_their_order() {
        let keys = plan_master_keys(&[key("new", "0a".repeat(32)), key("old", "ff".repeat(32))]).unwrap();
        let expected = [("new", [10; 32]), ("old", [255; 32])].map(|(id, secret)| MasterKey { id: id.to_owned(), secret });
        assert_eq!(keys, expected);
    }

    #[test]
    fn a_key_of_another_length_is_named_but_not_shown() {
        let error = plan_master_keys(&[key("short", "ab".repeat(16))]).unwrap_err();
        assert_eq!(error, "masterKeys: 'short' has 32 characters, expected 64 hex digits");
    }
}
