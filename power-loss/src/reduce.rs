//! Shrinks a failure by reducing the number of processes, writes and power losses, and the amount
//! of unsynced data that survives.

use crate::{
    damage::Damage,
    fate::Fate,
    mounted::Schedule,
    plan::{Plan, Stage},
    play::{Found, every_moment, moments, play, some_moments},
    random::Random,
    recording::End,
    runner::{Runner, Trial},
    stopwatch::Stopwatch,
};

/// How many power losses an attempt tries after the last process, and how many after each one
/// before it.
const TRIALS: [usize; 2] = [60, 4];

/// How often the same processes are tried if there are several: what the first ones leave differs.
const ROUNDS: u64 = 4;

struct Reducer<'a> {
    plan: &'a Plan,
    runner: &'a Runner,
    seed: u64,
    stopwatch: Stopwatch,
    stages: Vec<Stage>,
    found: Found,
}

/// Looks for a failure with less in it. Whatever goes wrong in an attempt, there is a failure
/// already.
pub(crate) fn reduce(
    plan: &Plan,
    runner: &Runner,
    seed: u64,
    mut stages: Vec<Stage>,
    found: Found,
) -> Box<Damage> {
    stages.truncate(found.before.len() + 1);
    let mut reducer = Reducer { plan, runner, seed, stopwatch: Stopwatch::start(), stages, found };
    let mut next = 0;
    while let Some(stages) = simpler(&reducer.stages).into_iter().nth(next).filter(|_| reducer.has_time()) {
        let is_possible = !stages.is_empty() && stages.iter().all(|stage| !stage.writes.numbers.is_empty());
        let is_simpler = is_possible && stages != reducer.stages && reducer.try_stages(stages);
        next += usize::from(!is_simpler);
    }
    reducer.leave_out_power_losses();
    reducer.let_less_survive();
    let Found { before, mut damage } = reducer.found;
    damage.processes.splice(0..0, before);
    damage
}

/// The same stages with less in them: without a process, then without faults, of which power losses
/// between processes are one, and then with fewer writes, many at once and one by one.
fn simpler(stages: &[Stage]) -> Vec<Vec<Stage>> {
    let changed = |index: usize, change: &dyn Fn(&mut Stage)| {
        let mut changed = stages.to_vec();
        change(&mut changed[index]);
        changed
    };
    let without = |index| [&stages[..index], &stages[index + 1..]].concat();
    let mut simpler: Vec<_> = (0..stages.len()).map(without).collect();
    for index in 0..stages.len() {
        simpler.push(changed(index, &|stage| (stage.faults, stage.kills) = (Schedule::default(), false)));
        simpler.push(changed(index, &|stage| stage.keeps_power = index + 1 < stages.len()));
    }
    for (index, stage) in stages.iter().enumerate() {
        let count = stage.writes.numbers.len();
        let one_by_one = (0..count).map(|write| write..write + 1);
        for part in [0..count / 2, count / 2..count].into_iter().chain(one_by_one) {
            simpler.push(changed(index, &|stage| _ = stage.writes.numbers.drain(part.clone())));
        }
    }
    simpler
}

impl Reducer<'_> {
    fn has_time(&self) -> bool {
        self.stopwatch.elapsed() < self.plan.shrinks
    }

    /// Takes these stages instead, if they fail too.
    fn try_stages(&mut self, stages: Vec<Stage>) -> bool {
        let last = stages.len() - 1;
        let choose = |index: usize, recording: &_, random: &mut Random| {
            let moments = moments(self.plan, recording);
            let stage: &Stage = &stages[index];
            if index == last && !stage.kills && stage.faults == Schedule::default() {
                return every_moment(&moments, recording, TRIALS[0], random);
            }
            some_moments(&moments, recording, TRIALS[usize::from(index != last)], stage.kills, random)
        };
        let rounds = if last == 0 { 1 } else { ROUNDS };
        let found = (0..rounds).take_while(|_| self.has_time()).find_map(|round| {
            let mut random = Random::new(self.seed, round);
            play(self.plan, self.runner, &stages, &mut random, choose).ok()?
        });
        let Some(found) = found else { return false };
        self.stages = stages;
        self.stages.truncate(found.before.len() + 1);
        self.found = found;
        true
    }

    /// The failure may need only one of two power losses in a row.
    fn leave_out_power_losses(&mut self) {
        let [(recording, first), (_, second)] = &self.found.damage.processes[..] else { return };
        let (Some(_), Some(fate)) = (&first.fate, &second.fate) else { return };
        let (recording, after) = (recording.clone(), first.after);
        let trials = [false, true].into_iter().flat_map(|kills| {
            let fates = [Fate::given(&[]), Fate::everything(), Fate::given(fate)];
            fates.map(|fate| Trial { after, fate, seed: 0, kills })
        });
        let found = trials.take_while(|_| self.has_time()).find_map(|trial| {
            let losses =
                |damage: &Damage| damage.processes.iter().filter(|(_, end)| end.fate.is_some()).count();
            self.runner.damage(&recording, trial).filter(|damage| losses(damage) == 1)
        });
        if let Some(found) = found {
            self.found.damage = found;
        }
    }

    fn let_less_survive(&mut self) {
        let (recording, after, mut fate, kills) = match &self.found.damage.processes[..] {
            [(recording, End { after, fate: Some(fate) })] => (recording, *after, fate.clone(), false),
            [(recording, End { after, fate: None }), (_, End { fate: Some(fate), .. })] => {
                (recording, *after, fate.clone(), true)
            }
            _ => return,
        };
        let (recording, processes) = (recording.clone(), self.found.damage.processes.len());
        let attempt = |fate: &[u32]| {
            let trial = Trial { after, fate: Fate::given(fate), seed: 0, kills };
            self.runner.damage(&recording, trial).filter(|found| found.processes.len() == processes)
        };
        // All decisions at once, then fewer.
        let mut length = fate.len();
        while 0 < length {
            for start in (0..fate.len()).step_by(length) {
                let end = fate.len().min(start + length);
                let mut less = fate.clone();
                less[start..end].fill(0);
                if less != fate
                    && self.has_time()
                    && let Some(found) = attempt(&less)
                {
                    (self.found.damage, fate) = (found, less);
                }
            }
            length /= 2;
        }
    }
}
