//! Refuses the requests that a browser sends for a web page.
//!
//! Any page can make a browser send requests to a loopback address, or use the browser's client
//! certificate. Three headers that a page cannot set give it away:
//!
//! - `Origin` names the page in every request that can change something.
//! - `Sec-Fetch-Site` is in the others too, such as that for a `<script>`. It is `none` if the user has typed the URL.
//! - `Host` names the page's own domain if that domain was made to resolve to this member (DNS
//!   rebinding). With TLS this cannot happen, because the member has no certificate for that domain.

use std::{future::ready, net::IpAddr};

use axum::{
    Router,
    extract::Request,
    http::{HeaderValue, StatusCode, header, uri::Authority},
    middleware::{map_request, map_response},
    response::Response,
};

use super::Problem;

/// Makes a router refuse the requests of web pages.
pub(crate) fn without_web_pages(router: Router, has_tls: bool) -> Router {
    router
        .layer(map_request(move |request: Request| ready(admit(&request, has_tls).map(|()| request))))
        .layer(map_response(forbid_sniffing))
}

/// Keeps a browser that sends no `Sec-Fetch-Site` from running a value as a script.
async fn forbid_sniffing(mut response: Response) -> Response {
    response.headers_mut().insert(header::X_CONTENT_TYPE_OPTIONS, HeaderValue::from_static("nosniff"));
    response
}

fn admit(request: &Request, has_tls: bool) -> Result<(), Problem> {
    let headers = request.headers();
    // A member serves no pages, so every origin is foreign.
    let is_of_site = headers.get_all("sec-fetch-site").iter().any(|site| site != "none");
    if is_of_site || headers.contains_key(header::ORIGIN) {
        let error = "requests from web pages are not allowed";
        let next = "send the request without the headers Origin and Sec-Fetch-Site";
        return Err(Problem::new(StatusCode::FORBIDDEN, error, next));
    }
    if !has_tls && !headers.get_all(header::HOST).iter().all(names_loopback) {
        let error = "the Host header does not name a loopback address";
        let next = "use `localhost` or the member's IP address in the URL";
        return Err(Problem::new(StatusCode::FORBIDDEN, error, next));
    }
    Ok(())
}

/// Whether a host is on loopback, whatever DNS says. The port may be that of a tunnel.
fn names_loopback(host: &HeaderValue) -> bool {
    let Ok(authority) = Authority::try_from(host.as_bytes()) else { return false };
    let name = authority.host();
    let address = name.trim_matches(['[', ']']).parse::<IpAddr>();
    name.eq_ignore_ascii_case("localhost") || address.is_ok_and(|address| address.is_loopback())
}
