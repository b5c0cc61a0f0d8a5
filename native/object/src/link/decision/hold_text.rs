//! Tells an administrator why an import is held, and the remedies.

use crate::link::coordination::context::Link;
use crate::link::decision::table::Guard;
use crate::link::record::tally::Tally;

pub(crate) fn hold_text(link: &Link, prefix: &str, tally: &Tally) -> String {
    let name = if prefix.is_empty() {
        link.name.clone()
    } else {
        format!("{}/{prefix}", link.name)
    };
    let forced = if tally.replaced > 0 {
        ", with --force also over newer objects"
    } else {
        ""
    };
    let fetched = match link.guard() {
        Guard::Uploads => " (fetched copies only if they are guarded, as with --guard All)",
        Guard::InheritedAll | Guard::All => "",
    };
    let keep = match link.view.mode.uploads() {
        true => format!("run 'openlake remote verify {name} --repair' to upload them again{forced}{fetched}"),
        false => "restore them at the remote, or unlink the bucket with --force to keep what is local".to_owned(),
    };
    format!(
        "The remote differs in {}. The local objects are kept. Either {keep}, or run 'openlake remote sync {name} --force' to drop them.{}",
        tally.in_words(),
        about_expirations(link, tally)
    )
}

/// Why a declared expiration does not excuse the missing objects.
fn about_expirations(link: &Link, tally: &Tally) -> String {
    if tally.missing == 0 || link.settings.remote_expirations.is_empty() {
        return String::new();
    }
    if link.guard() == Guard::All {
        return " The guard All follows no remote expiration.".to_owned();
    }
    if link.unconfirmed_expirations().next().is_none() {
        return String::new();
    }
    format!(
        " A remote expiration is not confirmed for the mode {}, in which it deletes the local objects too. If it has removed these, \
         'openlake remote sync {} --force' confirms it.",
        link.view.mode.name(),
        link.name
    )
}
