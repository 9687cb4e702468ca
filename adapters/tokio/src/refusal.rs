//! Lets an application say why it refuses a client's request.

use std::{cell::Cell, fmt::Display};

use wavetank_process::logging;

tokio::task_local! {
    /// The reason that the task of a request has given.
    static REASON: Cell<Option<String>>;
}

/// Notes why the present request is refused, for reports. Call it in [`propose`](crate::Application::propose) or
/// [`read`](crate::Application::read), before you return `Outcome::Refused`. It has no effect in another task.
pub fn explain_refusal(reason: impl Display) {
    if logging::is_collecting() {
        _ = REASON.try_with(|given| given.set(Some(reason.to_string())));
    }
}

/// Serves a request. Also returns the reason that was given last.
pub(crate) async fn with_reason<T>(serving: impl Future<Output = T>) -> (T, Option<String>) {
    REASON.scope(Cell::new(None), async { (serving.await, REASON.with(Cell::take)) }).await
}
