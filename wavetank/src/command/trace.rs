//! Prints the trace of `--trace` while the run proceeds, so that a slow or interrupted run shows what it does.

use std::{
    sync::mpsc::{self, Receiver},
    thread,
};

use wavetank_sim::cluster::{
    Journal, Keep,
    event::{Event, What},
};

use super::{output::Output, render};

/// Prints the trace of one run.
pub(super) struct TracePrinter {
    is_wanted: bool,
    is_json: bool,
    /// The number of events that were printed during the run.
    streamed: usize,
}

impl TracePrinter {
    pub(super) fn new(is_wanted: bool, is_json: bool) -> Self {
        Self { is_wanted, is_json, streamed: 0 }
    }

    /// Calls `play`, and prints the events of its run as they happen.
    pub(super) fn stream<T>(
        &mut self,
        output: &mut Output,
        keep: Keep,
        play: impl FnOnce(Journal) -> T,
    ) -> T {
        if !self.is_wanted {
            return play(keep.into());
        }
        let (sender, receiver) = mpsc::channel();
        thread::scope(|scope| {
            // Another thread prints, because a run that waited for a pager would seem to hang. If it cannot
            // start, the whole trace is printed after the run.
            _ = thread::Builder::new().spawn_scoped(scope, move || self.follow(&receiver, output));
            play(Journal::from(keep).with_live_trace(sender))
        })
    }

    fn follow(&mut self, events: &Receiver<Event>, output: &mut Output) {
        while let Ok(first) = events.recv() {
            for event in [first].into_iter().chain(events.try_iter()) {
                // How a violation is shown depends on the verdict.
                if matches!(event.what, What::Violation { .. }) {
                    return output.flush();
                }
                self.print(&[event], output);
                self.streamed += 1;
            }
            output.flush();
        }
    }

    /// Prints the part of the finished trace that has not been streamed.
    pub(super) fn finish(&self, trace: &[Event], output: &mut Output) {
        if self.is_wanted {
            self.print(trace.get(self.streamed..).unwrap_or_default(), output);
        }
    }

    fn print(&self, events: &[Event], output: &mut Output) {
        if self.is_json {
            events.iter().filter(|event| event.what.is_in_json()).for_each(|event| output.json(event));
        } else {
            render::trace(output, events);
        }
    }
}
