//! The headers that report when a lifecycle rule expires an object or aborts a multipart upload.

use crate::message::encoding::push_percent_encoded;
use crate::message::reply::Reply;
use crate::objects::Objects;
use crate::request::{Request, version_id};
use crate::state::ServerState;
use openlake_io::http_date::http_date;
use openlake_object::{LifecycleRules, ObjectInfo};
use std::rc::Rc;

/// The rules of the request's bucket, if it has any and they are available.
pub(crate) async fn rules_of<O: Objects>(state: &ServerState<O>, request: &Request<'_>) -> Option<Rc<LifecycleRules>> {
    let bucket = request.address.bucket.as_ref()?;
    let view = state.objects.bucket(bucket).await.ok()?;
    if let Some(rules) = state.lifecycle_rules.cached(view) {
        return rules;
    }
    let parse = |text: Option<Rc<str>>| text.map(|text| Rc::new(LifecycleRules::parse(&text)));
    Box::pin(state.lifecycle_rules.read(&state.runtime, &state.objects, (bucket, view), parse)).await?
}

/// Adds `x-amz-expiration` if a rule expires the object that the request read or wrote. A noncurrent version has none.
pub(crate) async fn with_expiration<O: Objects>(
    state: &ServerState<O>,
    request: &Request<'_>,
    info: &ObjectInfo,
    mut reply: Reply<O::Reader>,
) -> Reply<O::Reader> {
    let (Some(rules), Some(key)) = (rules_of(state, request).await, &request.address.key) else {
        return reply;
    };
    let Some(due) = rules.expiration_of(key, info) else { return reply };
    let names_version = request.query.get(version_id::PARAMETER).is_some();
    if !names_version
        || Box::pin(current(state, request))
            .await
            .is_some_and(|current| current.version_id == info.version_id)
    {
        let (date, id) = (http_date(due.at_ms / 1000), encoded(due.rule_id));
        reply.header("x-amz-expiration", &format!("expiry-date=\"{date}\", rule-id=\"{id}\""));
    }
    reply
}

/// The current version of the request's object.
pub(crate) async fn current<O: Objects>(state: &ServerState<O>, request: &Request<'_>) -> Option<ObjectInfo> {
    let (bucket, key) = request.object(&state.objects).await.ok()?;
    state.objects.peek(bucket, &key, None).await.ok()
}

/// Adds `x-amz-abort-date` and `x-amz-abort-rule-id` if a rule aborts the request's upload.
pub(crate) fn add_abort<R>(reply: &mut Reply<R>, rules: &LifecycleRules, key: &[u8], begun_ms: u64) {
    let Some(due) = rules.abort_of(key, begun_ms) else { return };
    reply.header("x-amz-abort-date", &http_date(due.at_ms / 1000));
    // S3 does not encode this id, but clients read only printable ASCII in a header reliably.
    if due.rule_id.bytes().all(|byte| (b' '..=b'~').contains(&byte)) {
        reply.header("x-amz-abort-rule-id", due.rule_id);
    } else {
        reply.header("x-amz-abort-rule-id", &encoded(due.rule_id));
    }
}

fn encoded(text: &str) -> String {
    let mut bytes = Vec::with_capacity(text.len());
    push_percent_encoded(&mut bytes, text.as_bytes(), false);
    String::from_utf8_lossy(&bytes).into_owned()
}
