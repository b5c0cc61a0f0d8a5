//! The HTML error page of a static website, as S3 renders it. S3 clients get XML (`state/settings.rs`).

use crate::errors::Failure;
use crate::message::reply::{Content, Reply, escaped, reason};
use crate::state::settings::{ErrorContent, Settings};

/// The reply to a failed request. `of_document`: why the website's own page for errors is not shown, if it has one.
pub(crate) fn error_page<R>(
    settings: &Settings,
    failure: &Failure,
    of_document: Option<&Failure>,
    request_id: &str,
    to_head: bool,
) -> Reply<R> {
    let error = settings.error_content(failure);
    let mut reply = error.reply(failure);
    reply.header("x-amz-error-code", failure.code);
    reply.header("x-amz-error-message", error.message);
    reply.header("x-amz-id-2", request_id);
    if to_head {
        return reply.with(Content::None);
    }
    let title = format!("{} {}", error.status, reason(error.status));
    let ids = [("RequestId", request_id), ("HostId", request_id)];
    let mut lists = list(failure.code, &error, &ids);
    if let Some(cause) = of_document {
        lists += "<h3>An Error Occurred While Attempting to Retrieve a Custom Error Document</h3>\n";
        lists += &list(cause.code, &settings.error_content(cause), &[]);
    }
    let page = format!("<html>\n<head><title>{title}</title></head>\n<body>\n<h1>{title}</h1>\n{lists}<hr/>\n</body>\n</html>\n");
    reply.header("content-type", "text/html; charset=utf-8");
    reply.with(Content::Bytes(page.into()))
}

fn list(code: &str, error: &ErrorContent<'_>, more: &[(&'static str, &str)]) -> String {
    let first = [("Code", code), ("Message", error.message)];
    let items = first.iter().chain(&error.elements).chain(more);
    let items: String = items
        .map(|(name, value)| format!("<li>{name}: {}</li>\n", escaped(value)))
        .collect();
    format!("<ul>\n{items}</ul>\n")
}
