//! Runs a process of the new build beside each process of the old build.
//!
//! The *shadow* gets the same inputs and random choices, and a copy of the files. Its outputs are compared, and then
//! dropped. Each start of a server begins a new shadow, from the disk that the old build has written.
//!
//! Invariant: a shadow does not affect its run, unless the caller asks for a [switch](super::record::Switch).

mod choices;
mod judge;

use std::{
    any::Any,
    cell::RefCell,
    collections::BTreeMap,
    mem,
    panic::{self, AssertUnwindSafe},
    rc::Rc,
    sync::Arc,
};

use wavetank_process::{
    Abort, Boot, Context, FollowerProgress, Input, LocalTime, Observation, Output, Process, Threads,
    fs::simulated::{self, disk::Files},
    handle,
    logging::{self, Level, Line},
    preemption::PreemptionOrder,
    raft_core::{Configuration, EntryId, LogIndex, LogSlice, NodeId, SnapshotMeta},
};
use wavetank_sim::{
    cluster::{
        implementation::Implementation,
        launcher::{Crash, catch_crash, with_launcher},
    },
    environment::time::Span,
};

use super::{
    change::{Area, Change, Effect, Example},
    clock::ShadowClock,
    effects, example,
    reaction::{Reaction, State, Stored},
    record::{Record, Translated},
    run_name::RunName,
};
use choices::SharedChoices;
use judge::Judge;

/// The target of the log line that marks a switch in a trace.
pub(crate) const LOG_TARGET: &str = "wavetank diff";

/// Plays a run of the `old` build, in which each process has a shadow of the `new` build.
pub(super) fn beside<T>(
    [old, new]: [&Arc<dyn Implementation>; 2],
    run: &RunName,
    switch: Option<u64>,
    play: impl FnOnce() -> T,
) -> (T, Record) {
    let record = Rc::new(RefCell::new(Record::new(run.clone(), switch)));
    let (programs, shared) = ([Arc::clone(old), Arc::clone(new)], Rc::clone(&record));
    let launch = move |program: &dyn Implementation, boot: Boot, tick: Span| -> Box<dyn Process> {
        // The shadow comes first, since the old build may change its files when it boots.
        let shadow = Shadow::new(programs.clone(), &boot, tick);
        let process = program.boot(boot, tick);
        Box::new(Shadowed { process, shadow: Some(shadow), record: Rc::clone(&shared) })
    };
    let played = with_launcher(Rc::new(launch), play);
    (played, record.replace(Record::new(run.clone(), None)))
}

/// The process that a server runs.
struct Shadowed {
    process: Box<dyn Process>,
    /// `None` once it has ended.
    shadow: Option<Shadow>,
    record: Rc<RefCell<Record>>,
}

struct Shadow {
    /// The old build and the new build.
    programs: [Arc<dyn Implementation>; 2],
    server: NodeId,
    /// The parameters of its start, until it gets its first input.
    boot: Option<(Boot, Span)>,
    process: Option<Box<dyn Process>>,
    files: Rc<RefCell<Files>>,
    choices: SharedChoices,
    clock: ShadowClock,
    judge: Judge,
    /// Those of the old build and of the new build, after the last input.
    states: [State; 2],
    /// The last input for which the old build has begun a write.
    last_writer: Option<Input>,
    /// Its outputs and log lines for the last input.
    outputs: Vec<Output>,
    logged: Vec<Line>,
}

/// An input, and what the old build has done with it.
struct Turn<'a> {
    input: &'a Input,
    now: LocalTime,
    process: &'a dyn Process,
    outputs: &'a [Output],
    /// The places at which it has held a thread.
    held: Vec<String>,
}

/// The places at which a process has held a thread during its last input.
fn held_places(process: &mut dyn Process) -> Vec<String> {
    let Some(threads) = process.threads() else { return Vec::new() };
    threads.preemption().preempted.iter().map(|held| held.place.clone()).collect()
}

/// Whether a shadow should get the input at which the old build has ended with this panic.
fn is_comparable(panic: &(dyn Any + Send)) -> bool {
    match panic.downcast_ref::<Abort>() {
        // These say nothing about the build.
        Some(Abort::Host(_) | Abort::Unsupported(_)) => false,
        // A second hang would take as long again, and the verdicts show it anyway.
        Some(Abort::Crash(crash)) => !crash.has_hung,
        _ => true,
    }
}

/// The files of the server whose process is being called.
fn server_files() -> Rc<RefCell<Files>> {
    simulated::current().expect("a process starts and gets its inputs with its files")
}

impl Shadow {
    fn new(programs: [Arc<dyn Implementation>; 2], boot: &Boot, tick: Span) -> Self {
        let mut boot = Boot { program: programs[1].name().to_owned(), ..boot.clone() };
        boot.options.settings = programs[1].declaration().settings_with(&boot.options.settings);
        Self {
            programs,
            server: boot.id,
            boot: Some((boot, tick)),
            process: None,
            files: Rc::new(RefCell::clone(&server_files())),
            choices: SharedChoices::default(),
            clock: ShadowClock::new(tick.0),
            judge: Judge::default(),
            states: Default::default(),
            last_writer: None,
            outputs: Vec::new(),
            logged: Vec::new(),
        }
    }

    /// Copies what the simulator has prepared for the old build's next input.
    fn prepare(&mut self, old: &mut dyn Process, files: &Files) {
        self.files.borrow_mut().copy_faults(files);
        let own = self.process.as_mut().and_then(|process| process.threads());
        let (Some(own), Some(old)) = (own, old.threads()) else { return };
        let (own, old) = (own.preemption(), old.preemption());
        let copy = |order: &PreemptionOrder| match order {
            PreemptionOrder::HoldAt(place) => PreemptionOrder::HoldAt(place.clone()),
            PreemptionOrder::Resume => PreemptionOrder::Resume,
        };
        own.orders = old.orders.iter().map(copy).collect();
        own.is_over = old.is_over;
        own.new_places.clear();
        own.preempted.clear();
    }

    /// Gives the shadow its input. Returns its state and its deadline.
    fn react(&mut self, input: Input, now: LocalTime) -> Result<(State, Option<LocalTime>), Box<Crash>> {
        let Self { programs: [_, program], boot, process, files, choices, outputs, .. } = self;
        outputs.clear();
        let call = || {
            if let Some((boot, tick)) = boot.take() {
                *process = Some(program.boot(boot, tick));
            }
            let process = process.as_deref_mut().expect("it has booted");
            handle(process, input, files, &mut Context::new(now, outputs, choices));
            (State::of(process), process.deadline())
        };
        // The trace is that of the old build.
        let old_lines = logging::take_collected();
        let reaction = simulated::enter(files, || catch_crash(call));
        self.logged = logging::take_collected();
        log_again(old_lines);
        reaction
    }

    /// Gives the shadow the input of a turn, and records how its reaction differs.
    fn follow(&mut self, turn: &Turn<'_>, record: &mut Record) {
        let Some((input, now)) = self.own_input(turn, record) else {
            self.judge.has_ended = true;
            return;
        };
        let reaction = self.react(input, now);
        // The name of a place changes when its code moves. Then the threads of the builds run in different orders,
        // which would show as differences that neither build is to blame for.
        if reaction.is_ok() && self.process.as_deref_mut().is_some_and(|own| held_places(own) != turn.held) {
            self.judge.has_ended = true;
            return;
        }
        record.compared_inputs += u64::from(self.judge.is_in_step());
        let (state, deadline) = match reaction {
            Ok(reaction) => reaction,
            Err(crash) => return self.note_crash(&crash, turn, record),
        };
        let after = [State::of(turn.process), state];
        let timer = self.clock.set(turn.now, [turn.process.deadline(), deadline]);
        let was_in_step = self.judge.is_in_step();
        if turn.outputs == self.outputs && after[0] == after[1] {
            record.twins.note_equal(turn.outputs, &self.outputs);
            self.judge.note_agreement();
        } else {
            record.is_identical = false;
            self.compare(turn, &after, record);
        }
        if let Some(timer) = timer {
            record.is_identical = false;
            // Another role or a pending write has another timer anyway.
            if was_in_step && self.judge.is_in_step() && !self.judge.has_ended {
                self.report(timer.effect.clone(), turn, &|| timer.sides(), record);
            }
        }
        self.states = after;
        if !record.is_thorough() {
            self.judge.end_soon_after_change(record.noted_at == record.inputs);
        }
        let uses_disk = turn.outputs.iter().any(|output| matches!(output, Output::Disk { .. }));
        if uses_disk && !matches!(turn.input, Input::Start | Input::Disk { .. }) {
            self.last_writer = Some(turn.input.clone());
        }
    }

    /// Gives the shadow the input at which the old build has crashed. Returns whether the shadow survives it.
    ///
    /// The verdicts may not show such a crash, since one after a disk error is excused.
    fn outlives(&mut self, turn: &Turn<'_>, record: &mut Record) -> bool {
        let Some((input, now)) = self.own_input(turn, record) else { return false };
        record.compared_inputs += u64::from(self.judge.is_in_step());
        if let Err(crash) = self.react(input, now) {
            self.note_loss(&crash, record);
            return false;
        }
        if self.judge.is_in_step() {
            let halts = self.outputs.iter().any(|output| matches!(output, Output::Halt { .. }));
            let (words, reaction) = if halts {
                ("halts instead of crashing", "halts")
            } else {
                ("no longer crashes", "continues")
            };
            let sides = || [vec!["crashes".to_owned()], vec![reaction.to_owned()]];
            self.report(Effect::new(Area::Crash, words), turn, &sides, record);
        }
        true
    }

    /// Translates the old build's input and time for the new build. `None` if the input has no counterpart.
    fn own_input(&mut self, turn: &Turn<'_>, record: &mut Record) -> Option<(Input, LocalTime)> {
        let Translated { input, is_altered } = record.twins.translate(turn.input)?;
        let now = self.clock.read(turn.now);
        if is_altered || self.clock.is_adjusted {
            self.judge.note_other_input();
        }
        Some((input, now))
    }

    fn compare(&mut self, turn: &Turn<'_>, after: &[State; 2], record: &mut Record) {
        let Some(process) = self.process.as_deref() else { return };
        let outputs = [turn.outputs, &self.outputs];
        let reactions = [0, 1].map(|side| Reaction {
            program: &*self.programs[side],
            outputs: outputs[side],
            before: &self.states[side],
            after: &after[side],
        });
        record.twins.note_similar(reactions);
        // Each process reads only its own files.
        let stored = || {
            let new = simulated::enter(&self.files, || catch_crash(|| Stored::of(process)));
            [Stored::of(turn.process), new.unwrap_or_default()]
        };
        let mut found = self.judge.effects(reactions, &stored);
        if !found.is_empty() && self.misreads(turn.input) {
            found = vec![judge::cannot_read()];
        }
        // Without deadlines, another timeout only shows in the tick at which a build acts.
        if self.clock.is_polled && *turn.input == Input::Timer && reactions.iter().any(Reaction::is_idle) {
            found.iter_mut().for_each(|effect| effect.area = Area::Timer);
        }
        for effect in &found {
            self.report(effect.clone(), turn, &|| example::sides(reactions), record);
        }
        found.iter().for_each(|effect| self.judge.note_reported(effect));
    }

    fn misreads(&self, input: &Input) -> bool {
        effects::is_misread(input, self.programs.each_ref().map(|program| &**program))
    }

    fn note_loss(&self, crash: &Crash, record: &mut Record) {
        record.is_ended_by_host |= matches!(crash.abort, Some(Abort::Host(_)));
        record.has_lost_program |=
            crash.abort.is_some() && self.programs[1].declaration().integration.shares_subprocess();
    }

    fn note_crash(&mut self, crash: &Crash, turn: &Turn<'_>, record: &mut Record) {
        self.judge.has_ended = true;
        self.note_loss(crash, record);
        let effect = match self.misreads(turn.input) {
            true => Some(judge::cannot_read()),
            false => self.judge.effect_of_crash(crash, turn.input),
        };
        if let Some(effect) = effect {
            let sides = || [vec!["continues".to_owned()], vec![crash.message.clone()]];
            self.report(effect, turn, &sides, record);
        }
        self.end();
    }

    fn report(
        &self,
        effect: Effect,
        turn: &Turn<'_>,
        sides: &dyn Fn() -> [Vec<String>; 2],
        record: &mut Record,
    ) {
        let (old, before) = (&*self.programs[0], &self.states[0]);
        let is_first = self.judge.is_first(&effect);
        let role = before.role();
        // The steps of a recovery are those of the log store.
        let input = example::kind_of(if role.is_some() { turn.input } else { &Input::Start }, old);
        let (run, number) = (record.run.clone(), record.inputs);
        let example = || Example {
            run: run.clone(),
            input: number,
            server: self.server,
            situation: example::situation(self.server, before, turn.input, self.last_writer.as_ref(), old),
            sides: sides(),
        };
        record.note(Change { effect, role, input }, is_first, &example);
    }

    /// Drops its process. Returns whether that has neither crashed nor used its files.
    fn end(&mut self) -> bool {
        let process = self.process.take();
        simulated::enter(&self.files, || catch_crash(|| drops_quietly(process))).unwrap_or(false)
    }
}

impl Drop for Shadow {
    fn drop(&mut self) {
        self.end();
    }
}

/// Drops a process, and returns whether its destructors have left the current files alone.
fn drops_quietly<T>(process: T) -> bool {
    let before = simulated::count_operations();
    drop(process);
    simulated::count_operations() == before
}

fn log_again(lines: Vec<Line>) {
    for Line { level, target, message } in lines {
        logging::write(level, &target, message);
    }
}

impl Shadowed {
    /// Replaces the process and its outputs for the present input by those of the shadow.
    fn switch(&mut self, mut shadow: Shadow, outputs: &mut Vec<Output>) {
        if let Some(process) = &mut shadow.process {
            mem::swap(&mut self.process, process);
            mem::swap(outputs, &mut shadow.outputs);
            server_files().swap(&shadow.files);
            logging::take_collected();
        }
        logging::write(Level::Warn, LOG_TARGET, "from this input on, the server runs the new build");
        log_again(mem::take(&mut shadow.logged));
    }
}

/// Takes the place of a process while that is dropped.
struct Ended;

impl Process for Ended {
    fn handle(&mut self, _input: Input, _context: &mut Context<'_>) {}

    fn deadline(&self) -> Option<LocalTime> {
        None
    }

    fn observe(&self) -> Option<Observation> {
        None
    }
}

/// Destructors are not compared. So if those of either build do anything, the new build must also run alone.
impl Drop for Shadowed {
    fn drop(&mut self) {
        let Some(mut shadow) = self.shadow.take() else { return };
        let is_new_quiet = shadow.end();
        // It stays cleared if the old build's destructor panics.
        let was_identical = mem::take(&mut self.record.borrow_mut().is_identical);
        let is_old_quiet = drops_quietly(mem::replace(&mut self.process, Box::new(Ended)));
        self.record.borrow_mut().is_identical = was_identical && is_old_quiet && is_new_quiet;
    }
}

impl Process for Shadowed {
    fn handle(&mut self, input: Input, context: &mut Context<'_>) {
        let shared = Rc::clone(&self.record);
        let record = &mut *shared.borrow_mut();
        record.inputs += 1;
        if record.has_lost_program {
            self.shadow = None;
        }
        let Some(shadow) = &mut self.shadow else { return self.process.handle(input, context) };

        let (now, files) = (context.now(), server_files());
        let (outputs, choices) = context.parts();
        shadow.prepare(&mut *self.process, &files.borrow());
        let choices = &mut shadow.choices.record(choices);
        let call =
            || handle(&mut *self.process, input.clone(), &files, &mut Context::new(now, outputs, choices));
        let handled = panic::catch_unwind(AssertUnwindSafe(call));
        let held = held_places(&mut *self.process);
        let turn = Turn { input: &input, now, process: &*self.process, outputs, held };
        let is_switch = record.switch.as_ref().is_some_and(|switch| switch.input == record.inputs);
        if let Err(panic) = handled {
            // What the builds have done before the crash is not compared.
            record.is_identical = false;
            let survives = is_comparable(&*panic) && shadow.outlives(&turn, record);
            match self.shadow.take().filter(|_| survives && is_switch) {
                Some(survivor) => return self.switch(survivor, outputs),
                None => panic::resume_unwind(panic),
            }
        }
        shadow.follow(&turn, record);

        if let Some(ended) = self.shadow.take_if(|shadow| shadow.judge.has_ended || is_switch) {
            record.is_identical = false;
            if is_switch {
                self.switch(ended, outputs);
            }
        }
    }

    fn uses_files(&self) -> bool {
        self.process.uses_files()
    }

    fn deadline(&self) -> Option<LocalTime> {
        self.process.deadline()
    }

    fn observe(&self) -> Option<Observation> {
        self.process.observe()
    }

    fn digest(&self) -> u128 {
        self.process.digest()
    }

    fn contents(&self) -> BTreeMap<String, String> {
        self.process.contents()
    }

    fn reported_state(&self) -> Option<u128> {
        self.process.reported_state()
    }

    fn log(&self) -> Option<LogSlice> {
        self.process.log()
    }

    fn log_behind(&self, index: LogIndex) -> Option<(EntryId, LogSlice)> {
        self.process.log_behind(index)
    }

    fn log_digest(&self, index: LogIndex) -> Option<u64> {
        self.process.log_digest(index)
    }

    fn configuration(&self) -> Option<Configuration> {
        self.process.configuration()
    }

    fn configuration_in_force(&self) -> Option<Configuration> {
        self.process.configuration_in_force()
    }

    fn progress(&self) -> Vec<FollowerProgress> {
        self.process.progress()
    }

    fn snapshot(&self) -> Option<SnapshotMeta> {
        self.process.snapshot()
    }

    fn discards(&self, message: &[u8]) -> bool {
        self.process.discards(message)
    }

    fn threads(&mut self) -> Option<&mut dyn Threads> {
        self.process.threads()
    }
}
