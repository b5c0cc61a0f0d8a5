//! Charges a request to its user and its bucket, and refuses it beyond their rate limits.
//!
//! A user is charged only after its signature is verified, and a bucket only after authorization. Otherwise anybody could use up their
//! limits, or make their names appear.

use crate::access::evaluate::Evaluator;
use crate::access::needs::{Need, is_batch_delete};
use crate::errors::Failure;
use crate::load::meter::Direction;
use crate::load::subject::Subject;
use crate::objects::Objects;
use crate::request::Request;
use crate::request::caller::Caller;
use crate::request::key_list::Entry;
use crate::request::route::Operation;
use crate::state::ServerState;
use crate::transport::input::Input;
use std::borrow::Borrow;
use std::rc::Rc;

/// Lets the request wait in its user's turn from now on.
pub(crate) fn note_user(caller: &Caller, input: &Input) {
    input.account.user.set(caller.user());
}

/// The same for an S3 request, which also counts for its user.
pub(crate) fn admit_user<O>(state: &ServerState<O>, caller: &Caller, input: &Input) -> Result<(), Failure> {
    note_user(caller, input);
    input.meter.admit_user(user_of(state, caller), caller.is_owner())
}

/// Call it after [`admit_user`], once the request is authorized. A bucket that does not exist counts nothing.
pub(crate) async fn admit_to_bucket<O: Objects>(state: &ServerState<O>, request: &Request<'_>, input: &Input) -> Result<(), Failure> {
    let is_authorized = match request.operation {
        // Their keys are not known yet: see `admit_batch`.
        Operation::GetObjects | Operation::HeadObjects => false,
        // Only the control plane reads its keys, so it is charged if the caller may delete any key.
        Operation::Control if is_batch_delete(request) => may(request, |bucket| [Need::read("s3:DeleteObject", bucket, "".into(), None)]),
        _ => true,
    };
    if is_authorized {
        charge_bucket(state, request, input).await
    } else {
        Ok(())
    }
}

/// The same for a batch read, which is charged if the caller may read or list one of its keys.
pub(crate) async fn admit_batch<O: Objects>(
    state: &ServerState<O>,
    request: &Request<'_>,
    mut entries: impl Iterator<Item = impl Borrow<Entry>>,
    input: &Input,
) -> Result<(), Failure> {
    let is_authorized = entries.any(|entry| {
        let entry = entry.borrow();
        let action = if entry.version.is_some() {
            "s3:GetObjectVersion"
        } else {
            "s3:GetObject"
        };
        may(request, |bucket| {
            let read = Need::read(action, bucket, String::from_utf8_lossy(&entry.key).into_owned().into(), None);
            [read.to_list(), read]
        })
    });
    if is_authorized {
        charge_bucket(state, request, input).await
    } else {
        Ok(())
    }
}

/// Whether the caller has one of these permissions in the request's bucket, or may have it for objects with certain tags.
fn may<'r, const N: usize>(request: &'r Request<'_>, needs: impl FnOnce(&'r str) -> [Need<'r>; N]) -> bool {
    let (Some(bucket), Some(authorization)) = (&request.address.bucket, request.authorization.get()) else {
        return request.caller.is_owner();
    };
    let evaluator = Evaluator::new(request, authorization);
    needs(bucket).iter().any(|need| evaluator.may_allow(need))
}

async fn charge_bucket<O: Objects>(state: &ServerState<O>, request: &Request<'_>, input: &Input) -> Result<(), Failure> {
    let Some(bucket) = bucket_of(state, request).await else {
        return Ok(());
    };
    input.meter.admit_bucket(bucket, direction_of(request.operation))?;
    request.is_paced.set(input.meter.limits_bytes());
    Ok(())
}

fn user_of<O>(state: &ServerState<O>, caller: &Caller) -> Rc<Subject> {
    match caller {
        Caller::Owner => state.subjects.root.clone(),
        Caller::Signer(signer) => state.subjects.of_signer(&signer.who),
        Caller::Anonymous => state.subjects.anonymous.clone(),
    }
}

async fn bucket_of<O: Objects>(state: &ServerState<O>, request: &Request<'_>) -> Option<Rc<Subject>> {
    let (name, view) = (request.address.bucket.as_ref()?, request.authorized_view()?);
    Some(state.subjects.of_bucket(&state.objects, name, view).await)
}

fn direction_of(operation: Operation) -> Option<Direction> {
    match operation {
        Operation::GetObject { .. } | Operation::GetObjects => Some(Direction::Read),
        Operation::PutObject | Operation::UploadPart { .. } => Some(Direction::Write),
        _ => None,
    }
}
