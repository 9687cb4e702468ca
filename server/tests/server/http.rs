//! Tests the HTTP interface against RFC 9110.

use std::{
    io::{Read as _, Write as _},
    net::{Shutdown, SocketAddr, TcpStream},
    time::Duration,
};

use super::{Answer, Cluster, ask};

fn header<'a>(answer: &'a Answer, name: &str) -> &'a str {
    let line = answer.1.lines().find_map(|line| line.strip_prefix(name)?.strip_prefix(": "));
    line.unwrap_or_else(|| panic!("no {name}: {}", answer.1))
}

/// Sends exactly these bytes. Returns everything that comes back.
fn send_raw(address: SocketAddr, request: &str) -> String {
    let mut stream = TcpStream::connect(address).expect("it listens");
    stream.set_read_timeout(Some(Duration::from_secs(20))).unwrap();
    stream.write_all(request.as_bytes()).unwrap();
    stream.shutdown(Shutdown::Write).unwrap();
    let mut answer = String::new();
    let _reset = stream.read_to_string(&mut answer);
    answer
}

#[test]
fn conditions_and_entity_tags_follow_rfc_9110() {
    let cluster = Cluster::start(1);
    let address = cluster.http[0];
    let write = |head: &str, value: &str| ask(address, "PUT", "/kv/x", head, value).0;
    let written = ask(address, "PUT", "/kv/x", "", "1");
    let one = header(&written, "etag").to_owned();
    let other = format!("\"{}\"", "0".repeat(32));

    let read = |head: &str| {
        let read = ask(address, "GET", "/kv/x", head, "");
        assert_eq!(header(&read, "cache-control"), "no-store");
        if read.0 != 412 {
            assert_eq!(header(&read, "etag"), one);
        }
        (read.0, read.2)
    };
    assert_eq!(read(""), (200, "1".to_owned()));
    for same in
        [one.clone(), "*".to_owned(), format!("{other}, W/{one}"), format!("{other}\r\nif-none-match: {one}")]
    {
        assert_eq!(read(&format!("if-none-match: {same}\r\n")), (304, String::new()), "{same}");
    }
    assert_eq!(read(&format!("if-none-match: {other}, \"a,b\"\r\n")).0, 200);
    assert_eq!(read("if-none-match: nonsense\r\n").0, 200);
    assert_eq!(read(&format!("if-match: {other}, {one}\r\n")).0, 200);
    assert_eq!(read(&format!("if-match: {other}\r\n")).0, 412);
    let head = ask(address, "HEAD", "/kv/x", "", "");
    assert_eq!(
        (head.0, header(&head, "etag"), header(&head, "content-length"), &*head.2),
        (200, &*one, "1", "")
    );
    assert_eq!(ask(address, "GET", "/kv/none", "if-none-match: *\r\nif-match: *\r\n", "").0, 404);

    assert_eq!(write(&format!("if-match: {other}, W/{one}\r\n"), "2"), 412, "a weak tag does not match");
    assert_eq!(write("if-match: \"of-another-server\"\r\n", "2"), 412);
    assert_eq!(write(&format!("if-none-match: {other}, {one}\r\n"), "2"), 412);
    assert_eq!(write(&format!("if-match: {one}\r\nif-none-match: *\r\n"), "2"), 412);
    for wrong in
        ["if-match: 1\r\n", "if-match:\r\n", "if-none-match: \"1\r\n", "content-range: bytes 0-0/2\r\n"]
    {
        assert_eq!(write(wrong, "2"), 400, "{wrong}");
    }
    assert_eq!(read(""), (200, "1".to_owned()));
    assert_eq!(write(&format!("if-none-match: {other}\r\n"), "2"), 204);
    assert_eq!(write(&format!("if-match: {one}, {other}\r\n"), "3"), 412);
    let two = header(&ask(address, "GET", "/kv/x", "", ""), "etag").to_owned();
    let list = format!("if-match: {one}, {two}\r\n");
    for _ in 0..2 {
        assert_eq!(write(&format!("idempotency-key: k\r\n{list}"), "3"), 204, "a retry has the same answer");
    }
    assert_eq!(write(&format!("idempotency-key: k\r\n{list}"), "4"), 422);
    assert_eq!(write(&format!("idempotency-key: k2\r\n{list}"), "4"), 412);
    assert_eq!(write(&format!("idempotency-key: k3\r\nif-none-match: {one}\r\n"), "4"), 400);

    let remove = |head: &str| ask(address, "DELETE", "/kv/x", head, "").0;
    assert_eq!(remove("if-none-match: *\r\n"), 412);
    assert_eq!(remove(&list), 412);
    assert_eq!(remove(&format!("if-none-match: {one}\r\n")), 204);
    assert_eq!(remove("if-none-match: *\r\n"), 204, "there is nothing to delete");
    assert_eq!(remove("if-match: *\r\n"), 412);
    assert_eq!(write(&format!("if-none-match: {one}\r\n"), "5"), 204);
}

#[test]
fn incomplete_content_and_other_methods_are_refused() {
    let cluster = Cluster::start(1);
    let address = cluster.http[0];
    let put = |rest: &str| send_raw(address, &format!("PUT /kv/y HTTP/1.1\r\nhost: localhost\r\n{rest}"));
    for cut in [
        "content-length: 5\r\n\r\nab",
        "transfer-encoding: chunked\r\n\r\n5\r\nab",
        "transfer-encoding: chunked\r\n\r\n2\r\nab\r\n",
    ] {
        let answer = put(cut);
        assert!(answer.starts_with("HTTP/1.1 400") && answer.contains("cut off"), "{cut}: {answer}");
    }
    assert_eq!(ask(address, "GET", "/kv/y", "", "").0, 404);
    let expects = "expect: 100-continue\r\nconnection: close\r\ncontent-length: ";
    let long = put(&format!("{expects}{}\r\n\r\n", 2 << 20));
    assert!(long.starts_with("HTTP/1.1 413"), "it need not be sent: {long}");
    let asked = put(&format!("{expects}2\r\n\r\nab"));
    assert!(asked.starts_with("HTTP/1.1 100 Continue\r\n\r\nHTTP/1.1 204"), "{asked}");

    let other = ask(address, "POST", "/kv/y", "", "");
    assert_eq!(
        (other.0, header(&other, "allow"), header(&other, "cache-control")),
        (405, "GET,HEAD,PUT,DELETE", "no-store")
    );
    assert_eq!(header(&ask(address, "GET", "/members", "", ""), "allow"), "POST");
    assert_eq!(ask(address, "BREW", "/kv/y", "", "").0, 501);
    assert_eq!(header(&ask(address, "GET", "/nothing", "", ""), "cache-control"), "no-store");
}

#[test]
fn requests_of_web_pages_are_refused() {
    let cluster = Cluster::start(1);
    let address = cluster.http[0];
    let status = |request: &str, head: &str| {
        let rest = "connection: close\r\ncontent-length: 2\r\n\r\nno";
        let answer = send_raw(address, &format!("{request} HTTP/1.1\r\n{head}\r\n{rest}"));
        answer.split(' ').nth(1).unwrap_or_default().to_owned()
    };
    for head in [
        "host: shop.test",
        "host: localhost.shop.test:80",
        "host: 127.0.0.1.shop.test",
        "host: 0.0.0.0",
        "host: localhost\r\nhost: shop.test",
        "host: localhost\r\norigin: http://shop.test",
        "host: localhost\r\norigin: http://localhost:3000",
        "host: localhost\r\norigin: null",
        "host: localhost\r\nsec-fetch-site: cross-site",
        "host: localhost\r\nsec-fetch-site: same-site",
    ] {
        for request in ["PUT /kv/there", "GET /dump", "DELETE /members/1", "GET /nothing"] {
            assert_eq!(status(request, head), "403", "{request} with {head}");
        }
    }
    assert_eq!(ask(address, "GET", "/kv/there", "", "").2, "yes");
    assert_eq!(header(&ask(address, "GET", "/kv/there", "", ""), "x-content-type-options"), "nosniff");
    assert_eq!(status("PUT /kv/there", "host: localhost\r\nsec-fetch-site: none"), "204");
    for host in ["LocalHost", "localhost:8000", "127.0.0.9:1", "[::1]:7101"] {
        assert_eq!(status("PUT /kv/there", &format!("host: {host}")), "204", "{host}");
    }
}
