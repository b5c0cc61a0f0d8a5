//! The caller of a request.

use crate::auth::keys::Keys;
use crate::auth::session_token::Session;
use crate::state::signers::Signing;
use openlake_policy::Principal;
use openlake_qos::User;
use std::rc::Rc;

/// Whose key a request names. Its signature was not checked yet.
pub(crate) enum KeyHolder {
    /// The root user. An unknown key also ends here, and its signature then matches no root key.
    Owner,
    /// The root user, with temporary credentials.
    OwnerSession(Rc<Session>),
    Signer(Signing),
}

impl KeyHolder {
    /// The key pairs of which one must have signed the request.
    pub(crate) fn keys<'k>(&'k self, owner: &'k Keys) -> &'k Keys {
        match self {
            KeyHolder::Owner => owner,
            KeyHolder::OwnerSession(session) => &session.keys,
            KeyHolder::Signer(signer) => signer.keys(),
        }
    }
    pub(crate) fn is_temporary(&self) -> bool {
        match self {
            KeyHolder::Owner => false,
            KeyHolder::OwnerSession(_) => true,
            KeyHolder::Signer(signer) => signer.session.is_some(),
        }
    }
    /// The caller, if the signature is valid.
    pub(crate) fn caller(&self) -> Caller {
        match self {
            KeyHolder::Owner | KeyHolder::OwnerSession(_) => Caller::Owner,
            KeyHolder::Signer(signer) => Caller::Signer(signer.clone()),
        }
    }
}

/// The caller of a request.
#[derive(Clone)]
pub(crate) enum Caller {
    /// Signed with one of the store's own keys.
    Owner,
    /// Signed with the key of a user or a role.
    Signer(Signing),
    /// Not signed.
    Anonymous,
}

impl Caller {
    pub(crate) fn is_owner(&self) -> bool {
        matches!(self, Caller::Owner)
    }
    pub(crate) fn is_anonymous(&self) -> bool {
        matches!(self, Caller::Anonymous)
    }
    /// In whose turn its requests wait.
    pub(crate) fn user(&self) -> User {
        match self {
            Caller::Owner => User::ROOT,
            Caller::Signer(signer) => signer.who.user,
            Caller::Anonymous => User::ANONYMOUS,
        }
    }
    /// The caller as policies name it.
    pub(crate) fn principal(&self) -> Principal<'_> {
        match self {
            Caller::Owner => Principal::Root,
            Caller::Signer(signer) => signer.who.principal(),
            Caller::Anonymous => Principal::Anonymous,
        }
    }
    /// The ARN of the user or assumed role. `None` for an anonymous caller, or if the record has none.
    pub(crate) fn arn(&self, account: &str) -> Option<String> {
        match self {
            Caller::Anonymous => None,
            Caller::Owner => Some(format!("arn:aws:iam::{account}:root")),
            Caller::Signer(signer) => {
                let path = signer.who.path.as_deref()?;
                Some(match signer.who.principal() {
                    Principal::Role(name) => format!("arn:aws:iam::{account}:role{path}{name}"),
                    Principal::User(name) => format!("arn:aws:iam::{account}:user{path}{name}"),
                    Principal::Root | Principal::Anonymous => return None,
                })
            }
        }
    }
    /// The ARN that AWS uses in errors and logs: the session's, for an assumed role.
    pub(crate) fn session_arn(&self, account: &str) -> Option<String> {
        match (self.principal(), self.session_name()) {
            (Principal::Role(role), Some(name)) => Some(format!("arn:aws:sts::{account}:assumed-role/{role}/{name}")),
            _ => self.arn(account),
        }
    }
    /// The unique ID, which a rename does not change.
    pub(crate) fn id(&self, account: &str) -> Option<String> {
        match self {
            Caller::Anonymous => None,
            Caller::Owner => Some(account.to_owned()),
            Caller::Signer(signer) => {
                let id = signer.who.id.as_deref()?;
                Some(self.session_name().map_or_else(|| id.to_owned(), |name| format!("{id}:{name}")))
            }
        }
    }
    /// The id of the user who makes the request, directly or through a chain of roles.
    pub(crate) fn source_user(&self) -> Option<&str> {
        let Caller::Signer(signer) = self else { return None };
        match signer.who.principal() {
            Principal::User(_) => signer.who.id.as_deref(),
            _ => signer.session.as_ref()?.source_user.as_deref(),
        }
    }
    /// Keys and values of the tags of the user or role.
    pub(crate) fn tags(&self) -> &[(String, String)] {
        match self {
            Caller::Signer(signer) => &signer.who.tags,
            Caller::Owner | Caller::Anonymous => &[],
        }
    }
    /// The role session name.
    pub(crate) fn session_name(&self) -> Option<&str> {
        match self {
            Caller::Signer(signer) => signer.session.as_ref()?.name.as_deref(),
            Caller::Owner | Caller::Anonymous => None,
        }
    }
}
