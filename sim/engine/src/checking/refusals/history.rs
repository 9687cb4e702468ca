//! Checks the clients' history without the attempts that were refused.
//!
//! In this *strict history*, an operation begins with its first attempt that is not refused. A second
//! recorder checks it, so a service's weaker promises about reads and writes apply here too. That recorder
//! is only created once a write is refused, because until then both histories are the same.

use bytes::Bytes;
use linearizability::OperationId;
use litemap::LiteMap;
use wavetank_process::{ClientId, RequestId};

use super::attempts::{Attempt, Attempts};
use crate::environment::{client::Recorder, time::Time};

/// A client has sent the attempt at `place`, or has received this response to it.
#[derive(Clone)]
struct Step {
    place: usize,
    response: Option<Bytes>,
}

/// A recorder that has been given some of the steps.
struct Replay {
    recorder: Box<dyn Recorder>,
    /// The open operation of each client.
    open: LiteMap<ClientId, (RequestId, OperationId)>,
    /// How many steps it has taken.
    steps: usize,
    /// The place of the first attempt that has not been replayed.
    next_place: usize,
}

impl Replay {
    fn new(like: &dyn Recorder) -> Option<Self> {
        let mut recorder = like.blank()?;
        recorder.be_brief();
        Some(Self { recorder, open: LiteMap::new(), steps: 0, next_place: 0 })
    }

    /// Returns the operation of an attempt, which begins now unless it is open. Only the order of events
    /// matters, and not their times.
    fn operation(&mut self, Attempt { id, bytes, .. }: &Attempt) -> OperationId {
        match self.open.get(&id.client) {
            Some((open, operation)) if open == id => return *operation,
            Some((_, earlier)) => self.recorder.abandon(*earlier),
            None => (),
        }
        let operation = self.recorder.invoke(id.client, bytes, Time::ZERO);
        self.open.insert(id.client, (*id, operation));
        operation
    }

    /// Takes the remaining steps, but leaves out the refused attempts before the place `kept_from`. Returns
    /// whether all responses are explained. If not, it stops after the first one that is not.
    fn explains(&mut self, steps: &[Step], attempts: &Attempts, kept_from: usize) -> bool {
        // A refusal may have ended an operation since the last step.
        let mut is_explained = self.recorder.judge().is_none();
        while is_explained && let Some(Step { place, response }) = steps.get(self.steps) {
            self.steps += 1;
            self.next_place = self.next_place.max(place + 1);
            let attempt = &attempts[*place];
            if let Some(response) = response {
                let operation = self.operation(attempt);
                self.open.remove(&attempt.id.client);
                self.recorder.complete(operation, response, Time::ZERO);
                is_explained = self.recorder.judge().is_none();
            } else if !attempt.is_refused || kept_from <= *place {
                self.operation(attempt);
            }
        }
        is_explained
    }

    /// Takes back an attempt that is refused now. Returns `false` if that needs a new replay.
    fn withdraw(&mut self, place: usize, attempts: &Attempts) -> bool {
        let id = attempts[place].id;
        let first_unrefused = attempts.of(id).filter(|other| !attempts[*other].is_refused).last();
        if self.next_place <= place || first_unrefused.is_some_and(|first| first < place) {
            return true;
        }
        match self.open.remove(&id.client) {
            Some((open, operation)) if open == id && first_unrefused.is_none() => {
                self.recorder.fail(operation);
                true
            }
            _ => false,
        }
    }
}

/// See the [module documentation](self).
#[derive(Default)]
pub(super) struct StrictHistory {
    steps: Vec<Step>,
    /// The number of steps up to the last response. Later attempts are not replayed yet: no
    /// response depends on them, and most refusals are for them.
    answered: usize,
    /// The places of the refused attempts.
    refused: Vec<usize>,
    /// Whether a violation was found. It stays set if the run continues after a warning.
    is_violated: bool,
    /// A cache, which follows from the other fields.
    replay: Option<Replay>,
}

impl Clone for StrictHistory {
    fn clone(&self) -> Self {
        Self { steps: self.steps.clone(), refused: self.refused.clone(), replay: None, ..*self }
    }
}

/// A refused attempt that has taken effect.
pub(super) struct Blame {
    /// The place of the attempt.
    pub(super) place: usize,
    /// The operation whose response shows the effect.
    pub(super) witness: RequestId,
    /// That operation in words.
    pub(super) words: String,
}

impl StrictHistory {
    pub(super) fn note_sent(&mut self, place: usize) {
        self.steps.push(Step { place, response: None });
    }

    pub(super) fn note_response(&mut self, place: usize, response: Bytes) {
        self.steps.push(Step { place, response: Some(response) });
        self.answered = self.steps.len();
    }

    pub(super) fn note_refused(&mut self, place: usize, attempts: &Attempts) {
        self.refused.insert(self.refused.partition_point(|other| *other < place), place);
        self.replay.take_if(|replay| !replay.withdraw(place, attempts));
    }

    /// Looks for a refused attempt that has taken effect.
    pub(super) fn check(&mut self, attempts: &Attempts, recorder: &dyn Recorder) -> Option<Blame> {
        if self.refused.is_empty() || self.is_violated {
            return None;
        }
        if self.replay.is_none() {
            self.replay = Replay::new(recorder);
        }
        self.is_violated =
            !self.replay.as_mut()?.explains(&self.steps[..self.answered], attempts, usize::MAX);
        if self.is_violated { self.blame(attempts, recorder) } else { None }
    }

    /// Finds the first refused attempt that cannot be left out along with all those before it. Returns
    /// `None` if the history is wrong even with all attempts, which is not the fault of a refusal.
    fn blame(&self, attempts: &Attempts, recorder: &dyn Recorder) -> Option<Blame> {
        let unexplained = |kept_from: usize| {
            let mut replay = Replay::new(recorder)?;
            (!replay.explains(&self.steps, attempts, kept_from)).then(|| &self.steps[replay.steps - 1])
        };
        let sufficient = self.refused.partition_point(|place| unexplained(*place).is_none());
        let needed = self.refused[sufficient.checked_sub(1)?];
        let Step { place, response } = unexplained(needed + 1)?;
        let Attempt { id, bytes, .. } = &attempts[*place];
        let request = recorder.request(bytes).ok()?;
        let response = recorder.answer(response.as_ref()?).ok()?;
        let words = format!("{} #{} sent `{request}` and received `{response}`", id.client, id.sequence);
        Some(Blame { place: needed, witness: *id, words })
    }
}
