//! One step of an operation on a linked bucket, such as `remote-flush`.

use crate::call::Call;
use crate::connection::Wait;
use crate::error::Result;
use crate::object::Location;
use crate::request::Request;
use crate::session::Session;
use std::time::Duration;

/// A node sends nothing while it works on a step, so the timeout for a silent connection starts after this.
const STEP_ALLOWANCE: Duration = Duration::from_secs(30);

/// Returns the response's document.
pub(crate) fn step(session: &Session, call: &Call<'_>, prefix: Location<'_>, subresource: &str, token: Option<&str>) -> Result<String> {
    let mut request = Request::for_bucket("POST", prefix.bucket).query(subresource, "");
    if !prefix.key.is_empty() {
        request = request.query("prefix", prefix.key);
    }
    if let Some(token) = token {
        request = request.query("continuation-token", token);
    }
    let document = session.retry(call, &request, &mut |wait, target| {
        let timeout = wait.timeout.saturating_add(STEP_ALLOWANCE);
        session.send_once(Wait { timeout, ..wait }, target, &request, &mut |response| response.document())
    })?;
    Ok(String::from_utf8_lossy(&document).into_owned())
}
