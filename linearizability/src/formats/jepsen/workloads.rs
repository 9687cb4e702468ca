//! Detects Maelstrom and Jepsen workloads that none of this crate's specifications can check.

use super::{
    super::{Contents, ReadError, ReadProblem},
    event::Process,
    scan::scan,
};

/// Why an operation with this function cannot be checked.
fn obstacle(function: &str) -> Option<&'static str> {
    Some(match function {
        "broadcast" => "Maelstrom's broadcast workload, which only requires eventual delivery",
        "echo" => "Maelstrom's echo workload, which is stateless",
        "generate" => "a unique-id workload, whose ids are unordered",
        "send" | "poll" | "assign" | "subscribe" => "a Kafka workload, in which polls may lag behind",
        _ => return None,
    })
}

/// The error for the first operation of such a workload. It tells more than any other error in the
/// text, because no correction of the file can help.
pub(super) fn refusal(text: &str) -> Option<ReadError> {
    let mut is_found = false;
    let scanned = scan(text, &mut Contents::default(), &mut |event| {
        let is_request = event.kind == "invoke" && event.process != Process::Nemesis;
        let Some(workload) = obstacle(&event.function).filter(|_| is_request) else { return Ok(()) };
        is_found = true;
        let expected = format!(
            "operations on registers, strings, locks, sets or queues; `:{}` belongs to {workload}. \
             That workload does not test linearizability, so use its own checker",
            event.function
        );
        Err(ReadProblem::Syntax { expected })
    });
    scanned.err().filter(|_| is_found)
}
