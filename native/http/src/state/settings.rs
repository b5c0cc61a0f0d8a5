//! The tables of the control plane, prepared for requests.

use crate::auth::keys::Keys;
use crate::auth::session_token::KnownTokens;
use crate::errors::Failure;
use crate::message::head::Head;
use crate::message::reply::{Content, Reply, escaped, fill_template};
use crate::message::uri::{bucket_of_path, decode, path_style, split_target, website_of_host};
use crate::{ErrorText, Tables};
use openlake_policy::Network;
use std::borrow::Cow;
use std::collections::HashMap;
use std::net::IpAddr;
use std::sync::Arc;

/// One version of the tables, with lookup indexes.
pub(crate) struct Settings {
    pub tables: Arc<Tables>,
    pub keys: Keys,
    /// Forgotten with these keys, by which they are signed.
    pub tokens: KnownTokens,
    /// The index of each code in `tables.errors`.
    errors: HashMap<String, usize>,
}

impl Settings {
    pub(crate) fn new(tables: Arc<Tables>) -> Settings {
        let errors = tables
            .errors
            .iter()
            .enumerate()
            .map(|(place, error)| (error.code.clone(), place))
            .collect();
        Settings {
            keys: Keys::new(&tables),
            tokens: KnownTokens::default(),
            errors,
            tables,
        }
    }
    fn error(&self, code: &str) -> Option<&ErrorText> {
        self.errors.get(code).and_then(|place| self.tables.errors.get(*place))
    }
    /// The status, message and elements of the error response for a failure.
    pub(crate) fn error_content<'t>(&'t self, failure: &'t Failure) -> ErrorContent<'t> {
        let text = self.error(failure.code);
        let sentence = text.map_or("", |text| &text.message);
        let (message, detail) = match failure.message.as_str() {
            "" => (sentence, None),
            own if text.is_none_or(|text| text.varies) => (own, None),
            error => (sentence, Some(("Detail", error))),
        };
        let elements = failure.elements.iter().map(|(name, value)| (*name, value.as_str()));
        ErrorContent {
            status: text.map_or(500, |text| text.status),
            message,
            elements: elements.chain(detail).collect(),
        }
    }
    /// Whether this node may connect to an RDMA client at an address. `None`: the address is unknown.
    pub(crate) fn allows_rdma_to(&self, address: Option<IpAddr>) -> bool {
        let allowed = &self.tables.rdma_client_networks;
        let mut networks = allowed.iter().filter_map(|text| Network::parse(text));
        allowed.is_empty() || address.is_some_and(|address| networks.any(|network| network.has(address)))
    }
    /// The bucket whose website a request visits.
    pub(crate) fn website(&self, head: &Head<'_>) -> Option<String> {
        website_of_host(head.header("host")?, &self.tables.domains, &self.tables.website_domains)
    }
    /// The path-style path of a request, even if it is virtual-hosted-style.
    pub(crate) fn path<'r>(&self, head: &'r Head<'_>) -> Result<Cow<'r, str>, Failure> {
        let (path, _) = split_target(head.target)?;
        Ok(match self.website(head) {
            Some(bucket) => Cow::Owned(["/", &bucket, path].concat()),
            None => path_style(head.header("host"), path, &self.tables.domains),
        })
    }
    /// The bucket that a request addresses, or empty if there is none.
    pub(crate) fn bucket<'r>(&self, head: &'r Head<'_>) -> Cow<'r, str> {
        let name = match self.path(head) {
            Ok(Cow::Borrowed(path)) => Cow::Borrowed(bucket_of_path(path)),
            Ok(Cow::Owned(path)) => Cow::Owned(bucket_of_path(&path).to_owned()),
            Err(_) => Cow::Borrowed(""),
        };
        // No bucket's name needs it, but a client may write any name so.
        if name.contains('%') {
            decode(&name).map_or(name, Cow::Owned)
        } else {
            name
        }
    }
}

/// The content of an error response.
pub(crate) struct ErrorContent<'t> {
    pub status: u16,
    pub message: &'t str,
    /// Additional elements, by name.
    pub elements: Vec<(&'static str, &'t str)>,
}

impl ErrorContent<'_> {
    /// The reply without a body.
    pub(crate) fn reply<R>(&self, failure: &Failure) -> Reply<R> {
        let mut reply = Reply::new(self.status);
        for (name, value) in &failure.headers {
            reply.header(name, value);
        }
        if self.status == 503 {
            reply.header("retry-after", "1");
        }
        reply
    }
}

/// The reply to a failed request. `to_head`: the request was a HEAD, whose reply has no body.
pub(crate) fn failure_reply<R>(settings: &Settings, failure: &Failure, resource: &str, request_id: &str, to_head: bool) -> Reply<R> {
    let error = settings.error_content(failure);
    let mut reply = error.reply(failure);
    if to_head {
        // The document that a GET gets has a length, which is not known here (RFC 9110 section 8.6).
        return reply.with(Content::None);
    }
    let mut elements = String::new();
    for (name, value) in error.elements {
        elements.push_str(&format!("<{name}>{}</{name}>", escaped(value)));
    }
    let values = [
        ("code", failure.code.to_owned()),
        ("message", escaped(error.message)),
        ("elements", elements),
        ("resource", escaped(resource)),
        ("request_id", request_id.to_owned()),
    ];
    reply.header("content-type", "application/xml");
    reply.with(Content::Bytes(fill_template(&settings.tables.error_template, &values).into()))
}
