//! The steps whose effect lasts while later steps run: filters for messages, and background clients.

use super::{Action, Messages, Played, Player, Span, possible};
use wavetank_engine::{
    environment::{
        client::ClientOptions,
        network::{Filter, Interceptor, Treatment},
    },
    language::MAX_NAMED,
};

/// Without a pause, a client could keep time from passing.
const MIN_PAUSE: Span = Span::from_millis(1);

impl Player {
    pub(super) fn interceptor(&mut self) -> &mut Interceptor {
        self.cluster.interceptor_mut().get_or_insert_default()
    }

    pub(super) fn add_rule(&mut self, messages: &Messages, treatment: Treatment) -> Played {
        let filter = self.scene().filter(messages)?;
        let step = self.number;
        self.interceptor().add_rule(filter.clone(), treatment, step);
        self.treat_queued(&[filter])
    }

    pub(super) fn lift(&mut self, messages: &Messages) -> Played {
        let filter = self.scene().filter(messages)?;
        let lifted = self.interceptor().lift(&filter);
        possible(!lifted.is_empty(), "no such filter of `keep_dropping` or `keep_holding` is in force")?;
        self.treat_queued(&lifted)
    }

    /// Applies the filters that are now in force to the queued messages that match one of these.
    fn treat_queued(&mut self, changed: &[Filter]) -> Played {
        let queued = self.cluster.network().in_flight().cloned().collect::<Vec<_>>();
        for message in queued {
            let ends = [message.from, message.to];
            let kind = message.payload.kind();
            if !changed.iter().any(|filter| filter.matches(ends, kind)) {
                continue;
            }
            match (self.interceptor().treat(ends, kind), message.held) {
                (Some(Treatment::Drop), _) => self.act(Action::Drop(message.id))?,
                (Some(Treatment::Hold), false) => self.act(Action::Hold(message.id))?,
                (None, true) => self.act(Action::Release(message.id))?,
                (Some(Treatment::Hold), true) | (None, false) => (),
            }
        }
        Ok(())
    }

    pub(super) fn start_load(&mut self, clients: u64, pause: Option<Span>, reads: bool) -> Played {
        let room = MAX_NAMED.saturating_sub(self.cluster.clients() as u64);
        possible(
            (1..=room).contains(&clients),
            "expected at least 1 new client, and at most 9 clients in all",
        )?;
        let cluster = self.cluster.options();
        let pause = pause.unwrap_or(cluster.tick.max(MIN_PAUSE));
        possible(MIN_PAUSE <= pause, "expected a pause of at least 1ms")?;
        let options = ClientOptions {
            keys: 1,
            read_percent: if reads { 100 } else { 0 },
            cas_percent: 0,
            append_percent: 0,
            retry_after: cluster.tick * cluster.raft.heartbeat_ticks,
            think_min: pause,
            think_mean: pause,
            operations: u64::MAX,
            attempts: u64::MAX,
            tries_every_server: true,
            ..cluster.clients.first().cloned().unwrap_or_default()
        };
        for _ in 0..clients {
            self.act(Action::AddClient(options.clone()))?;
            self.past.background.push(self.cluster.clients() - 1);
        }
        Ok(())
    }

    pub(super) fn stop_load(&mut self) -> Played {
        let is_running = self.past.background.iter().any(|client| !self.cluster.client(*client).is_done());
        self.past.background.iter().for_each(|client| self.cluster.stop_client(*client));
        possible(is_running, "no background client is running")
    }
}
