//! Values that the parts of one server share, such as a database.
//!
//! A `static` would not do, because all servers and runs of a test are in one process.

use std::{
    any::Any,
    io,
    sync::{Arc, Mutex},
};

use crate::storage::lock;

tokio::task_local! {
    static CURRENT: Shared;
}

/// The shared values of one process, at most one of each type.
#[derive(Clone, Default)]
pub(crate) struct Shared(Arc<Mutex<Vec<Box<dyn Any + Send>>>>);

impl Shared {
    /// Runs `opening`, in which [`shared`] refers to these values.
    pub(crate) fn scope<F: Future>(&self, opening: F) -> impl Future<Output = F::Output> + use<F> {
        CURRENT.scope(self.clone(), opening)
    }

    pub(crate) fn get<T: Clone + 'static>(&self) -> Option<T> {
        lock(&self.0).iter().find_map(|value| value.downcast_ref().cloned())
    }
}

/// Returns the server's value of type `T`, such as an `Arc<Database>`. Only the first call after the server
/// has started runs `open`, and later calls return a clone of its result.
///
/// Call this in [`open`](crate::Application::open) and [`open_log`](crate::Application::open_log), if the
/// state machine and the log are in one database. In `serve`, use [`Server::shared`](crate::Server::shared).
///
/// # Errors
/// Returns the error of `open`, or an error if it is called outside those two functions.
pub async fn shared<T: Clone + Send + 'static>(open: impl Future<Output = io::Result<T>>) -> io::Result<T> {
    let misplaced = "`shared` was called outside `Application::open` and `Application::open_log`. Call it \
                     there, and pass its result to your tasks";
    let values = CURRENT.try_with(Shared::clone).map_err(|_| io::Error::other(misplaced))?;
    if let Some(value) = values.get() {
        return Ok(value);
    }
    let value = open.await?;
    lock(&values.0).push(Box::new(value.clone()));
    Ok(value)
}
