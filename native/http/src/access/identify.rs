//! Looks up the identity behind an access key, and reports which keys are in use.

use crate::KeyUse;
use crate::auth::credential::{access_key_in_header, access_key_in_query, scope_in_header};
use crate::auth::keys::SERVICE;
use crate::auth::session_token::OF_OWNER;
use crate::errors::{Failure, code};
use crate::message::head::Head;
use crate::message::uri::{Query, split_target};
use crate::objects::Objects;
use crate::request::caller::{Caller, KeyHolder};
use crate::state::ServerState;
use crate::state::settings::Settings;
use crate::state::signers::Signing;
use openlake_io::http_date::iso_date;
use openlake_policy::Principal;

const TOKEN: &str = "x-amz-security-token";

/// Whose key a request is signed with.
pub(crate) async fn identify<O: Objects>(state: &ServerState<O>, settings: &Settings, head: &Head<'_>) -> Result<KeyHolder, Failure> {
    if let Some(access_key) = access_key_in_header(head) {
        return of_key(state, settings, access_key, head.header(TOKEN)).await;
    }
    let (_, query) = split_target(head.target)?;
    if query.is_empty() {
        return Ok(KeyHolder::Owner);
    }
    let query = Query::parse(query)?;
    match access_key_in_query(&query) {
        Some(access_key) => of_key(state, settings, access_key, query.get_any_case(TOKEN).or(head.header(TOKEN))).await,
        None => Ok(KeyHolder::Owner),
    }
}

/// Tells apart the access keys and roles that requests name, without I/O. A false claim gains nothing, as its request fails.
pub(crate) fn claimed_signer_hash<O>(state: &ServerState<O>, settings: &Settings, head: &Head<'_>) -> u64 {
    let hash_of = |access_key: &str, token: Option<&str>| {
        let read = |token| {
            settings
                .tokens
                .read(token, access_key, &settings.keys, state.runtime.wall_ms() / 1000)
                .ok()
        };
        // Each process of a job may have a session of its own.
        let session = token.or(head.header(TOKEN)).and_then(read);
        let name = session
            .as_ref()
            .map_or(access_key, |session| session.record.trim_start_matches("key."));
        name.bytes()
            .fold(0, |hash: u64, byte| (hash ^ u64::from(byte)).wrapping_mul(0x100_0000_01b3))
    };
    let in_url = || {
        let query = Query::parse(head.target.split_once('?')?.1).ok()?;
        Some(hash_of(access_key_in_query(&query)?, query.get_any_case(TOKEN)))
    };
    access_key_in_header(head)
        .map(|key| hash_of(key, None))
        .or_else(in_url)
        .unwrap_or_default()
}

/// Records the use of a key or a role. A user's temporary credentials do not count as a use of their access key.
pub(crate) fn note_use<O>(state: &ServerState<O>, settings: &Settings, head: &Head<'_>, caller: &Caller, at_seconds: u64) {
    let Caller::Signer(signer) = caller else { return };
    if signer.session.is_some() && matches!(signer.who.principal(), Principal::User(_)) {
        return;
    }
    if let Some(who) = signer.who.name_of_use(at_seconds) {
        let (region, service) = scope_in_header(head).unwrap_or((&settings.tables.region, SERVICE));
        state.control.note_use(KeyUse {
            who,
            at_seconds,
            service: service.to_owned(),
            region: region.to_owned(),
        });
    }
}

/// The same for an access key, and the token that came with it.
pub(crate) async fn of_key<O: Objects>(
    state: &ServerState<O>,
    settings: &Settings,
    access_key: &str,
    token: Option<&str>,
) -> Result<KeyHolder, Failure> {
    if settings.keys.has(access_key) {
        return Ok(KeyHolder::Owner);
    }
    let session = match token {
        None => None,
        Some(token) => {
            let now_seconds = state.runtime.wall_ms() / 1000;
            Some(settings.tokens.read(token, access_key, &settings.keys, now_seconds)?)
        }
    };
    let record = match &session {
        Some(session) if session.record == OF_OWNER => return Ok(KeyHolder::OwnerSession(session.clone())),
        Some(session) => [session.record.as_str(), ""],
        None => ["key.", access_key],
    };
    let who = state.signers.of(&state.objects, record).await?;
    let Some(who) = who.filter(|who| session.as_ref().is_none_or(|session| who.honors(session))) else {
        return Ok(KeyHolder::Owner);
    };
    match who.until_seconds {
        Some(until) if until <= state.runtime.wall_ms() / 1000 => Err(expired(access_key, until)),
        _ => Ok(KeyHolder::Signer(Signing { who, session })),
    }
}

/// Not `ExpiredToken`, which makes SDKs refresh their temporary credentials and retry.
fn expired(access_key: &str, until_seconds: u64) -> Failure {
    Failure::plain(code::InvalidAccessKeyId)
        .with_element("AWSAccessKeyId", access_key.to_owned())
        .with_element("Detail", format!("The access key expired at {}.", iso_date(until_seconds)))
}
