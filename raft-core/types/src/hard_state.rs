//! The state that must survive a crash: the server's current term and its vote in that term (Figure
//! 2).
//!
//! Election Safety depends on two rules (§3.4): terms only increase, and a server votes at most
//! once per term. The fields are private and are modified by only two functions, one for each rule.

use crate::id::{NodeId, Term};

/// A server's term and vote. They must be durable before they are sent to another server.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
#[cfg_attr(feature = "serde", derive(serde::Serialize, serde::Deserialize))]
pub struct HardState {
    term: Term,
    /// The candidate that got this server's vote in `term`. It never changes within a term.
    vote: Option<NodeId>,
}

impl HardState {
    /// Creates a hard state from the values that a restarting server read from storage. A running
    /// server only changes its state through the methods below.
    pub const fn recovered(term: Term, vote: Option<NodeId>) -> Self {
        Self { term, vote }
    }

    /// Returns the latest term that this server has entered.
    pub const fn term(&self) -> Term {
        self.term
    }

    /// Returns the candidate that this server voted for in the current term, if any.
    pub const fn vote(&self) -> Option<NodeId> {
        self.vote
    }

    /// Enters a later term, in which the server has not voted yet.
    #[inline]
    pub fn enter_term(&mut self, later: Term) {
        let earlier = core::mem::replace(self, Self::recovered(later, None)).term;
        assert!(earlier < later, "terms must increase, but {later} follows {earlier}");
    }

    /// Votes for a candidate in the current term. Returns whether the vote is new. A candidate
    /// whose reply was lost may ask for the same vote again, and gets it.
    #[inline]
    pub fn cast_vote(&mut self, candidate: NodeId) -> bool {
        let before = self.vote.replace(candidate);
        assert!(
            before.is_none_or(|supported| supported == candidate),
            "the vote of {} went to {before:?} and cannot go to {candidate}",
            self.term
        );
        before.is_none()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn node(number: u64) -> NodeId {
        NodeId::new(number).expect("not zero")
    }

    #[test]
    fn a_later_term_clears_the_vote() {
        let mut state = HardState::recovered(Term(3), Some(node(1)));
        state.enter_term(Term(5));
        assert_eq!(state, HardState::recovered(Term(5), None));
    }

    #[test]
    fn a_vote_may_be_repeated() {
        let mut state = HardState::recovered(Term(3), None);
        assert!(state.cast_vote(node(1)), "it is news");
        assert!(!state.cast_vote(node(1)), "it is not");
        assert_eq!(state.vote(), Some(node(1)));
    }

    #[test]
    #[should_panic(expected = "cannot go to")]
    fn a_vote_is_not_given_twice() {
        HardState::recovered(Term(3), Some(node(1))).cast_vote(node(2));
    }

    #[test]
    #[should_panic(expected = "terms must increase")]
    fn a_term_is_not_entered_twice() {
        HardState::recovered(Term(3), Some(node(1))).enter_term(Term(3));
    }
}
