use super::*;
use proptest::prelude::*;

fn parse(head: &str) -> Result<RequestHead, RequestError> {
    RequestHead::parse(head.as_bytes(), &Limits::default()).map(|parsed| parsed.unwrap().0)
}

#[test]
fn a_request_is_taken_apart() {
    let head = parse(
        "PUT /a/../b?c HTTP/1.1\r\nHost: h:1\r\nX-A: 1\r\nx-a:2\r\nExpect: 100-Continue\r\nContent-Length: 7\r\n\r\n",
    );
    let head = head.unwrap();
    assert_eq!(head.request.method(), Method::Put);
    assert_eq!(head.request.version(), Some(Version::Http1_1));
    assert_eq!(head.target.as_bytes(), b"/a/../b?c");
    assert_eq!((head.framing, head.expects_continue, head.keep_alive), (BodyFraming::Length(7), true, true));
    let values: Vec<&str> = head.request.header("x-a").unwrap().iter().map(HeaderValue::as_str).collect();
    assert_eq!(values, ["1", "2"]);
    assert_eq!(head.request.header("host").unwrap().as_str(), "h:1");
    for dropped in ["expect", "content-length", "transfer-encoding"] {
        assert!(head.request.header(dropped).is_none());
    }
}

#[test]
fn an_old_request_has_no_expectation_no_keep_alive_and_perhaps_no_host() {
    let head = parse("GET / HTTP/1.0\r\nExpect: 100-continue\r\nConnection: keep-alive\r\n\r\n").unwrap();
    assert_eq!(head.request.version(), Some(Version::Http1_0));
    assert!(!head.expects_continue && !head.keep_alive);
    assert!(head.request.header("host").is_none());
}

#[test]
fn a_head_that_is_not_whole_is_neither_request_nor_error() {
    let head = b"\r\nGET / HTTP/1.1\r\nHost: h\r\n\r\nrest";
    for end in 0..head.len() - 4 {
        assert!(matches!(RequestHead::parse(&head[..end], &Limits::default()), Ok(None)), "{end}");
    }
    let (_, taken) = RequestHead::parse(head, &Limits::default()).unwrap().unwrap();
    assert_eq!(taken, head.len() - 4);
}

#[test]
fn what_is_said_again_is_not_decoded_again() {
    let mut repeated = HeadCache::default();
    let mut request = |target: &str, header: &str| {
        let head = format!("GET {target} HTTP/1.1\r\nHost: h\r\nX: {header}\r\n\r\n");
        RequestHead::from_framed(head.as_bytes(), &Limits::default(), &mut repeated).unwrap()
    };
    let (first, again, other) = (request("/a", "1"), request("/b", "1"), request("/b", "2"));
    assert_eq!(again.target.as_bytes(), b"/b");
    assert!(Arc::ptr_eq(&first.request, &again.request) && !Arc::ptr_eq(&again.request, &other.request));
}

#[test]
fn a_new_signature_changes_only_its_own_headers() {
    let mut cache = HeadCache::default();
    let mut request = |signature: &str, other: &str| {
        let head = format!("GET / HTTP/1.1\r\nHost: h\r\nAuthorization: {signature}\r\nX: {other}\r\n\r\n");
        let line = RequestLine::parse(b"GET / HTTP/1.1", 100).unwrap();
        let is_cached = cache.meaning(&line, &head.as_bytes()[14..]).is_some();
        let head = RequestHead::from_framed(head.as_bytes(), &Limits::default(), &mut cache).unwrap();
        assert_eq!(head.request.header("authorization").unwrap().as_str(), signature);
        assert_eq!(head.request.header("x").unwrap().as_str(), other);
        is_cached
    };
    assert!(!request("a", "1") && request("b", "1") && request("c", "1") && !request("c", "2"));
}

#[test]
fn errors_are_told_apart() {
    for (head, error) in [
        ("GET / FTP/1.1\r\n\r\n", RequestError::RequestLine),
        ("GET / HTTP/1.1 x\r\n\r\n", RequestError::RequestLine),
        ("G\u{e9}T / HTTP/1.1\r\n\r\n", RequestError::RequestLine),
        ("GET /\t HTTP/1.1\r\n\r\n", RequestError::RequestLine),
        ("GET / HTTP/3.0\r\n\r\n", RequestError::Version),
        ("Get / HTTP/1.1\r\n\r\n", RequestError::Method),
        ("GET * HTTP/1.1\r\n\r\n", RequestError::TargetForm),
        ("GET / HTTP/1.1\r\n\r\n", RequestError::HostMissing),
        ("GET / HTTP/1.0\r\nHost: a\r\nHost: b\r\n\r\n", RequestError::HostTwice),
        ("GET / HTTP/1.1\r\nHost: a/b\r\n\r\n", RequestError::HostBroken),
        ("GET / HTTP/1.1\r\nHost: a\r\nExpect: 100-continue, x\r\n\r\n", RequestError::Expectation),
    ] {
        assert_eq!(parse(head).unwrap_err(), error, "{head:?}");
    }
}

#[test]
fn a_host_that_the_url_library_refuses_is_a_bad_request() {
    for host in ["1.2.3.4.5", "h:99999", "[::g]", "%zz"] {
        let error = parse(&format!("GET / HTTP/1.1\r\nHost: {host}\r\n\r\n")).unwrap_err();
        assert!(matches!(error, RequestError::Decode { .. }), "{host}: {error:?}");
        assert_eq!(error.status(), http_types::StatusCode::BadRequest);
    }
}

/// Heads with many common parts, like those of successive requests on one connection.
fn similar_heads() -> impl Strategy<Value = Vec<String>> {
    let method = prop_oneof![Just("GET"), Just("HEAD"), Just("PUT")];
    let target = prop_oneof![Just("/a"), Just("/b?c"), Just("*")];
    let version = prop_oneof![9 => Just("HTTP/1.1"), 1 => Just("HTTP/1.0")];
    let header = prop_oneof![
        Just("Connection: close".to_owned()),
        Just("Expect: 100-continue".to_owned()),
        Just("Content-Length: 7".to_owned()),
        Just("X: y".to_owned()),
        Just(format!("X: {}", "y".repeat(1024))),
        "(Authorization|authorization|X-Amz-Date|lode-description|lode-properties): ?(a|b |é|)",
    ];
    let headers = proptest::collection::vec(header, 0..4).prop_map(|headers| headers.join("\r\n"));
    let head = (method, target, version, headers).prop_map(|(method, target, version, headers)| {
        let end = if headers.is_empty() { "\r\n" } else { "\r\n\r\n" };
        format!("{method} {target} {version}\r\nHost: h\r\n{headers}{end}")
    });
    proptest::collection::vec(head, 1..8)
}

proptest! {
    #[test]
    fn a_head_means_the_same_whatever_came_before_it(heads in similar_heads()) {
        let (limits, mut repeated) = (Limits::default(), HeadCache::default());
        for head in heads {
            let told = |head: Result<RequestHead, RequestError>| {
                head.map(|RequestHead { request, target, framing, expects_continue, keep_alive }| {
                    let values = |name| request.header(name).map(ToString::to_string);
                    let changing = ["authorization", "x-amz-date", "lode-description", "lode-properties"].map(values);
                    let headers = (["host", "x", "connection", "content-length", "expect"].map(values), changing);
                    let beyond = request.ext().get::<BeyondAscii>().map(|BeyondAscii(all)| all.clone());
                    let line = (request.method(), request.version(), target);
                    (line, headers, beyond, framing, expects_continue, keep_alive)
                })
            };
            let behind_others = RequestHead::from_framed(head.as_bytes(), &limits, &mut repeated);
            prop_assert_eq!(told(behind_others), told(parse(&head)));
        }
    }

    #[test]
    fn no_bytes_make_it_panic(
        start in prop_oneof![Just(""), Just("GET / HTTP/1.1\r\n"), Just("PUT /x HTTP/1.0\r\nHost: h\r\n")],
        lines in proptest::collection::vec((
            prop_oneof![Just("Host"), Just("Content-Length"), Just("Transfer-Encoding"), Just("Expect"), Just("X")],
            proptest::collection::vec(any::<u8>(), 0..20),
        ), 0..6),
    ) {
        let mut head = start.as_bytes().to_vec();
        for (name, value) in lines {
            head.extend_from_slice(name.as_bytes());
            head.extend_from_slice(b": ");
            head.extend_from_slice(&value);
            head.extend_from_slice(b"\r\n");
        }
        head.extend_from_slice(b"\r\n");
        let _any_outcome = RequestHead::parse(&head, &Limits::default());
    }
}
