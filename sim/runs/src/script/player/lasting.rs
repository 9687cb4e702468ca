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

/// The same for an open load. Requests at this interval are a burst.
const MIN_INTERVAL: Span = Span::from_micros(1);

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
        // The number of senders depends on timing, which must not decide whether a script is valid.
        let requested = self.cluster.clients() - self.cluster.senders();
        let room = MAX_NAMED.saturating_sub(requested as u64);
        possible(
            (1..=room).contains(&clients),
            "expected at least 1 new client, and at most 9 clients in all",
        )?;
        let cluster = self.cluster.options();
        let pause = pause.unwrap_or(cluster.tick.max(MIN_PAUSE));
        possible(MIN_PAUSE <= pause, "expected a pause of at least 1ms")?;
        let options = ClientOptions {
            retry_after: cluster.heartbeat_interval(),
            think_min: pause,
            think_mean: pause,
            ..self.background_client(reads)
        };
        (0..clients).try_for_each(|_| self.act(Action::AddClient(options.clone())))
    }

    pub(super) fn start_open_load(&mut self, interval: Span, requests: Option<u64>, reads: bool) -> Played {
        possible(MIN_INTERVAL <= interval, "expected an interval of at least 1us")?;
        possible(requests != Some(0), "expected at least 1 request")?;
        // Each open request has a client of its own, and thousands of those are slow to simulate.
        const MAX_BURST: u64 = 2_000;
        let is_burst = interval < Span::from_micros(100);
        possible(
            !is_burst || requests.is_some_and(|requests| requests <= MAX_BURST),
            "expected at most 2000 `requests`, or an interval of at least 100us",
        )?;
        let usual = self.background_client(reads);
        self.act(Action::AddClient(ClientOptions {
            interval: Some(interval),
            operations: requests.unwrap_or(u64::MAX),
            // Retries would raise the rate, so a request is only repeated after a refusal.
            retry_after: usual.timeout,
            attempts: self.cluster.options().servers(),
            ..usual
        }))
    }

    /// A client that keeps writing or reading one key.
    fn background_client(&self, reads: bool) -> ClientOptions {
        ClientOptions {
            keys: 1,
            read_percent: if reads { 100 } else { 0 },
            cas_percent: 0,
            append_percent: 0,
            operations: u64::MAX,
            attempts: u64::MAX,
            tries_every_server: true,
            ..self.cluster.options().clients.first().cloned().unwrap_or_default()
        }
    }

    pub(super) fn stop_load(&mut self) -> Played {
        let background = self.scene().background();
        let is_running = background.clone().any(|client| !self.cluster.client(client).is_done());
        background.for_each(|client| self.cluster.stop_client(client));
        possible(is_running, "no background client is running")
    }
}
