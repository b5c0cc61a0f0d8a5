//! The body of a POST upload: fields, then a file that becomes the object. Fields after the file are ignored, but a truncated form stores
//! nothing.

use crate::body::failure::{body_error, refusal};
use crate::errors::{Failure, code};
use crate::message::form::{Event, FormDecoder, Malformed};
use crate::transport::input::Input;
use bytes::Bytes;
use openlake_object::{BodyError, StoreError};
use std::ops::RangeInclusive;

/// S3's limit for everything before the file. It is also the receive size, because no body memory is reserved yet.
const FIELDS_BYTES: usize = 20 * 1024;
/// The file is received in smaller pieces than other bodies, as each is copied once.
const PIECE_BYTES: u64 = 128 * 1024;
/// The name of the field that is the file.
const FILE: &str = "file";
/// The placeholder for the file name in any field.
const FILENAME: &str = "${filename}";
/// The bytes after the last field in addition to the boundary: a line break before it, and two hyphens on each side. Nearly all clients
/// send one more line break.
const END_BYTES: u64 = 6;
const LINE_BREAK_BYTES: u64 = 2;

/// A form whose fields were read.
pub(crate) struct Form {
    /// Names in lower case. The values of fields of one name have commas between them.
    pub fields: Vec<(String, String)>,
    pub file: FormFile,
}

/// The file, which is still to come.
pub(crate) struct FormFile {
    decoder: FormDecoder,
    received: u64,
    /// Its last byte was returned.
    is_whole: bool,
    /// The most that it can have by the length of the form; `None`: that is not known.
    announced: Option<u64>,
    sizes: RangeInclusive<u64>,
}

/// Reads the fields of a form.
pub(crate) async fn read_form(input: &mut Input, boundary: &str) -> Result<Form, Failure> {
    input.piece_bytes = FIELDS_BYTES as u64;
    let mut decoder = FormDecoder::new(boundary);
    let mut fields: Vec<(String, String)> = Vec::new();
    let (mut received, mut value) = (0, Vec::new());
    loop {
        match decoder.next().map_err(malformed)? {
            Event::Part(part) if part.name.eq_ignore_ascii_case(FILE) => {
                check_fields(received - decoder.held().min(received))?;
                let filename = part.filename.as_deref().unwrap_or_default();
                let filename = filename.rsplit(['/', '\\']).next().unwrap_or_default();
                fields.iter_mut().for_each(|(_, value)| *value = value.replace(FILENAME, filename));
                input.piece_bytes = PIECE_BYTES;
                let left = input.left().map(|left| left + decoder.held() as u64);
                let file = FormFile {
                    decoder,
                    received: 0,
                    is_whole: false,
                    announced: left.map(|left| left.saturating_sub(boundary.len() as u64 + END_BYTES)),
                    sizes: 0..=u64::MAX,
                };
                return Ok(Form { fields, file });
            }
            Event::Part(part) => fields.push((part.name.to_ascii_lowercase(), String::new())),
            Event::Data(bytes) => value.extend_from_slice(&bytes),
            Event::PartEnd => {
                let text = String::from_utf8(std::mem::take(&mut value)).map_err(|_| malformed(Malformed("A field is not UTF-8.")))?;
                let (name, _) = fields.pop().unwrap_or_default();
                match fields.iter_mut().find(|(known, _)| *known == name) {
                    Some((_, known)) => *known = [known, ",", &text].concat(),
                    None => fields.push((name, text)),
                }
            }
            Event::End => {
                let message = "POST requires exactly one file upload per request.";
                return Err(Failure::argument(FILE, "0", message));
            }
            Event::Starved => {
                check_fields(received)?;
                let piece = input.next().await.map_err(|end| Failure::from(StoreError::Body(body_error(end))))?;
                let piece = piece.ok_or_else(|| malformed(CUT_OFF))?;
                received += piece.len();
                decoder.push(piece);
            }
        }
    }
}

const CUT_OFF: Malformed = Malformed("The form ends without its last boundary.");

fn malformed(Malformed(reason): Malformed) -> Failure {
    Failure::plain(code::MalformedPOSTRequest).with_element("Detail", reason.to_owned())
}

fn check_fields(bytes: usize) -> Result<(), Failure> {
    if bytes <= FIELDS_BYTES {
        return Ok(());
    }
    Err(Failure::plain(code::MaxPostPreDataLengthExceeded).with_element("MaxPostPreDataLengthBytes", FIELDS_BYTES.to_string()))
}

impl FormFile {
    /// Only a file of such a size is taken.
    pub(crate) fn limit(&mut self, sizes: RangeInclusive<u64>) {
        self.sizes = sizes;
    }
    /// Its length; as long as it is not whole, the most that it can have.
    pub(crate) fn length(&self) -> u64 {
        match self.is_whole {
            true => self.received,
            false => self.announced.unwrap_or(u64::MAX).min(*self.sizes.end()),
        }
    }
    /// Whether its last byte was returned.
    pub(crate) fn is_whole(&self) -> bool {
        self.is_whole
    }

    /// The next bytes; `None` at the end of the whole form.
    pub(crate) async fn next(&mut self, input: &mut Input) -> Result<Option<Bytes>, BodyError> {
        let malformed = |Malformed(reason)| refusal(code::MalformedPOSTRequest, reason.to_owned());
        loop {
            match self.decoder.next().map_err(malformed)? {
                Event::Data(bytes) if !self.is_whole => {
                    self.received += bytes.len() as u64;
                    // The end follows the last byte at once.
                    self.is_whole = self.decoder.next().map_err(malformed)? == Event::PartEnd;
                    self.check_size()?;
                    return Ok(Some(bytes));
                }
                Event::PartEnd if !self.is_whole => {
                    self.is_whole = true;
                    self.check_size()?;
                }
                Event::Part(_) | Event::Data(_) | Event::PartEnd => {}
                Event::End => {
                    while input.next().await.map_err(body_error)?.is_some() {}
                    return Ok(None);
                }
                Event::Starved if self.is_whole && self.decoder.held() > FIELDS_BYTES => {
                    return Err(malformed(Malformed("The header of a field is too long.")));
                }
                Event::Starved => match input.next().await.map_err(body_error)? {
                    Some(piece) => self.decoder.push(piece),
                    None => return Err(malformed(CUT_OFF)),
                },
            }
        }
    }

    fn check_size(&self) -> Result<(), BodyError> {
        let (least, most) = (*self.sizes.start(), *self.sizes.end());
        let refuse = |code, size: u64, name, limit: u64| {
            Err(BodyError {
                elements: vec![("ProposedSize", size.to_string()), (name, limit.to_string())],
                ..BodyError::new(code, "")
            })
        };
        if self.received > most {
            let size = self.announced.unwrap_or(0).saturating_sub(LINE_BREAK_BYTES).max(self.received);
            return refuse(code::EntityTooLarge, size, "MaxSizeAllowed", most);
        }
        if self.is_whole && self.received < least {
            return refuse(code::EntityTooSmall, self.received, "MinSizeAllowed", least);
        }
        Ok(())
    }
}
