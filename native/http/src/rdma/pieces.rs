//! Iterates over the content of a reply for an RDMA transfer.

use crate::errors::{Failure, code};
use crate::message::reply::{Content, Reply};
use crate::objects::ObjectReader;
use bytes::Bytes;
use openlake_object::{ClientRegion, Piece};
use std::rc::Rc;

/// The remaining content of a reply.
pub(crate) struct Pieces<R> {
    first: Bytes,
    reader: Option<R>,
    pub length: u64,
    taken: u64,
}

impl<R: ObjectReader> Pieces<R> {
    /// Takes the content out of a reply, whose body is empty then.
    pub(crate) fn of(reply: &mut Reply<R>) -> Pieces<R> {
        let (first, reader, length) = match std::mem::replace(&mut reply.content, Content::Bytes(Bytes::new())) {
            Content::Stream { first, reader, length } => (first, Some(reader), length),
            Content::Bytes(bytes) => (bytes.clone(), None, bytes.len() as u64),
            Content::None | Content::HeadOnly(_) => (Bytes::new(), None, 0),
        };
        Pieces {
            first,
            reader,
            length,
            taken: 0,
        }
    }

    /// The next piece, which is not empty, and where it begins; `None` at the end. It is delivered directly to the client's region if possible.
    pub(crate) async fn next_into(&mut self, region: &Rc<ClientRegion>) -> Result<Option<(u64, Piece)>, Failure> {
        let start = self.taken;
        let mut piece = Piece::Bytes(std::mem::take(&mut self.first));
        while piece.length() == 0 && self.taken < self.length {
            piece = match &mut self.reader {
                Some(reader) => reader
                    .next_into(region, start)
                    .await
                    .transpose()?
                    .ok_or_else(|| self.ended_early())?,
                None => return Err(self.ended_early()),
            };
        }
        self.taken += piece.length();
        Ok((piece.length() > 0).then_some((start, piece)))
    }

    fn ended_early(&self) -> Failure {
        let message = format!("The object ended after {} of {} bytes.", self.taken, self.length);
        Failure::new(code::InternalError, message)
    }
}
