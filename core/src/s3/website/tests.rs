use alloc::string::ToString as _;

use proptest::prelude::*;

use super::*;

const INDEX: &str = "<IndexDocument><Suffix>index.html</Suffix></IndexDocument>";

fn site(content: &str) -> Result<Website, ErrorCode> {
    let text = format!("<WebsiteConfiguration>{content}</WebsiteConfiguration>");
    Website::read(text.as_bytes()).map_err(|error| error.code())
}

fn with_rule(condition: &str, redirect: &str) -> Result<Website, ErrorCode> {
    site(&format!(
        "{INDEX}<RoutingRules><RoutingRule>{condition}<Redirect>{redirect}</Redirect></RoutingRule></RoutingRules>"
    ))
}

fn visit(target: &str) -> Visit {
    let head = RequestHead { method: "GET", target: target.as_bytes(), headers: &[] };
    Visit::read(&head, "site.test:81".into(), false).unwrap()
}

#[test]
fn a_rule_changes_only_what_it_names() {
    for (redirect, location) in [
        ("<Protocol>https</Protocol>", "https://site.test/old/a%20b?c=d"),
        ("<HostName>other.test</HostName>", "http://other.test/old/a%20b?c=d"),
        ("<ReplaceKeyPrefixWith/>", "http://site.test:81/a%20b?c=d"),
        ("<ReplaceKeyPrefixWith>#!/</ReplaceKeyPrefixWith>", "http://site.test:81/#!/a%20b?c=d"),
        ("<ReplaceKeyWith>é?e</ReplaceKeyWith>", "http://site.test:81/%C3%A9?e"),
    ] {
        let site = with_rule("<Condition><KeyPrefixEquals>old/</KeyPrefixEquals></Condition>", redirect).unwrap();
        assert_eq!(
            site.route(&visit("/old/a%20b?c=d")),
            Ok(Route::Moved(Moved { status: 301, location: location.into() }))
        );
        assert_eq!(site.route(&visit("/new/")), Ok(Route::Object("new/index.html".parse().unwrap())));
        assert_eq!(Website::read(site.to_xml().as_bytes()), Ok(site));
    }
}

#[test]
fn what_cannot_work_is_refused() {
    let host = "<HostName>a</HostName>";
    assert_eq!(site(&INDEX.replace("index", "a/b")), Err(ErrorCode::InvalidArgument));
    assert_eq!(
        site(&format!("{INDEX}<RedirectAllRequestsTo>{host}</RedirectAllRequestsTo>")),
        Err(ErrorCode::InvalidArgument)
    );
    assert_eq!(site("<RedirectAllRequestsTo/>"), Err(ErrorCode::InvalidRequest));
    assert_eq!(with_rule("<Conditions/>", host), Err(ErrorCode::MalformedXML));
    assert_eq!(with_rule("<Condition/>", host), Err(ErrorCode::InvalidRequest));
    for redirect in [
        "",
        "<Protocol>ftp</Protocol>",
        "<HostName>https://a</HostName>",
        "<HttpRedirectCode>200</HttpRedirectCode>",
        "<HttpRedirectCode>304</HttpRedirectCode>",
        "<ReplaceKeyWith/><ReplaceKeyPrefixWith/>",
    ] {
        assert_eq!(with_rule("", redirect), Err(ErrorCode::InvalidRequest), "{redirect}");
    }
}

#[test]
fn the_whole_name_of_a_host_comes_first() {
    let names = |host| buckets_of(host, &["s3.test"]).map(|bucket| bucket.to_string()).collect::<Vec<_>>();
    assert_eq!(names("WWW.Example.org.:80"), ["www.example.org"]);
    assert_eq!(names("blog.localhost:80"), ["blog.localhost", "blog"]);
    assert_eq!(names("blog.s3.test"), ["blog.s3.test", "blog"]);
    assert!(names("[::1]:80").is_empty() && names("blog.localhost:80@other.test").is_empty());
}

proptest! {
    #[test]
    fn the_way_to_a_folder_stays_on_the_site_and_finds_its_index(path in "[/\\\\a.?#% \r\né]{0,8}a") {
        let site = Website::default();
        let (index, Moved { location, .. }) = site.as_folder(&visit(&format!("/{}", escaped(&path)))).unwrap();
        prop_assert!(!location.starts_with("//") && !location.contains(['\\', '\r', '\n']));
        prop_assert_eq!(site.route(&visit(&location)), Ok(Route::Object(index)));
    }
}
