//! One request on one connection, up to the head of its final response.

use crate::connection::{Connection, Wait};
use crate::error::{Error, Kind, Result};
use crate::request::Request;
use crate::response::{read_continue, read_final_head};
use openlake_codec::Head;

/// Returns the connection, the head of the final response, and whether the whole request was sent.
pub(crate) fn exchange(wait: Wait<'_>, mut connection: Connection, request: &Request<'_>, head: &str) -> Result<(Connection, Head, bool)> {
    match converse(wait, &mut connection, request, head) {
        Ok((head, is_sent)) => Ok((connection, head, is_sent)),
        Err(error) => {
            connection.abort();
            Err(error)
        }
    }
}

fn converse(wait: Wait<'_>, connection: &mut Connection, request: &Request<'_>, head: &str) -> Result<(Head, bool)> {
    let sent = match request.on_continue {
        None => connection.send(wait, head.as_bytes(), &request.body),
        Some(on_continue) => {
            connection.send(wait, head.as_bytes(), &[])?;
            let interim = read_continue(connection, wait).map_err(|error| match error.kind {
                Kind::TimedOut if !error.is_avoidable() => Error::no_continue(&error),
                _ => error,
            })?;
            if interim.status != 100 {
                return check_early(interim, false);
            }
            if on_continue(&interim)? {
                let chunk = [&request.body[..], &[b"\r\n0\r\n\r\n"]].concat();
                connection.send(wait, format!("{:x}\r\n", request.body_length()).as_bytes(), &chunk)
            } else {
                connection.send(wait, b"0\r\n\r\n", &[])
            }
        }
    };
    match sent {
        Err(error) if error.kind != Kind::Disconnected => Err(error),
        // A server that rejects an upload responds without reading the body.
        _ => check_early(read_final_head(connection, wait, request.method)?, sent.is_ok()),
    }
}

fn check_early(head: Head, is_sent: bool) -> Result<(Head, bool)> {
    if head.status < 300 && !is_sent {
        let message = format!("HTTP status {} before the end of the request", head.status);
        return Err(Error::malformed(message));
    }
    Ok((head, is_sent))
}
