//! The reason why something was not tested, and what follows from that.
//!
//! A service's process reports these during a run, and the harness finds others afterwards. All of them end up in
//! one record, from which the harness takes its verdict.

use std::fmt;

use serde::{Deserialize, Serialize};

/// Why something was not tested.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub struct Lack {
    pub weight: Weight,
    /// The words that are the same in all runs.
    pub text: String,
    /// An example, or advice. A search shows one detail for each text.
    pub detail: Option<String>,
}

/// What a [`Lack`] means for the verdict.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub enum Weight {
    /// Another lack explains this one, so only JSON lists it.
    Explained,
    /// It is listed as not tested.
    Listed,
    /// The runs test less than their author probably expects.
    Warning,
    /// The result is inconclusive.
    Doubt,
    /// The implementation has declared what it lacks, so the result is a failure.
    Failure,
}

impl Lack {
    pub fn new(weight: Weight, text: impl Into<String>) -> Self {
        Self { weight, text: text.into(), detail: None }
    }

    pub fn listed(text: impl Into<String>) -> Self {
        Self::new(Weight::Listed, text)
    }

    pub fn warning(text: impl Into<String>) -> Self {
        Self::new(Weight::Warning, text)
    }

    pub fn doubt(text: impl Into<String>) -> Self {
        Self::new(Weight::Doubt, text)
    }

    pub fn with_detail(self, detail: impl fmt::Display) -> Self {
        Self { detail: Some(detail.to_string()), ..self }
    }
}

impl fmt::Display for Lack {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(&self.text)?;
        self.detail.iter().try_for_each(|detail| write!(f, ": {detail}"))
    }
}
