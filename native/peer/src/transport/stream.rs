//! A connection as a stream of plaintext bytes, with or without TLS.

use crate::tls::{Channel, Secured, explain};
use bytes::{Buf, Bytes};
use openlake_io::{AlignedBuffer, Socket};
use openlake_tls::RegionCipher;
use std::cell::RefCell;
use std::io;
use std::rc::Rc;

/// A connected stream. Cheap to clone, and closed with the last clone. One receive and one send may be in flight at a time.
#[derive(Clone)]
pub struct Stream {
    socket: Socket,
    way: Rc<Way>,
}

enum Way {
    /// Bytes that were received while it was found out that there is no TLS.
    Plain(RefCell<Bytes>),
    Secured(Box<Secured>),
}

impl Stream {
    /// Without TLS; `early` was received already.
    pub fn plain(socket: Socket, early: Bytes) -> Stream {
        let way = Rc::new(Way::Plain(RefCell::new(early)));
        Stream { socket, way }
    }

    pub fn secured(socket: Socket, secured: Secured) -> Stream {
        let way = Rc::new(Way::Secured(Box::new(secured)));
        Stream { socket, way }
    }

    /// The TLS session that it runs in, if it does.
    pub fn channel(&self) -> Option<&Channel> {
        match &*self.way {
            Way::Plain(_) => None,
            Way::Secured(secured) => Some(&secured.channel),
        }
    }

    /// What protects the bulk in regions, if the connection has TLS.
    pub fn cipher(&self) -> Option<&RegionCipher> {
        self.channel().map(Channel::cipher)
    }

    /// Appends at least one byte to `buffer`; 0 means that the peer closed. Dropping the future may lose bytes.
    pub async fn receive(&self, mut buffer: AlignedBuffer) -> io::Result<(AlignedBuffer, usize)> {
        let early = match &*self.way {
            Way::Secured(secured) => return secured.session.receive(&self.socket, buffer).await.map_err(explain),
            Way::Plain(early) => early,
        };
        let count = buffer.append(&early.borrow());
        early.borrow_mut().advance(count);
        if count > 0 {
            return Ok((buffer, count));
        }
        self.socket.receive(buffer).await
    }

    /// Sends all bytes of `parts` in order. When the future is dropped, an unknown part of them has been sent.
    pub async fn send(&self, parts: Vec<Bytes>) -> io::Result<()> {
        match &*self.way {
            Way::Secured(secured) => secured.session.send(&self.socket, parts).await,
            Way::Plain(_) => self.socket.send(parts).await,
        }
    }

    /// As [`Socket::set_write_behind`].
    pub fn enable_write_behind(&self) {
        self.socket.set_write_behind(true);
    }

    /// As [`Socket::flush`].
    pub async fn flush(&self) -> io::Result<()> {
        self.socket.flush().await
    }

    /// Ends both directions at once.
    pub fn shutdown(&self) {
        self.socket.shutdown();
    }
}
