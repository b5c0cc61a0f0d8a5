//! Envelope encryption: an object's data key, wrapped by a key that is stored elsewhere. It is a text of space-separated words in the
//! object's metadata:
//!
//! ```text
//! 2 master ID WRAPPED            by the master key ID of the cluster
//! 2 customer WRAPPED             by the key that comes with each request
//! 2 service NAME SEALED WRAPPED  by a key that only the key NAME of a key management service can open
//! ```
//!
//! `WRAPPED` is base64: salt 20, nonce 12, data key 32, tag 16. The key that wraps is derived from the named key and the random salt
//! (HKDF-Expand with SHA-256, RFC 5869), so it wraps this one data key. The tag also covers the object's location, so write access to
//! drives is not enough to swap the contents of objects.
//!
//! Form `1` has no salt, and the named key wraps. AES-GCM allows 2^32 such uses of a key with random nonces (NIST SP 800-38D, 8.3).

use crate::data_key::{DataKey, NotOpened, cipher, encrypt};
use openlake_checksum::base64;
use ring::aead::{AES_256_GCM, Aad, LessSafeKey, NONCE_LEN, Nonce};
use ring::hkdf::{HKDF_SHA256, Prk};

pub const SALT_BYTES: usize = 20;
/// Sets derived wrapping keys apart from any other use of the named key.
const PURPOSE: &[u8] = b"openlake wrapping key";
const DIRECT: &str = "1";
const DERIVED: &str = "2";
const MASTER: &str = "master";
const CUSTOMER: &str = "customer";
const SERVICE: &str = "service";

/// What wraps a data key.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Wrapping {
    /// A master key of the cluster, by its id.
    Master(String),
    /// A key that only the customer has.
    Customer,
    /// A key of a key management service: the name of what opens it, and its form that can be stored. Both without blanks.
    Service { name: String, ciphertext: String },
}

/// A wrapped data key.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Envelope {
    pub wrapping: Wrapping,
    /// `None`: form 1.
    salt: Option<[u8; SALT_BYTES]>,
    wrapped: Vec<u8>,
}

fn wrapping_key(key: &[u8; 32], salt: Option<&[u8; SALT_BYTES]>) -> LessSafeKey {
    let Some(salt) = salt else { return cipher(key) };
    let (key, info) = (Prk::new_less_safe(HKDF_SHA256, key), [PURPOSE, salt.as_slice()]);
    let derived = key.expand(&info, &AES_256_GCM).expect("one block is within the limit of HKDF");
    LessSafeKey::new(derived.into())
}

impl Envelope {
    /// `salt` and `nonce`: random; no salt gives form 1. `place`: names the object, and has to be the same for [`Envelope::open`].
    pub fn encrypt(
        wrapping: Wrapping,
        (key, salt, nonce): (&[u8; 32], Option<[u8; SALT_BYTES]>, [u8; NONCE_LEN]),
        place: &[u8],
        data_key: &DataKey,
    ) -> Envelope {
        let mut ciphertext = data_key.bytes().to_vec();
        encrypt(&wrapping_key(key, salt.as_ref()), nonce, place, &mut ciphertext);
        Envelope {
            wrapping,
            salt,
            wrapped: [nonce.as_slice(), &ciphertext].concat(),
        }
    }
    /// The data key, by the key that wrapped it.
    pub fn open(&self, key: &[u8; 32], place: &[u8]) -> Result<DataKey, NotOpened> {
        let (nonce, ciphertext) = self.wrapped.split_first_chunk::<NONCE_LEN>().ok_or(NotOpened)?;
        let mut ciphertext = ciphertext.to_vec();
        let nonce = Nonce::assume_unique_for_key(*nonce);
        let opened = wrapping_key(key, self.salt.as_ref()).open_in_place(nonce, Aad::from(place), &mut ciphertext);
        let bytes: [u8; 32] = opened.map_err(|_| NotOpened)?.as_ref().try_into().map_err(|_| NotOpened)?;
        Ok(DataKey::new(bytes))
    }
    pub fn to_text(&self) -> String {
        let (form, wrapped) = match &self.salt {
            Some(salt) => (DERIVED, base64::encode(&[salt.as_slice(), &self.wrapped].concat())),
            None => (DIRECT, base64::encode(&self.wrapped)),
        };
        match &self.wrapping {
            Wrapping::Master(id) => format!("{form} {MASTER} {id} {wrapped}"),
            Wrapping::Customer => format!("{form} {CUSTOMER} {wrapped}"),
            Wrapping::Service { name, ciphertext } => format!("{form} {SERVICE} {name} {ciphertext} {wrapped}"),
        }
    }
    /// Whether a text is an envelope that only the customer's key opens. Most are not, which their second word shows.
    pub fn needs_customer(text: &str) -> bool {
        text.split(' ').nth(1) == Some(CUSTOMER) && Envelope::parse(text).is_some()
    }
    /// The inverse of [`Envelope::to_text`]; `None` for anything else.
    pub fn parse(text: &str) -> Option<Envelope> {
        let words: Vec<&str> = text.split(' ').collect();
        let (wrapping, wrapped) = match words[..] {
            [_, MASTER, id, wrapped] => (Wrapping::Master(id.to_owned()), wrapped),
            [_, CUSTOMER, wrapped] => (Wrapping::Customer, wrapped),
            [_, SERVICE, name, ciphertext, wrapped] => {
                let (name, ciphertext) = (name.to_owned(), ciphertext.to_owned());
                (Wrapping::Service { name, ciphertext }, wrapped)
            }
            _ => return None,
        };
        let mut wrapped = base64::decode(wrapped)?;
        let salt = match *words.first()? {
            DIRECT => None,
            DERIVED => {
                let salt = *wrapped.first_chunk::<SALT_BYTES>()?;
                wrapped.drain(..SALT_BYTES);
                Some(salt)
            }
            _ => return None,
        };
        Some(Envelope { wrapping, salt, wrapped })
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// The texts were computed with OpenSSL.
    #[test]
    fn both_forms_are_stored_as_documented() {
        let direct = "1 customer AgICAgICAgICAgICDt/AQENeyPTaxbXBVa7Lu6u82ObiuIR41I7p8nHyfXYhMEDh5HzEDCBXamLrSBJj";
        let derived =
            "2 customer BAQEBAQEBAQEBAQEBAQEBAQEBAQCAgICAgICAgICAgLPeFAJX2DwUa8kWPA84B4WaRhPVHkpZmnvf9/XqFuoAwGilcYPKfAbrgXDWvl9IgY=";
        for (salt, text) in [(None, direct), (Some([4; SALT_BYTES]), derived)] {
            let envelope = Envelope::encrypt(Wrapping::Customer, (&[1; 32], salt, [2; 12]), b"models/a", &DataKey::new([9; 32]));
            assert_eq!(envelope.to_text(), text);
            assert_eq!(Envelope::parse(text), Some(envelope));
        }
    }

    #[test]
    fn a_data_key_comes_back_by_the_right_key_for_the_right_object() {
        let data_key = DataKey::new([9; 32]);
        let service = Wrapping::Service {
            name: "models".to_owned(),
            ciphertext: "vault:v1:AAAA".to_owned(),
        };
        let wrappings = [Wrapping::Master("2026-12".to_owned()), Wrapping::Customer, service];
        for (wrapping, salt) in wrappings
            .into_iter()
            .flat_map(|one| [(one.clone(), None), (one, Some([4; SALT_BYTES]))])
        {
            let text = Envelope::encrypt(wrapping.clone(), (&[1; 32], salt, [2; 12]), b"models/a", &data_key).to_text();
            let envelope = Envelope::parse(&text).unwrap();
            assert_eq!(envelope.wrapping, wrapping);
            assert_eq!(Envelope::needs_customer(&text), wrapping == Wrapping::Customer);
            assert_eq!(envelope.open(&[1; 32], b"models/a").unwrap().bytes(), data_key.bytes());
            assert!(envelope.open(&[3; 32], b"models/a").is_err(), "another key");
            assert!(envelope.open(&[1; 32], b"models/b").is_err(), "another object");
            assert!(!text.contains(&base64::encode(data_key.bytes())));
        }
        for text in [
            "",
            "1",
            "2 customer AAAA",
            "3 customer AAAA",
            "1 master AAAA",
            "1 customer ?",
            "1 customer  AAAA",
        ] {
            assert_eq!(Envelope::parse(text), None, "{text}");
            assert!(!Envelope::needs_customer(text), "{text}");
        }
        assert!(Envelope::parse("1 customer AAAA").unwrap().open(&[1; 32], b"").is_err());
    }
}
