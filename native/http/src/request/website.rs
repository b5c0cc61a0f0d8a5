//! Resolves the path of a website request to an object or a redirect.
//!
//! The control plane stores the configuration as one keyword and value per line (`node/s3/settings/website.ts`). In values, `%`, line feeds
//! and carriage returns are escaped.
//!
//! ```text
//! index index.html        the page of each folder
//! error errors/404.html   the page for errors
//! rule                    begins a rule; the first one that fits redirects the visitor
//! prefix docs/            which keys it is about
//! status 404              of the reply that would come without it
//! host www.example.com    the remaining lines are the redirect target
//! protocol https
//! code 302
//! replace-prefix guide/   or `replace-key`
//! ```
//!
//! `host` and `protocol` before any rule redirect all requests, and exclude all other lines.

use crate::message::encoding::push_percent_encoded;
use openlake_io::line_format::{lines, unescape};

const MOVED: u16 = 301;

/// A visitor's request.
#[derive(Clone, Copy, Debug)]
pub(crate) struct Visit<'r> {
    /// How the visitor reached the website, as far as that is known: `http` or `https`.
    pub protocol: &'r str,
    /// With the port.
    pub host: &'r str,
    /// As it was sent.
    pub path: &'r str,
    pub query: &'r str,
    /// The decoded path, without the leading slash.
    pub key: &'r str,
}

/// Sends a visitor elsewhere.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) struct Redirect {
    pub status: u16,
    pub location: String,
}

/// The configuration of a bucket.
#[derive(Debug, Default)]
pub(crate) struct Website {
    index: String,
    pub error: Option<String>,
    everything: Option<Target>,
    rules: Vec<Rule>,
}

#[derive(Debug, Default)]
struct Rule {
    prefix: String,
    status: Option<u16>,
    target: Target,
}

#[derive(Debug, Default)]
struct Target {
    host: Option<String>,
    protocol: Option<String>,
    code: Option<u16>,
    prefix: Option<String>,
    key: Option<String>,
}

impl Website {
    pub(crate) fn read(text: &str) -> Website {
        let mut website = Website::default();
        for (word, value) in lines(text) {
            let value = unescape(value);
            match (word, website.rules.last_mut()) {
                ("rule", _) => website.rules.push(Rule::default()),
                ("index", None) => website.index = value,
                ("error", None) => website.error = Some(value),
                ("prefix", Some(rule)) => rule.prefix = value,
                ("status", Some(rule)) => rule.status = value.parse().ok(),
                (word, Some(rule)) => rule.target.take(word, value),
                (word, None) => website.everything.get_or_insert_default().take(word, value),
            }
        }
        website
    }

    /// The redirect that applies regardless of the bucket's contents.
    pub(crate) fn redirect_first(&self, visit: &Visit<'_>) -> Option<Redirect> {
        if let Some(target) = &self.everything {
            let path = visit.path.strip_prefix('/').unwrap_or(visit.path);
            return Some(target.redirect(visit, path.to_owned()));
        }
        // If the first matching rule depends on the reply's status, the later rules must wait for it too.
        let first = self.rules.iter().find(|rule| visit.key.starts_with(&rule.prefix))?;
        first.status.is_none().then(|| first.redirect(visit))
    }

    /// The redirect that replaces a reply of this status.
    pub(crate) fn redirect_instead(&self, visit: &Visit<'_>, status: u16) -> Option<Redirect> {
        let fits = |rule: &&Rule| visit.key.starts_with(&rule.prefix) && rule.status.is_none_or(|wanted| wanted == status);
        self.rules.iter().find(fits).map(|rule| rule.redirect(visit))
    }

    /// The key of the object that a visitor gets.
    pub(crate) fn page(&self, visit: &Visit<'_>) -> String {
        let is_folder = visit.key.is_empty() || visit.key.ends_with('/');
        [visit.key, if is_folder { &self.index } else { "" }].concat()
    }

    /// For a missing object: the index document of the folder of that name, and the redirect to it.
    pub(crate) fn folder(&self, visit: &Visit<'_>) -> Option<(String, Redirect)> {
        if visit.key.is_empty() || visit.key.ends_with('/') {
            return None;
        }
        let folder = [visit.key, "/"].concat();
        let mut location = "/".to_owned();
        // Two leading slashes would name a host.
        let rest = folder.strip_prefix('/').inspect(|_| location.push_str("%2F"));
        location.push_str(&encoded(rest.unwrap_or(&folder)));
        Some((
            [&folder, self.index.as_str()].concat(),
            Redirect {
                status: 302,
                location: with_query(location, visit.query),
            },
        ))
    }
}

impl Rule {
    fn redirect(&self, visit: &Visit<'_>) -> Redirect {
        let path = match (&self.target.key, &self.target.prefix) {
            (Some(key), _) => in_url(key),
            (None, Some(prefix)) => in_url(prefix) + &encoded(visit.key.strip_prefix(&self.prefix).unwrap_or(visit.key)),
            (None, None) => encoded(visit.key),
        };
        self.target.redirect(visit, path)
    }
}

impl Target {
    fn take(&mut self, word: &str, value: String) {
        match word {
            "host" => self.host = Some(value),
            "protocol" => self.protocol = Some(value),
            "code" => self.code = value.parse().ok(),
            "replace-prefix" => self.prefix = Some(value),
            "replace-key" => self.key = Some(value),
            _ => {}
        }
    }

    fn redirect(&self, visit: &Visit<'_>, path: String) -> Redirect {
        let protocol = self.protocol.as_deref().unwrap_or(visit.protocol);
        let host = self.host.as_deref().unwrap_or(visit.host);
        Redirect {
            status: self.code.unwrap_or(MOVED),
            location: with_query(format!("{protocol}://{host}/{path}"), visit.query),
        }
    }
}

fn with_query(location: String, query: &str) -> String {
    match query {
        "" => location,
        query if location.contains('?') => location + "&" + query,
        query => location + "?" + query,
    }
}

fn encoded(key: &str) -> String {
    let mut path = Vec::with_capacity(key.len());
    push_percent_encoded(&mut path, key.as_bytes(), true);
    String::from_utf8(path).unwrap_or_default()
}

/// A replacement as its owner wrote it: `#!/` and `resize?key=` keep their meaning. Only what no URL may have is encoded.
fn in_url(text: &str) -> String {
    let is_foreign = |character: char| !character.is_ascii_graphic() || "\"<>\\^`{|}".contains(character);
    let piece = |character: char| match is_foreign(character) {
        true => encoded(character.encode_utf8(&mut [0; 4])),
        false => character.to_string(),
    };
    text.chars().map(piece).collect()
}

#[cfg(test)]
mod tests;
