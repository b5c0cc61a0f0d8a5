//! Serves static websites. Requests are anonymous and get what the bucket policy allows to everyone. `request/website.rs` selects the page.

use crate::access::admit::admit_to_bucket;
use crate::access::authorize::authorize;
use crate::errors::{Failure, code};
use crate::message::fields::Fields;
use crate::message::head::Head;
use crate::message::reply::{Content, Reply};
use crate::message::uri::{Address, check_key, split_target};
use crate::metrics::kind::RequestKind;
use crate::objects::Objects;
use crate::operations::error_page::error_page;
use crate::operations::get::{get_object_by, head_object};
use crate::request::Request;
use crate::request::attributes::REDIRECT;
use crate::request::website::{Redirect, Visit, Website};
use crate::state::ServerState;
use crate::state::settings::Settings;
use crate::transport::input::Input;
use bytes::Bytes;
use openlake_object::{Purpose, StoreError};

/// The configuration of a bucket that is a website.
const SETTING: &str = "website";

/// A visitor's request, and from where it comes.
pub(crate) struct Visitor<'v> {
    pub head: &'v Head<'v>,
    pub id: &'v str,
    pub input: &'v Input,
    pub bucket: String,
}

/// Responds with the page at this address, or with a redirect.
pub(crate) async fn visit<O: Objects>(
    state: &ServerState<O>,
    settings: &Settings,
    visitor: &Visitor<'_>,
) -> (RequestKind, Result<Reply<O::Reader>, Failure>) {
    let kind = match visitor.head.method {
        "GET" => RequestKind::GetObject,
        "HEAD" => RequestKind::HeadObject,
        method => return (RequestKind::Refused, Err(Failure::method(method, "OBJECT", "GET, HEAD, OPTIONS"))),
    };
    (kind, find(state, settings, visitor).await)
}

async fn find<O: Objects>(state: &ServerState<O>, settings: &Settings, visitor: &Visitor<'_>) -> Result<Reply<O::Reader>, Failure> {
    let (path, query) = split_target(visitor.head.target)?;
    let key = Address::parse(&settings.path(visitor.head)?)?.key.unwrap_or_default();
    let about_bucket = |failure: Failure| failure.with_element("BucketName", visitor.bucket.clone());
    let text = match state.objects.bucket_setting(&visitor.bucket, SETTING, true).await {
        Err(StoreError::NoSuchBucket) => return Err(about_bucket(Failure::plain(code::NoSuchBucket))),
        text => text?.ok_or_else(|| about_bucket(Failure::plain(code::NoSuchWebsiteConfiguration)))?,
    };
    let website = Website::read(&text);
    let visit = Visit {
        protocol: protocol(visitor),
        host: host(visitor.head),
        path,
        query,
        key: &String::from_utf8_lossy(&key),
    };
    if let Some(redirect) = website.redirect_first(&visit) {
        return Ok(send_to(&redirect));
    }
    let page = website.page(&visit);
    let found = visitor.read(state, &page, Fields::new(&visitor.head.headers)).await;
    let status = found
        .as_ref()
        .map_or_else(|failure| settings.error_content(failure).status, |reply| reply.status);
    if let (403 | 404, Some((page, redirect))) = (status, website.folder(&visit))
        && visitor.is_there(state, &page).await
    {
        return Ok(send_to(&redirect));
    }
    if let Some(redirect) = website.redirect_instead(&visit, status) {
        return Ok(send_to(&redirect));
    }
    match (found, &website.error) {
        (Err(failure), Some(page)) if (400..500).contains(&status) => Ok(visitor.explain(state, settings, failure, status, page).await),
        (found, _) => found,
    }
}

impl Visitor<'_> {
    /// Responds with an object, or with the redirect that is stored with it.
    async fn read<O: Objects>(&self, state: &ServerState<O>, key: &str, fields: Fields<'_>) -> Result<Reply<O::Reader>, Failure> {
        check_key(key.as_bytes())?;
        let request = Request::of_visitor(self.id, self.head.method, &self.bucket, key, fields);
        authorize(state, &request, self.input.client())
            .await
            .map_err(|failure| match failure.code {
                // Do not reveal the bucket's configuration to visitors.
                code::AccessDenied => Failure::plain(code::AccessDenied),
                _ => failure,
            })?;
        admit_to_bucket(state, &request, self.input).await?;
        let reply = match self.head.method {
            "HEAD" => head_object(state, &request, None).await,
            _ => get_object_by(state, &request, None, (Purpose::Reply, self.input.client())).await,
        };
        let reply = reply.map_err(|failure| match failure.code {
            code::NoSuchKey => failure.with_element("Key", key.to_owned()),
            _ => failure,
        })?;
        Ok(match reply.value(REDIRECT) {
            Some(location) => send_to(&Redirect {
                status: 301,
                location: location.to_owned(),
            }),
            None => reply,
        })
    }

    /// Whether the visitor could have an object.
    async fn is_there<O: Objects>(&self, state: &ServerState<O>, key: &str) -> bool {
        let fields = self.unconditional();
        let request = Request::of_visitor(self.id, "HEAD", &self.bucket, key, Fields::new(&fields));
        check_key(key.as_bytes()).is_ok()
            && authorize(state, &request, self.input.client()).await.is_ok()
            && head_object(state, &request, None).await.is_ok()
    }

    /// Responds with the website's error document instead of the default page.
    async fn explain<O: Objects>(
        &self,
        state: &ServerState<O>,
        settings: &Settings,
        failure: Failure,
        status: u16,
        page: &str,
    ) -> Reply<O::Reader> {
        let fields = self.unconditional();
        match self.read(state, page, Fields::new(&fields)).await {
            Ok(mut reply) => {
                if reply.status == 200 {
                    reply.status = status;
                }
                reply.header("x-amz-error-code", failure.code);
                reply.header("x-amz-error-message", settings.error_content(&failure).message);
                failure.headers.iter().for_each(|(name, value)| reply.header(name, value));
                reply
            }
            Err(cause) => error_page(settings, &failure, Some(&cause), self.id, self.head.method == "HEAD"),
        }
    }

    /// The headers without those that are about the page that was asked for.
    fn unconditional(&self) -> Vec<(&str, &str)> {
        let headers = self.head.headers.iter().copied();
        headers.filter(|(name, _)| *name != "range" && !name.starts_with("if-")).collect()
    }
}

fn send_to<R>(redirect: &Redirect) -> Reply<R> {
    let mut reply = Reply::new(redirect.status);
    reply.header("location", &redirect.location);
    match redirect.status {
        304 => reply,
        _ => reply.with(Content::Bytes(Bytes::new())),
    }
}

/// The host as a URL may have it.
pub(crate) fn host<'r>(head: &Head<'r>) -> &'r str {
    let host = head.header("host").unwrap_or_default();
    match host.rsplit_once(':') {
        Some((name, port)) if !port.bytes().all(|byte| byte.is_ascii_digit()) => name,
        _ => host,
    }
}

/// The visitor's protocol, which a TLS-terminating proxy reports in a header.
fn protocol(visitor: &Visitor<'_>) -> &'static str {
    let forwarded = visitor.head.header("x-forwarded-proto").unwrap_or_default();
    match forwarded.split(',').next() {
        _ if visitor.input.client().is_secured => "https",
        Some(first) if first.trim().eq_ignore_ascii_case("https") => "https",
        _ => "http",
    }
}
