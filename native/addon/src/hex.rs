//! Parses the IDs and digests that JavaScript passes as hex digits.

/// 16 bytes from 32 hex digits. The error names `field`.
pub fn hex16(field: &str, text: &str) -> Result<[u8; 16], String> {
    openlake_checksum::from_hex(text).ok_or_else(|| format!("{field} = \"{text}\": expected 32 hex digits"))
}
