//! Coverage points. openraft calls the application's storage without passing any simulator context,
//! so the points are collected in a thread-local variable.

use std::cell::RefCell;

thread_local! {
    /// `None` unless a simulated server handles an input.
    static REACHED: RefCell<Option<Vec<&'static str>>> = const { RefCell::new(None) };
}

/// Records that the application reached a coverage point. The point must be listed in `moments` by
/// [`declare`](crate::Application::declare). Outside a simulated server, this function does
/// nothing.
pub fn reached(moment: &'static str) {
    REACHED.with_borrow_mut(|reached| reached.as_mut().map(|reached| reached.push(moment)));
}

/// Returns the coverage points that `action` has reached.
pub(crate) fn collect(action: impl FnOnce()) -> Vec<&'static str> {
    REACHED.set(Some(Vec::new()));
    action();
    REACHED.take().unwrap_or_default()
}
