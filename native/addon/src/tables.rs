//! Decodes the tables that the control plane sends. `node/engine/tables.ts` encodes them, and the tests of both use
//! `test/fixtures/tables.bin`.
//!
//! All numbers little-endian; a text is its length in bytes (u32) and UTF-8.
//!
//! ```text
//! magic "OLTB" | format u16 = 10 | reserved u16 = 0 | version u64
//! limits: connections u32 | head_timeout_ms u32 | idle_timeout_ms u32 | body_timeout_ms u32
//!         control_body_bytes u32 | object_bytes u64 | slow_request_ms u32 | access_log u32 = 0 off, 1 changes, 2 all
//!         log_delivery_seconds u32
//! access_log_bucket text | access_log_prefix text
//! region text
//! owner text
//! account text
//! domains: count u32, then each: text
//! website_domains: count u32, then each: text
//! rdma_client_networks: count u32, then each: text
//! identities: count u32, then each: access_key text | secret_key text
//! errors: count u32, then each: code text | status u16 | varies u16 = 0 or 1 | message text
//! error_template text
//! header_rules: count u32, then each: name text | harmless: count u32, then each: text | code text | reason text
//! end "BTLO"
//! ```

use openlake_http::{AccessLog, ErrorText, HeaderRule, Identity, Limits, Tables};

const MAGIC: &[u8] = b"OLTB";
const END: &[u8] = b"BTLO";
const FORMAT: u16 = 10;

/// The tables and their version. An error says what is wrong with the buffer, and where.
pub fn decode_tables(buffer: &[u8]) -> Result<(u64, Tables), String> {
    let mut reader = Reader { buffer, offset: 0 };
    reader.expect(MAGIC)?;
    let format = reader.u16()?;
    if format != FORMAT {
        return Err(format!("tables of format {format}, expected {FORMAT}"));
    }
    reader.u16()?;
    let version = reader.u64()?;
    let limits = Limits {
        connections: reader.u32()?,
        head_timeout_ms: reader.u32()?,
        idle_timeout_ms: reader.u32()?,
        body_timeout_ms: reader.u32()?,
        control_body_bytes: reader.u32()?,
        object_bytes: reader.u64()?,
        slow_request_ms: reader.u32()?,
        access_log: match reader.u32()? {
            0 => AccessLog::Off,
            1 => AccessLog::Changes,
            _ => AccessLog::All,
        },
        log_delivery_seconds: reader.u32()?,
    };
    let access_log_bucket = reader.text()?;
    let access_log_prefix = reader.text()?;
    let region = reader.text()?;
    let owner = reader.text()?;
    let account = reader.text()?;
    let domains = reader.texts()?;
    let website_domains = reader.texts()?;
    let rdma_client_networks = reader.texts()?;
    let count = reader.u32()?;
    let mut identities = Vec::new();
    for _ in 0..count {
        identities.push(Identity {
            access_key: reader.text()?,
            secret_key: reader.text()?,
        });
    }
    let count = reader.u32()?;
    let mut errors = Vec::new();
    for _ in 0..count {
        errors.push(ErrorText {
            code: reader.text()?,
            status: reader.u16()?,
            varies: reader.u16()? != 0,
            message: reader.text()?,
        });
    }
    let error_template = reader.text()?;
    let mut header_rules = Vec::new();
    for _ in 0..reader.u32()? {
        header_rules.push(HeaderRule {
            name: reader.text()?,
            harmless: reader.texts()?,
            code: reader.text()?,
            reason: reader.text()?,
        });
    }
    reader.expect(END)?;
    Ok((
        version,
        Tables {
            region,
            owner,
            account,
            domains,
            website_domains,
            rdma_client_networks,
            identities,
            limits,
            access_log_bucket,
            access_log_prefix,
            errors,
            error_template,
            header_rules,
            tls: None,
        },
    ))
}

struct Reader<'buffer> {
    buffer: &'buffer [u8],
    offset: usize,
}

impl<'buffer> Reader<'buffer> {
    fn bytes(&mut self, length: usize) -> Result<&'buffer [u8], String> {
        let end = self.offset.checked_add(length);
        let Some(bytes) = end.and_then(|end| self.buffer.get(self.offset..end)) else {
            return Err(format!(
                "tables end at byte {}, expected {length} more after byte {}",
                self.buffer.len(),
                self.offset
            ));
        };
        self.offset += length;
        Ok(bytes)
    }
    fn array<const N: usize>(&mut self) -> Result<[u8; N], String> {
        let offset = self.offset;
        self.bytes(N)?
            .try_into()
            .map_err(|_| format!("tables are cut off at byte {offset}"))
    }
    fn u16(&mut self) -> Result<u16, String> {
        self.array().map(u16::from_le_bytes)
    }
    fn u32(&mut self) -> Result<u32, String> {
        self.array().map(u32::from_le_bytes)
    }
    fn u64(&mut self) -> Result<u64, String> {
        self.array().map(u64::from_le_bytes)
    }
    fn text(&mut self) -> Result<String, String> {
        let length = self.u32()? as usize;
        let offset = self.offset;
        let bytes = self.bytes(length)?;
        String::from_utf8(bytes.to_vec()).map_err(|_| format!("text at byte {offset} of the tables is not UTF-8"))
    }
    fn texts(&mut self) -> Result<Vec<String>, String> {
        (0..self.u32()?).map(|_| self.text()).collect()
    }
    fn expect(&mut self, mark: &[u8]) -> Result<(), String> {
        let offset = self.offset;
        let seen = self.bytes(mark.len())?;
        if seen == mark {
            Ok(())
        } else {
            Err(format!("byte {offset} of the tables holds {seen:02x?}, expected {mark:02x?}"))
        }
    }
}

#[cfg(test)]
mod tests {
    use super::{AccessLog, ErrorText, HeaderRule, decode_tables};

    const GOLDEN: &[u8] = include_bytes!("../../../test/fixtures/tables.bin");

    #[test]
    fn the_golden_buffer_decodes_to_what_the_fixture_says() {
        let (version, tables) = decode_tables(GOLDEN).expect("the golden buffer is valid");
        assert_eq!(version, 9_007_199_254_740_991);
        assert_eq!((tables.region.as_str(), tables.account.as_str()), ("eu-central-7", "123456789012"));
        assert_eq!(tables.domains, ["s3.example.org", "localhost"]);
        assert_eq!(tables.website_domains, ["web.example.org"]);
        let keys: Vec<_> = tables
            .identities
            .iter()
            .map(|identity| (identity.access_key.as_str(), identity.secret_key.as_str()))
            .collect();
        assert_eq!(keys, [("AKIAFIRST", "secret/one+two="), ("second", "größer")]);
        let limits = &tables.limits;
        assert_eq!(
            (
                limits.connections,
                limits.head_timeout_ms,
                limits.idle_timeout_ms,
                limits.body_timeout_ms
            ),
            (4096, 10_000, 75_000, 45_000)
        );
        assert_eq!((limits.control_body_bytes, limits.object_bytes), (2_097_152, 5_497_558_138_880));
        assert_eq!((limits.slow_request_ms, limits.access_log), (1500, AccessLog::Changes));
        assert_eq!(
            (tables.owner.as_str(), tables.account.as_str()),
            ("36d174475eeed0b6", "123456789012")
        );
        assert_eq!(limits.log_delivery_seconds, 90);
        assert_eq!(tables.rdma_client_networks, ["10.2.0.0/16"]);
        assert_eq!(
            (tables.access_log_bucket.as_str(), tables.access_log_prefix.as_str()),
            ("logs", "größe/")
        );
        let error = |code: &str, status, varies, message: &str| ErrorText {
            code: code.to_owned(),
            status,
            message: message.to_owned(),
            varies,
        };
        let errors = [
            error("NoSuchKey", 404, false, "No such key."),
            error("SlowDown", 503, true, "Later."),
        ];
        assert_eq!(tables.errors, errors);
        assert_eq!(tables.error_template, "<Error><Code>{code}</Code></Error>");
        let rule = HeaderRule {
            name: "x-amz-lock-*".to_owned(),
            harmless: vec![String::new(), "OFF".to_owned()],
            code: "NotImplemented".to_owned(),
            reason: "is not here.".to_owned(),
        };
        assert_eq!(tables.header_rules, [rule]);
    }

    #[test]
    fn a_buffer_cut_anywhere_is_refused() {
        for length in 0..GOLDEN.len() {
            assert!(
                decode_tables(&GOLDEN[..length]).is_err(),
                "{length} of {} bytes were accepted",
                GOLDEN.len()
            );
        }
    }

    #[test]
    fn a_foreign_format_is_named() {
        let mut buffer = GOLDEN.to_vec();
        buffer[4] = 1;
        assert_eq!(
            decode_tables(&buffer).unwrap_err(),
            format!("tables of format 1, expected {}", super::FORMAT)
        );
    }
}
