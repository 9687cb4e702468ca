//! Translates inputs to records, and records to events.

use std::iter;

use serde::Deserialize;
use serde_json::json;
use wavetank_process::{
    preemption::{Hold, Preempted},
    raft_core::NodeId,
    service::{Arguments, Ending, StackFrame, Thread},
};

use super::record::{Order, Record, Report, outcome, source, status};
use crate::{
    messages::{Change, Sample, ServiceEvent, ServiceInput, Source, State},
    parts::{lossy, take_number, take_part},
    start::{MAX_MEMORY, Start},
};

/// The data of [`Report::Preemption`].
#[derive(Default, Deserialize)]
#[serde(default)]
struct PreemptionNews {
    places: Vec<String>,
    preempted: Vec<Preempted>,
}

fn settings_of(start: &Start<'_>) -> Vec<u8> {
    let numbers = [
        start.id.number(),
        start.founders as u64,
        start.snapshot_entries(),
        start.snapshots.keep_entries_behind_snapshot,
        start.delay,
        *MAX_MEMORY,
        start.only_declares.into(),
    ];
    let mut data = numbers.map(u64::to_le_bytes).concat();
    serde_json::to_writer(&mut data, &start.details).expect("they have no map");
    data
}

pub(super) fn record_of(input: ServiceInput<'_>, now: u64) -> Record<Order> {
    match input {
        ServiceInput::Start(start) => Record::new(Order::Start, now, start.seed, settings_of(start)),
        ServiceInput::Wake => Record::new(Order::Timer, now, 0, []),
        ServiceInput::Synced { ticket, result } => {
            Record::new(Order::Synced, now, ticket, result.to_le_bytes())
        }
        ServiceInput::Call { number, arguments, timeout } => {
            let Arguments { name, key, value, client, sequence, choice, .. } = arguments;
            let request = json!({
                "Call": number,
                "Choice": choice,
                "Client": client,
                "Key": key,
                "Operation": name,
                "Sequence": sequence,
                "Timeout": timeout,
                "Value": value,
            });
            Record::new(Order::Request, now, 0, request.to_string())
        }
        ServiceInput::Change(Change::Add, id) => Record::new(Order::AddMember, now, id.number(), []),
        ServiceInput::Change(Change::Remove, id) => Record::new(Order::RemoveMember, now, id.number(), []),
        ServiceInput::Hold(Hold::At(place)) => Record::new(Order::Hold, now, 0, &**place),
        ServiceInput::Hold(&Hold::In(class, seed)) => {
            Record::new(Order::Hold, now, seed << u8::BITS | (class as u64 + 1), [])
        }
        ServiceInput::Resume => Record::new(Order::Resume, now, 0, []),
        ServiceInput::Terminate => Record::new(Order::Terminate, now, 0, []),
    }
}

/// Returns `None` for a record that only concerns the kernel.
pub(super) fn event_of(record: Record<Report>) -> Option<ServiceEvent> {
    let Record { kind, first, second, .. } = record;
    Some(match kind {
        Report::Idle => ServiceEvent::Idle { timer: (second != 0).then_some(first), is_midway: false },
        Report::Recorded => ServiceEvent::Recorded(first, record.text()),
        Report::Finding => ServiceEvent::Found(first, serde_json::from_slice(&record.data).ok()?),
        Report::Finished => {
            let ending = match second {
                outcome::SUCCEEDED => Ending::Succeeded(record.text()),
                outcome::REFUSED => Ending::Refused,
                _ => Ending::Unknown(record.text()),
            };
            ServiceEvent::Finished(first, ending)
        }
        Report::MemberAdded => ServiceEvent::Changed(Change::Add, NodeId::new(first)?),
        Report::MemberRemoved => ServiceEvent::Changed(Change::Remove, NodeId::new(first)?),
        Report::Status => ServiceEvent::Status(Sample {
            is_leader: second & status::IS_LEADER != 0,
            applied: first,
            state: (second & status::HAS_STATE != 0).then_some(State(record.data)),
        }),
        Report::Preemption => {
            let PreemptionNews { places, preempted } =
                serde_json::from_slice(&record.data).unwrap_or_default();
            ServiceEvent::Holds { places, preempted }
        }
        Report::Log => {
            let source = match first {
                source::SERVICE => return Some(ServiceEvent::Printed(Source::Server, record.data)),
                source::REQUEST => Source::Request,
                source::SHUTDOWN => Source::Shutdown,
                _ => Source::Status,
            };
            ServiceEvent::Log(source, record.text())
        }
        Report::Fact => ServiceEvent::Facts(record.text()),
        Report::Stack => ServiceEvent::Stack(first),
        Report::Unsupported => ServiceEvent::Unsupported(record.text()),
        Report::Declaration => ServiceEvent::Declaration(record.data),
        Report::Warning => ServiceEvent::UseInInit(record.text()),
        Report::Verdict => ServiceEvent::verdict(record.text()),
        _ => return None,
    })
}

fn take_frame(data: &mut &[u8]) -> Option<StackFrame> {
    Some(StackFrame {
        function: lossy(take_part(data)?),
        location: lossy(take_part(data)?),
        is_own: take_number(data)? != 0,
    })
}

/// Reads the data of [`Report::Goroutines`].
pub(super) fn threads_in(mut data: &[u8]) -> Vec<Thread> {
    let data = &mut data;
    let take_thread = || {
        Some(Thread {
            name: format!("goroutine {}", take_number(data)?),
            state: lossy(take_part(data)?),
            waits_for_lock: take_number(data)? != 0,
            since: take_number(data)?,
            frames: take_part(data).map(|mut frames| iter::from_fn(|| take_frame(&mut frames)).collect())?,
        })
    };
    iter::from_fn(take_thread).collect()
}
