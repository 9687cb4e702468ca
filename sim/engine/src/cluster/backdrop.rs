//! What reports have to know of a cluster, and what its events do not show. It is the first event of a
//! trace, so that a trace is all that a report needs.

use wavetank_process::Vocabulary;

use crate::environment::time::Span;

/// See the [module's page](self).
#[derive(Clone, Debug, Default, PartialEq, Eq)]
#[non_exhaustive]
pub struct Backdrop {
    /// How many servers there are.
    pub servers: u64,
    /// The shortest election timeout.
    pub election_timeout: Span,
    /// That of the first implementation.
    pub vocabulary: Vocabulary,
}

impl Backdrop {
    /// Which server is which, if the implementation numbers them in its own way.
    pub fn server_numbers(&self) -> Option<String> {
        let numbered =
            |id: u64| format!("n{id} is {}{}", if id == 1 { "server " } else { "" }, id % self.servers);
        let all = (1..=self.servers).map(numbered).collect::<Vec<_>>();
        self.vocabulary.last_server_is_zero.then(|| all.join(", "))
    }
}
