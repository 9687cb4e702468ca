//! Recognises a condition that no correct implementation can ever satisfy.
//!
//! Such a condition fails by itself, and its report shows the actual state. Its negation, however, would pass in every
//! run, so it is an error in the script.

use wavetank_process::ClientId;

use super::{
    ClientName, Condition,
    scene::{MISSING, MISSING_IN_ASCII, Scene},
};

/// Says why this condition can never hold, and what to write instead.
pub(super) fn reason(condition: &Condition, scene: &Scene<'_>) -> Option<String> {
    let why = match condition {
        Condition::Answer(ClientName(number), text) => {
            let other_answers = |text: &str| scene.cluster.recorder().other_answers(ClientId(*number), text);
            let possible =
                other_answers(text).and(other_answers(&text.replace(MISSING_IN_ASCII, MISSING)))?;
            format!("the latest request of c{number} cannot get the answer {text:?}, but {possible}")
        }
        Condition::Follows(one, other) | Condition::LaterTerm(one, other) if one == other => {
            "it names the same server twice. Change one of them".to_owned()
        }
        Condition::Log(_, terms) | Condition::DurableLog(_, terms) if !terms.is_sorted() => {
            "the terms in a log never decrease. List them from the first entry to the last".to_owned()
        }
        _ => return None,
    };
    Some(format!("the condition within `not` can never hold: {why}"))
}
