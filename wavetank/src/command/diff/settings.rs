//! Handles scenario settings that one of the two implementations ignores.
//!
//! An implementation without pre-vote support campaigns immediately, regardless of the scenario's
//! settings. Compared with an implementation that honors `pre_vote`, it would diverge in the first
//! election, long before its bug appears. To avoid this, both are run with the value that matches
//! the behavior of both.

use super::{TracedRun, agreement, comparable};
use crate::{
    command::{mistake::Mistake, target::Target},
    play::options::{SWITCHES, Switch},
};

/// The runs of a scenario on two implementations. One of them may be unable to take a step.
type PlayedOnBoth = [Result<TracedRun, Mistake>; 2];

/// Plays a scenario on two implementations. A switch is turned if one of them does not follow it, and
/// that makes them agree for longer. Also returns the new values of these switches.
///
/// # Errors
/// When an implementation cannot take a step.
pub(super) fn play_alike(
    text: &str,
    mut targets: [Target; 2],
) -> Result<([TracedRun; 2], Vec<String>), Mistake> {
    let play = |targets: &[Target; 2]| targets.each_ref().map(|target| TracedRun::of(text, target));
    let mut played = play(&targets);
    let mut turned = Vec::new();
    for Switch { name, option, of } in SWITCHES {
        let mut others = targets.clone();
        let mut value = false;
        for scenario in others.iter_mut().filter_map(Target::scenario_mut) {
            let switch = of(scenario.cluster_mut());
            *switch = !*switch;
            value = *switch;
        }
        let disregards = |target: &Target| {
            target.tested.profile_with(&target.options.cluster.settings).disregards(option, !value)
        };
        if !targets.iter().any(disregards) {
            continue;
        }
        let otherwise = play(&others);
        if shared_steps(&played) < shared_steps(&otherwise) {
            targets = others;
            played = otherwise;
            turned.push(format!("{name}: {value}"));
        }
    }
    let [one, other] = played;
    Ok(([one?, other?], turned))
}

/// In how many steps two runs agree; `None` if one of them could not be played.
fn shared_steps(played: &PlayedOnBoth) -> Option<usize> {
    let [Ok(one), Ok(other)] = played else { return None };
    Some(agreement(&comparable([one, other]).0))
}
