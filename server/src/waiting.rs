//! Holds HTTP requests until the member has found its cluster. If that takes too long, the request
//! fails with an error that explains what the member is waiting for.

use axum::{
    Router,
    extract::Request,
    http::StatusCode,
    response::{IntoResponse as _, Response},
};
use hyper::service::Service as _;
use hyper_util::service::TowerToHyperService;
use tokio::{sync::watch, time::timeout};

use crate::http::{Problem, TIMEOUT};

/// Answers all requests. `serves` gets the member's real router as soon as the member serves, and
/// requests are passed on to it. `waits_for` says what is missing until then.
pub(crate) fn router(serves: watch::Receiver<Option<Router>>, waits_for: watch::Receiver<String>) -> Router {
    Router::new().fallback(async move |request: Request| answer(request, serves.clone(), &waits_for).await)
}

async fn answer(
    request: Request,
    mut serves: watch::Receiver<Option<Router>>,
    waits_for: &watch::Receiver<String>,
) -> Response {
    let router = match timeout(TIMEOUT, serves.wait_for(Option::is_some)).await {
        Ok(Ok(router)) => router.clone(),
        _ => None,
    };
    if let Some(router) = router {
        let Ok(response) = TowerToHyperService::new(router).call(request).await;
        return response;
    }
    let error = format!("this member is not ready yet: {}", *waits_for.borrow());
    let next = "try another member, or follow the instructions in the error message";
    Problem::new(StatusCode::SERVICE_UNAVAILABLE, error, next).into_response()
}
