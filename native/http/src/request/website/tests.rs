//! Where visitors are sent, and what they get.

use super::*;

const HOST: &str = "site.web.example.org:9000";

/// A visit of a path without escapes.
fn visit<'r>(target: &'r str) -> Visit<'r> {
    let (path, query) = target.split_once('?').unwrap_or((target, ""));
    Visit {
        protocol: "http",
        host: HOST,
        path,
        query,
        key: &path[1..],
    }
}

fn sent(redirect: Option<Redirect>) -> String {
    redirect.map_or_else(String::new, |redirect| format!("{} {}", redirect.status, redirect.location))
}

#[test]
fn a_path_is_an_object_or_a_folder_with_its_page() {
    let website = Website::read("index index.html\nerror 404.html\n");
    assert_eq!(website.error.as_deref(), Some("404.html"));
    for (path, page, folder) in [
        ("/", "index.html", None),
        ("/a.html", "a.html", Some(("a.html/index.html", "302 /a.html/"))),
        ("/docs/", "docs/index.html", None),
        ("/docs?v=1", "docs", Some(("docs/index.html", "302 /docs/?v=1"))),
        ("/a b/ü", "a b/ü", Some(("a b/ü/index.html", "302 /a%20b/%C3%BC/"))),
        (
            "//evil.example",
            "/evil.example",
            Some(("/evil.example/index.html", "302 /%2Fevil.example/")),
        ),
    ] {
        let visit = visit(path);
        assert_eq!(website.page(&visit), page, "{path}");
        let found = website.folder(&visit).map(|(page, redirect)| (page, sent(Some(redirect))));
        assert_eq!(
            found,
            folder.map(|(page, way): (&str, &str)| (page.to_owned(), way.to_owned())),
            "{path}"
        );
        assert_eq!(
            sent(website.redirect_first(&visit)) + &sent(website.redirect_instead(&visit, 404)),
            "",
            "{path}"
        );
    }
}

#[test]
fn all_requests_may_go_to_another_host() {
    for (text, target, location) in [
        (
            "host www.example.com\nprotocol https\n",
            "/a%20b/c?d=1&e",
            "https://www.example.com/a%20b/c?d=1&e",
        ),
        ("host www.example.com\n", "/", "http://www.example.com/"),
        ("host example.com/base\n", "/a", "http://example.com/base/a"),
    ] {
        assert_eq!(
            sent(Website::read(text).redirect_first(&visit(target))),
            format!("301 {location}"),
            "{text}"
        );
    }
}

#[test]
fn a_rule_determines_the_redirect_location() {
    for (rule, target, location) in [
        (
            "prefix old/\nreplace-prefix new/",
            "/old/a?b",
            "301 http://site.web.example.org:9000/new/a?b",
        ),
        ("prefix old/\nreplace-prefix ", "/old/a", "301 http://site.web.example.org:9000/a"),
        (
            "prefix old/\nreplace-key gone.html\ncode 302",
            "/old/a",
            "302 http://site.web.example.org:9000/gone.html",
        ),
        (
            "prefix old/\nhost example.com\nprotocol https",
            "/old/ü",
            "301 https://example.com/old/%C3%BC",
        ),
        ("replace-prefix #!/", "/a/b", "301 http://site.web.example.org:9000/#!/a/b"),
        (
            "replace-prefix resize?key=",
            "/300x/a.jpg?v=2",
            "301 http://site.web.example.org:9000/resize?key=300x/a.jpg&v=2",
        ),
        (
            "replace-key a b%0D%0A%25<ü>",
            "/x",
            "301 http://site.web.example.org:9000/a%20b%0D%0A%%3C%C3%BC%3E",
        ),
        ("prefix other/\nhost example.com", "/old/a", ""),
        (
            "prefix a%25b%0Ac/\nhost example.com",
            "/a%b\nc/d",
            "301 http://example.com/a%25b%0Ac/d",
        ),
    ] {
        let website = Website::read(&format!("index i\nrule\n{rule}\n"));
        assert_eq!(sent(website.redirect_first(&visit(target))), location, "{rule}");
    }
}

#[test]
fn the_first_rule_that_fits_decides() {
    let text = "index i\nrule\nprefix docs/\nstatus 404\nhost a\nrule\nprefix docs/\nhost b\nrule\nstatus 403\nhost c\n";
    let website = Website::read(text);
    for (target, status, first, instead) in [
        ("/docs/x", 404, "", "301 http://a/docs/x"),
        ("/docs/x", 200, "", "301 http://b/docs/x"),
        ("/docs/x", 403, "", "301 http://b/docs/x"),
        ("/x", 403, "", "301 http://c/x"),
        ("/x", 404, "", ""),
        ("/x", 200, "", ""),
    ] {
        let visit = visit(target);
        assert_eq!(sent(website.redirect_first(&visit)), first, "{target}");
        assert_eq!(sent(website.redirect_instead(&visit, status)), instead, "{target} {status}");
    }
}
