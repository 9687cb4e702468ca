//! A table of the properties of each step, used by scenario files, reports, the shrinker and model
//! checking.
//!
//! A new step does not compile without a row here, which forces a decision for each column.

use super::Step;

/// What a step is for. Reports name the faults that a failure needs, and show faults and orders first.
#[derive(Clone, Copy, PartialEq, Eq)]
enum Purpose {
    /// Something goes wrong.
    Fault,
    /// A clock or a disk is out of step. That is a fault too, but with manual scheduling it is how time passes
    /// and disks answer.
    Timing,
    /// An operator gives an order, or repairs something.
    Order,
    /// A client asks, messages arrive, or time passes.
    Routine,
}

/// Determines how the shrinker may change a step.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Shrinking {
    /// A client request. Any client may send one at any time.
    Request,
    /// An operator request or a fault that can be applied to any server at any time. It does not
    /// affect durable data.
    Repeatable,
    /// A server receives pending inputs, so `settle` can replace the step.
    Input,
    /// Time passes, or a timer fires.
    Time,
    /// Durable data is destroyed. No Raft tolerates that on more servers than a run allows, so the step is
    /// never copied, or moved to another server.
    Destroys,
    /// None of these. The step may be copied and moved.
    Other,
}

/// How long a step takes.
#[derive(Clone, Copy, PartialEq, Eq)]
enum Length {
    /// A single action that model checking can take in any state.
    Action,
    /// No time, so it can be taken together with other steps.
    Moment,
    /// It waits for what follows.
    Longer,
}

/// With which scheduling a step can be taken.
#[derive(Clone, Copy, PartialEq, Eq)]
enum Scheduling {
    Any,
    /// Not with manual scheduling, where time stands still.
    Automatic,
}

struct Row {
    name: &'static str,
    purpose: Purpose,
    shrinking: Shrinking,
    length: Length,
    scheduling: Scheduling,
}

macro_rules! table {
    ($($step:ident $name:literal $purpose:ident $shrinking:ident $length:ident $scheduling:ident $example:literal;)+) => {
        /// The name of each step, and an example for messages about steps that are written wrongly.
        const EXAMPLES: &[(&str, &str)] = &[$(($name, $example),)+];

        impl Step {
            fn row(&self) -> &'static Row {
                match self {
                    $(Self::$step { .. } => &Row {
                        name: $name,
                        purpose: Purpose::$purpose,
                        shrinking: Shrinking::$shrinking,
                        length: Length::$length,
                        scheduling: Scheduling::$scheduling,
                    },)+
                }
            }
        }
    };
}

table! {
    Campaign      "campaign"       Order   Other      Action Any       "campaign(n1)";
    Elect         "elect"          Order   Other      Longer Automatic "elect(server: n2, by: [n3])";
    Transfer      "transfer"       Order   Repeatable Action Any       "transfer(to: n3)";
    ForgetLeader  "forget_leader"  Order   Repeatable Action Any       "forget_leader(n2)";
    Unreachable   "unreachable"    Order   Repeatable Action Any       "unreachable(server: n3)";
    Update        "update"         Order   Repeatable Action Any       "update(server: n4)";
    Change        "change"         Order   Repeatable Action Any       "change(add: [n4])";
    Leave         "leave"          Order   Repeatable Action Any       "leave(leader)";
    Snapshot      "snapshot"       Order   Repeatable Action Any       "snapshot(n1)";
    Compact       "compact"        Order   Repeatable Action Any       "compact(n1)";
    Deliver       "deliver"        Routine Input      Moment Any       "deliver(kind: RequestVote, to: n2)";
    Redeliver     "redeliver"      Fault   Input      Moment Any       "redeliver(kind: AppendEntries, to: n2)";
    Drop          "drop"           Fault   Other      Moment Any       "drop(kind: Heartbeat, from: n1)";
    Duplicate     "duplicate"      Fault   Other      Moment Any       "duplicate(kind: AppendEntries, to: n2)";
    Hold          "hold"           Fault   Other      Moment Any       "hold(kind: AppendEntriesReply, from: n2)";
    Release       "release"        Order   Other      Moment Any       "release(kind: AppendEntriesReply, from: n2)";
    Delay         "delay"          Fault   Other      Moment Automatic r#"delay(kind: Heartbeat, by: "1s")"#;
    Partition     "partition"      Fault   Other      Moment Any       "partition([[n1, n2], [n3]])";
    Cut           "cut"            Fault   Other      Moment Any       "cut(from: n1, to: n2)";
    Mend          "mend"           Order   Other      Moment Any       "mend(from: n1, to: n2)";
    Heal          "heal"           Order   Other      Moment Any       "heal";
    Crash         "crash"          Fault   Repeatable Action Any       "crash(n1)";
    Stop          "stop"           Fault   Repeatable Moment Any       "stop(n1)";
    Terminate     "terminate"      Fault   Other      Moment Any       "terminate(n1)";
    LosePower     "lose_power"     Fault   Repeatable Action Any       "lose_power(n2, lost)";
    Restart       "restart"        Order   Other      Moment Any       "restart(n1)";
    ChangeVersion "change_version" Order   Other      Moment Any       "change_version(n1, 2)";
    Abandon       "abandon"        Fault   Other      Moment Any       "abandon(n2)";
    BackUp        "back_up"        Order   Other      Moment Any       "back_up(n2)";
    Mistake       "mistake"        Fault   Destroys   Moment Any       "mistake(n2, empty_disk)";
    Correct       "correct"        Order   Other      Moment Any       "correct(n2)";
    Pause         "pause"          Fault   Other      Moment Any       "pause(n1)";
    Preempt       "preempt"        Fault   Other      Moment Any       r#"preempt(n1, "Start+7")"#;
    Resume        "resume"         Order   Other      Moment Any       "resume(n1)";
    Wake          "wake"           Routine Time       Moment Any       "wake(n1)";
    Stall         "stall"          Fault   Other      Moment Automatic "stall(n3, 1)";
    Complete      "complete"       Timing  Input      Moment Any       "complete(n3, 2)";
    Busy          "busy"           Fault   Repeatable Moment Any       "busy(n2, 10)";
    Slow          "slow"           Fault   Other      Moment Automatic r#"slow(n2, "20ms")"#;
    Skew          "skew"           Timing  Time       Moment Any       "skew(server: n2, ppm: 50000)";
    Fail          "fail"           Fault   Repeatable Moment Any       "fail(n1, sync)";
    Fill          "fill"           Fault   Repeatable Moment Any       "fill(n1)";
    Tear          "tear"           Fault   Other      Moment Any       "tear(n3, 40)";
    Rot           "rot"            Fault   Destroys   Moment Any       "rot(n1, bit(40))";
    Damage        "damage"         Fault   Destroys   Moment Any       "damage(n2, lost_disk)";
    MendDisk      "mend_disk"      Order   Other      Moment Any       "mend_disk(n1)";
    Put           "put"            Routine Request    Action Any       r#"put(key: "x", value: "1")"#;
    Get           "get"            Routine Request    Action Any       r#"get(key: "x")"#;
    Cas           "cas"            Routine Request    Action Any       r#"cas(key: "x", expected: "1", value: "2")"#;
    Append        "append"         Routine Request    Action Any       r#"append(key: "x", value: "1")"#;
    Ask           "ask"            Routine Request    Action Any       r#"ask(command: "take 1")"#;
    Retry         "retry"          Routine Request    Action Any       "retry(to: n2)";
    Choose        "choose"         Routine Input      Moment Any       "choose([3, 0])";
    Together      "together"       Routine Other      Moment Any       "together([deliver(nth: 1), deliver(nth: 1)])";
    RunFor        "run_for"        Routine Time       Longer Any       r#"run_for("20ms")"#;
    RunUntil      "run_until"      Routine Other      Longer Automatic r#"run_until(condition: leader(n2), within: "1s")"#;
    RunUntilDisk  "run_until_disk" Routine Other      Longer Automatic r#"run_until_disk(server: n2, begins: "sync data/*.snap", within: "1s")"#;
    Settle        "settle"         Routine Input      Longer Any       "settle";
    SettleAmong   "settle_among"   Routine Input      Longer Any       "settle_among([n1, n2])";
    RunAmong      "run_among"      Routine Other      Longer Automatic "run_among(servers: [n1, n2], until: holds_log_of(n2, n1))";
    Recover       "recover"        Order   Other      Longer Any       "recover";
    Expect        "expect"         Routine Other      Longer Any       "expect(leader(n1))";
    ExpectRule    "expect_rule"    Routine Other      Longer Any       r#"expect_rule("catch-up-prompt", converged)"#;
    KeepDropping  "keep_dropping"  Fault   Other      Moment Automatic "keep_dropping(kind: Heartbeat, to: n3)";
    KeepHolding   "keep_holding"   Fault   Other      Moment Automatic "keep_holding(kind: InstallSnapshot)";
    Lift          "lift"           Order   Other      Moment Automatic "lift()";
    ResetCounts   "reset_counts"   Routine Other      Moment Any       "reset_counts";
    StartLoad     "start_load"     Routine Other      Moment Automatic r#"start_load(clients: 2, pause: "5ms")"#;
    StartOpenLoad "start_open_load" Routine Other     Moment Automatic r#"start_open_load(interval: "500us", requests: 200)"#;
    StopLoad      "stop_load"      Routine Other      Moment Automatic "stop_load";
}

impl Step {
    /// Returns the step's keyword in scenario files.
    pub fn name(&self) -> &'static str {
        self.row().name
    }

    /// Returns an example of the step with this name.
    pub fn example(name: &str) -> Option<&'static str> {
        EXAMPLES.iter().find(|(known, _)| *known == name).map(|(_, example)| *example)
    }

    /// Returns `true` if the whole step is a fault. A step such as `settle_among` is only partly a
    /// fault.
    pub fn is_fault(&self) -> bool {
        matches!(self.row().purpose, Purpose::Fault | Purpose::Timing)
    }

    /// Returns how the shrinker may change this step.
    pub fn shrinking(&self) -> Shrinking {
        self.row().shrinking
    }

    /// Returns `true` if this step is a single, instantaneous action, which model checking can
    /// take.
    pub fn is_single_action(&self) -> bool {
        self.row().length == Length::Action
    }

    /// Returns `true` if this step takes no time and can therefore be taken
    /// [together](Self::Together) with others.
    pub fn is_momentary(&self) -> bool {
        self.row().length != Length::Longer
    }

    /// Returns `true` if this step is impossible with manual scheduling.
    pub fn needs_automatic_scheduling(&self) -> bool {
        self.row().scheduling == Scheduling::Automatic
    }
}
