//! Writes out what `recover` does at the end of a script, as far as the failure needs it.
//!
//! `recover` also asks for changes of members and hands the leadership over. If the cluster fails
//! because of that, a reader of the script should see these orders as steps of their own.

use wavetank_process::{Control, raft_core::NodeId};

use super::sought::{Sought, played};
use crate::{
    action::{Action, Effect},
    event::{Event, What},
    run::{self, Keep},
    script::{Script, Server, Step, order},
};

/// The same script with the orders of `recover` written out as steps before it. `None` if the
/// script does not fail because of these orders.
pub(super) fn written_out(script: &Script, sought: &Sought<'_, '_>) -> Option<Script> {
    let (_, before) = script.steps.split_last().filter(|(last, _)| **last == Step::Recover)?;
    // The events of the recovery phase, and whether the script fails.
    let recover = |changes: bool, transfers: bool| {
        let player = played(script, (sought.subject)(), Keep { trace: true, ..Keep::default() });
        let from = player.cluster().trace().len();
        let options = run::recovery_options(player.cluster().options(), changes, transfers);
        let mut report = run::conclude(player, options, sought.recovery_limit);
        (report.trace.split_off(from), sought.is_met(&report.verdict))
    };
    let orders = recover(true, true).0.iter().filter_map(order_in).collect::<Vec<_>>();
    let is_change = |control: &Control| matches!(control, Control::Change(_));
    let matters = [false, true].map(|changes| {
        orders.iter().any(|(_, control)| is_change(control) == changes) && !recover(!changes, changes).1
    });
    let orders = orders.iter().filter(|(_, control)| matters[usize::from(is_change(control))]);
    let steps = orders.clone().filter_map(|(server, control)| order(*server, control));
    let steps = steps.flat_map(|step| [step, Step::Settle]).collect::<Vec<_>>();
    let (leader, _) = orders.clone().next()?;
    // The script may have no leader yet.
    let election = [Step::Campaign(Server::Number(leader.number())), Step::Settle];
    [&[][..], &election].into_iter().find_map(|election| {
        let steps = [before, election, &steps, &[Step::Recover]].concat();
        Some(Script { cluster: script.cluster.clone(), steps }).filter(|longer| sought.needs(longer))
    })
}

/// What a server was told to do in this event.
fn order_in(event: &Event) -> Option<(NodeId, Control)> {
    let What::Done { action: Action::Order { server, control }, effect } = &event.what else { return None };
    (*effect == Effect::Done).then(|| (*server, control.clone()))
}
