//! Crashes are read from real output, and from edge cases.

use std::time::Duration;

use wavetank_process::log_line::{template_of, without_colours};

use super::*;

/// What real runtimes and loggers have printed. `quality/logs/record` writes this file.
const RECORDED: &str = include_str!("../../../../quality/logs/printed.txt");

fn crash_after(lines: &[PrintedLine<'_>]) -> CrashInfo {
    exit_in(&[], lines)
}

/// Functions that begin with `log.` or `os.` are not the program's own.
fn exit_in(functions: &[&str], lines: &[PrintedLine<'_>]) -> CrashInfo {
    let is_own = |name: &str| !name.starts_with("log.") && !name.starts_with("os.");
    let cause = Cause::read(lines, &Stack::new(functions.iter().map(|name| (*name, is_own(name)))));
    let mut crash = CrashInfo { report: cause.describe(), ..CrashInfo::default() };
    cause.identify(&Death::Exit(1), &mut crash);
    crash
}

/// Each text is one write, with the milliseconds between it and the end.
fn writes<'t>(texts: &[(u64, &'t str)]) -> Vec<PrintedLine<'t>> {
    let lines = |(age, text): &(u64, &'t str)| {
        let age = Duration::from_millis(*age);
        text.lines().enumerate().map(move |(line, text)| PrintedLine { text, age, begins_write: line == 0 })
    };
    texts.iter().flat_map(lines).collect()
}

fn crash(printed: &str) -> CrashInfo {
    crash_after(&PrintedLine::all_in(&without_colours(printed)))
}

fn identity(crash: &CrashInfo) -> String {
    let place = crash.place.as_deref().map(template_of);
    format!("{:?}", (place, &crash.function, &crash.caller, template_of(&crash.whole_error), &crash.context))
}

fn shown_frames(crash: &CrashInfo) -> Vec<&str> {
    crash.report.lines().skip(1).map(|line| line.split_once(": ").unwrap().1).collect()
}

#[test]
fn real_output_gives_the_first_cause_and_a_stable_identity() {
    let samples = Vec::from_iter(RECORDED.split("=== ").skip(1));
    assert!(20 < samples.len());
    for sample in samples {
        let [heading, first, again, other] = sample.split("\n--- run\n").collect::<Vec<_>>()[..] else {
            panic!("{sample}")
        };
        let kind = heading.split(':').next().unwrap();
        assert_eq!(
            Cause::read(&PrintedLine::all_in(first), &Stack::default()).is_uncaught,
            kind == "uncaught",
            "{heading}"
        );
        let [first, again, other] = [first, again, other].map(crash);
        assert_eq!(identity(&first), identity(&again), "{heading}");
        assert_ne!(identity(&first), identity(&other), "{heading}");
        assert!(
            kind == "unknown" || first.whole_error.contains("snapshot is missing"),
            "{heading}: {first:?}"
        );
        let place = format!("{:?} {:?}", first.place, first.function);
        assert!(kind != "uncaught" || place.contains("load"), "{heading}: {place}");
    }
}

#[test]
fn a_cause_counts_however_many_lines_follow_it() {
    let tail = String::from_iter(('g'..='z').map(|part| format!("closing part {part}\n")));
    for frame in ["{}\nbye", "{}\nFATAL exiting", "ERROR no metrics\nINFO {}", "ERROR {}\nERROR exiting"]
        .into_iter()
        .chain([&*format!("{{}}\n{tail}"), &format!("{tail}{{}}\n{tail}")])
    {
        let [one, other] = ["no port", "bad log"].map(|cause| identity(&crash(&frame.replace("{}", cause))));
        assert_ne!(one, other, "{frame}");
    }
}

#[test]
fn an_error_counts_after_a_slow_shutdown_but_not_long_before() {
    let after = |text, seconds| {
        let cause = PrintedLine { text, age: Duration::from_secs(seconds), begins_write: true };
        identity(&crash_after(&[
            cause,
            PrintedLine { text: "ERROR terminated", age: Duration::ZERO, ..cause },
        ]))
    };
    assert_ne!(after("ERROR no port", 3), after("ERROR bad log", 3));
    assert_eq!(after("ERROR no port", 60), after("ERROR bad log", 60));
}

const NOISE: [&[(u64, &str)]; 4] = [
    &[],
    &[(3_000, "[ERROR] failed to heartbeat"), (40, "[WARN] failed to contact"), (0, "[INFO] election won")],
    &[(900, "[ERROR] failed to decode"), (30, "a line without a level"), (20, "[ERROR] failed to decode")],
    &[(500, "[WARN] stepping down"), (0, "[WARN] stepping down"), (0, "[INFO] starting")],
];

#[test]
fn where_the_function_is_known_only_it_and_its_error_count() {
    let traceback = "Traceback (most recent call last):\n  File \"s.py\", line 2, in <module>\nKeyError: 3";
    for (stack, last_writes) in [
        (
            &["os.Exit", "log.Fatalf", "main.(*fsm).Apply", "main.run"][..],
            &[(0, "bad entry\n\tcause: {}")][..],
        ),
        (&["os.Exit", "log.Fatal", "main.main"], &[(0, "{}")]),
        (&["apply", "main"], &[(0, "ERROR {}"), (0, "INFO closing")]),
        (&["ovs_fatal", "apply", "main"], &[(0, "{}"), (0, "FATAL exiting")]),
        (&["Py_Exit"], &[(0, traceback), (0, "  note: {}")]),
        (&["Py_Exit"], &[(2_000, traceback), (2_000, "{}"), (0, "INFO the last thread has ended")]),
    ] {
        let identify = |noise: &[(u64, &str)], cause| {
            let texts =
                Vec::from_iter(last_writes.iter().map(|(age, text)| (*age, text.replace("{}", cause))));
            let noise = noise.iter().map(|(age, text)| (age + last_writes[0].0, *text));
            let all = Vec::from_iter(noise.chain(texts.iter().map(|(age, text)| (*age, &**text))));
            identity(&exit_in(stack, &writes(&all)))
        };
        for noise in NOISE {
            assert_eq!(identify(noise, "bad log"), identify(&[], "bad log"), "{stack:?}");
            assert_ne!(identify(noise, "bad log"), identify(noise, "no port"), "{stack:?}");
        }
    }
}

#[test]
fn an_exit_is_placed_in_the_first_function_that_does_more_than_exit() {
    for (stack, place) in [
        (
            &["os.Exit", "log.Fatal", "a.b/db.(*Log).read.func2", "main.main"][..],
            "in db.Log.read from main.main",
        ),
        (
            &["go.uber.org/zap/zapcore.(*Entry).Write", "go.uber.org/zap.(*Logger).Fatal", "main.load"],
            "in main.load",
        ),
        (&["vlog_fatal_valist", "die", "apply.isra.0", "run.cold"], "in apply from run"),
        (&["db::load::{{closure}}", "db::main"], "in db::load from db::main"),
    ] {
        assert_eq!(exit_in(stack, &writes(&[(0, "EOF")])).context.unwrap(), [place]);
    }
}

#[test]
fn an_earlier_error_counts_if_the_exit_may_only_complete_a_shutdown() {
    for (stack, last_write) in [
        (&["main"][..], (0, "ERROR the server has failed")),
        (&["os__exit", "_PyEval_EvalFrameDefault"], (0, "ERROR the server has failed")),
        (&["stop", "main"], (0, "ERROR terminated with code 1")),
        (&["stop", "main"], (1_000, "INFO closing")),
    ] {
        let after =
            |earlier: &[(u64, &str)]| identity(&exit_in(stack, &writes(&[earlier, &[last_write]].concat())));
        let cause = (3_000, "ERROR bad log");
        assert_ne!(after(&[cause]), after(&[(3_000, "ERROR no port")]), "{stack:?}");
    }
}

#[test]
fn a_cause_counts_although_other_lines_or_a_short_wait_follow_it() {
    let generic = (0, "ERROR the node cannot continue");
    for (stack, texts) in [
        (&["main"][..], &[(400, "ERROR {}"), (200, "ERROR {}"), (0, "FATAL giving up")][..]),
        (&["load", "main"], &[(5, "{}")]),
        (&["load", "main"], &[(2, "ERROR {}"), generic]),
        (&["load", "main"], &[(0, "ERROR {}"), (0, "INFO closing"), generic]),
        (&["load", "main"], &[(0, "WARN {}"), generic]),
        (&["log.Fatal", "main.main"], &[(1, "ERROR {}"), (0, "exiting")]),
        (&["log.Fatal", "main.load"], &[(2_000, "ERROR {}"), (0, "exiting")]),
    ] {
        let [one, other] = ["bad log", "no port"].map(|cause| {
            let texts = Vec::from_iter(texts.iter().map(|(age, text)| (*age, text.replace("{}", cause))));
            identity(&exit_in(
                stack,
                &writes(&Vec::from_iter(texts.iter().map(|(age, text)| (*age, &**text)))),
            ))
        });
        assert_ne!(one, other, "{stack:?} {texts:?}");
    }
}

#[test]
fn a_signal_keeps_its_own_function_and_a_logged_assertion() {
    let killed = |signal: &str, function: &str, printed: &[(u64, &str)]| {
        let stack = Stack::new([(function, true), ("apply", true)].into_iter());
        let mut crash = CrashInfo::default();
        Cause::read(&writes(printed), &stack).identify(&Death::Signal(signal.to_owned()), &mut crash);
        identity(&crash)
    };
    for signal in ["SIGSEGV", "SIGABRT"] {
        assert_ne!(killed(signal, "txn_abort", &[]), killed(signal, "snapshot_abort", &[]));
        let [one, other] =
            ["ERROR no log", "ERROR no term"].map(|line| killed(signal, "check", &[(0, line)]));
        assert_ne!(one, other);
    }
}

#[test]
fn an_uncaught_exception_is_recognised_in_any_shape() {
    let group = "  + Exception Group Traceback (most recent call last):
  |   File \"s.py\", line 13, in <module>
  | ExceptionGroup: unhandled errors in a TaskGroup (2 sub-exceptions)
  +-+---------------- 1 ----------------
    | Traceback (most recent call last):
    |   File \"s.py\", line 4, in close
    | ValueError: not closed
    +---------------- 2 ----------------
    | Traceback (most recent call last):
    |   File \"s.py\", line 7, in flush
    | OSError: no file
    +------------------------------------";
    assert_eq!(crash(group).error, "ValueError: not closed");
    for (printed, is_uncaught) in [
        (group, true),
        (&group.replace("<module>", "handle"), false),
        ("s.js:1\nthrow 'not closed'\n^\nnot closed\nNode.js v18.19.0", true),
        ("Error: not closed\n    at close (s.js:1:9)\nNode.js v18.19.0", true),
        ("Error: not closed\n    at close (s.js:1:9)", false),
        ("Exception in thread \"main\" java.lang.OutOfMemoryError", true),
        ("fatal error: not closed", false),
    ] {
        assert_eq!(has_uncaught(&PrintedLine::all_in(printed)), is_uncaught, "{printed}");
    }
}

#[test]
fn an_error_of_several_lines_is_named_by_its_first_line() {
    let go = ("panic: {}", "\ngoroutine 1 [running]:\nmain.must()\n\t/my/a.go:4\nmain.load()\n\t/my/a.go:9");
    let node = ("r.js:4\nthrow error\n^\nError: {}", "    at must (r.js:4:9)\n    at load (r.js:8:1)");
    let java = ("Exception in thread \"main\" Bad: {}", "\tat a.B.must(B.java:4)\n\tat a.B.load(B.java:9)");
    let long = "\tdetail\n".repeat(100);
    let for_all =
        [go, node, java].into_iter().flat_map(|runtime| [(runtime, "\tIOError: wrapped"), (runtime, &long)]);
    let for_go = [(go, "\tCaused by: EOF"), (go, "\tat c.D.remote(D.java:1)\n\tend of the reply")];
    for ((first_line, stack), later_lines) in for_all.chain(for_go) {
        let [one, other] = ["no table", "bad entry"]
            .map(|cause| crash(&format!("{}\n{later_lines}\n{stack}", first_line.replace("{}", cause))));
        assert!(one.error.ends_with(": no table"), "{one:?}");
        assert_eq!(one.caller.as_deref(), Some("load"), "{one:?}");
        assert_ne!(identity(&one), identity(&other));
    }
}

#[test]
fn the_frames_of_a_logger_are_not_the_place() {
    let native = ["0x1f0", "google::LogMessage::Fail", "load", "main"].map(str::to_owned);
    assert_eq!(Site::of_functions(&native, false).unwrap().place, "load");
    let go = "no wal\ngoroutine 1 [running]:\nos.Exit(0x1)\n\tos/proc.go:62\nmain.load.(*Logger).Fatal.func1()\n\t/zl/log.go:3\n\
              a.b/zl.(*Event).Msg()\n\t/zl/event.go:9\nmain.load()\n\t/my/main.go:7";
    assert_eq!(crash(go).function.as_deref(), Some("load"));
}

#[test]
fn damaged_output_is_read_without_a_panic() {
    let lines = Vec::from_iter(RECORDED.lines());
    let mut random = (0_u64..).map(|count| xxh3_64(&count.to_le_bytes()) as usize);
    let mut below = |bound: usize| random.next().unwrap() % bound;
    for _ in 0..1_000 {
        let mut letters = Vec::from_iter(lines[below(lines.len() - 8)..][..1 + below(8)].join("\n").chars());
        for _ in 0..below(8) {
            letters.insert(below(letters.len() + 1), ['\n', 'ü', ' ', '"', '=', '/', '\t', ':'][below(8)]);
        }
        let text = String::from_iter(&letters[..below(letters.len() + 1)]);
        assert!(crash(&text).context.is_some_and(|context| context.len() <= MAX_CONTEXT + 1));
    }
}

#[test]
fn the_error_and_its_place_are_found_in_the_reports_of_usual_runtimes() {
    let python = "Traceback (most recent call last):\n  File \"r.py\", line 9, in <module>\n    f()\n  \
                      File \"r.py\", line 4, in f\n    raise KeyError(3)\nKeyError: 3\n";
    let node = "r.js:4\n  throw new TypeError('x');\n  ^\n\nTypeError: x\n    at f (r.js:4:9)\n    \
                    at g (r.js:8:1)\n\nNode.js v18.19.0\n";
    let go = "panic: no entry\n\ngoroutine 1 [running]:\nmain.f()\n\t./r.go:4 +0x27\nmain.main()\n\t./r.go:8\n\
                  lib.Run()\n\t/lib/run.go:2\n";
    let rust = "thread 'main' panicked at r.rs:4:5:\nno entry\nnote: run with `RUST_BACKTRACE=1`\n";
    for (report, error, frames) in [
        (python, "KeyError: 3", &["File \"r.py\", line 4, in f", "File \"r.py\", line 9, in <module>"][..]),
        (node, "TypeError: x", &["f (r.js:4:9)", "g (r.js:8:1)"]),
        (go, "panic: no entry", &["./r.go:4 +0x27", "./r.go:8"]),
        (rust, "no entry", &["r.rs:4:5"]),
        ("a log\nI have had enough\n", "I have had enough", &[]),
    ] {
        let words = crash(report);
        assert_eq!(words.error, error);
        assert_eq!(shown_frames(&words), frames);
    }
}

#[test]
fn the_caller_of_a_shared_helper_is_named_without_numbers() {
    let go = |rest| format!("panic: x\n\ngoroutine 8 [running]:\nmain.must(...)\n\t/my/a.go:4\n{rest}");
    let python = "  File \"r.py\", line 9, in save\n  File \"r.py\", line 4, in must\nKeyError: 3";
    for (report, caller) in [
        (&*go("a.b/wal.(*Log).save.func2()\n\t/wal/b.go:9 +0x1"), Some("save")),
        (&go("wavetank/service.(*driver).serve()\n\t/w/service/b.go:9"), None),
        (&go("\ngoroutine 9 [select]:\nmain.other()\n\t/my/b.go:9"), None),
        (python, Some("save")),
        ("TypeError: x\n    at must (r.js:4:9)\n    at Log.save (r.js:8:1)", Some("save")),
        ("IOException\n\tat a.B.must(B.java:4)\n\tat a.B.lambda$save$0(B.java:9)", Some("save")),
    ] {
        assert_eq!(crash(report).caller.as_deref(), caller, "{report}");
    }
}

#[test]
fn a_crash_in_go_is_placed_at_the_caller_of_loggers_and_of_the_standard_library() {
    const PANIC: &str = "panic: no entry\n\ngoroutine 8 [running]:\n";
    const EXIT: &str = "\ngoroutine 8 [running]:\nos.Exit(0x1)\n\t/go/src/os/proc.go:62 +0x1d\n";
    const PANICF: &str = "log.(*Logger).Panicf(0x1, {0x2?})\n\t/go/src/log/log.go:319 +0x89\n";
    const FATAL: &str = "log.Fatal({0x2?})\n\t/go/src/log/log.go:424 +0x5f\n";
    const TRIMMED: &str = "slices.Max[...](...)\n\tslices/sort.go:97\n";
    const AGAIN: &str = "panic({0x1?})\n\truntime/panic.go:783 +0x132\n";
    const HEAP: &str = "container/heap.Pop({0x1})\n\t/go/src/container/heap/heap.go:61\n";
    const LOGGER: &str = "a.b/zap.write()\n\t/zap/w.go:3\na.b/zap.(*Sugar).Panicf(...)\n\t/zap/s.go:7\n";
    const OWN: &str = "database/raft.(*Raft).step(0x1)\n\t/my/raft/raft.go:7 +0x17b\n\
                           created by database/raft.Make in goroutine 7\n\t/my/raft/raft.go:5\n";
    let own = ["/my/raft/raft.go:7 +0x17b", "/my/raft/raft.go:5"];
    for (parts, error, frames) in [
        (&[PANIC, PANICF, OWN][..], "panic: no entry", &own[..]),
        (&[PANIC, AGAIN, TRIMMED, HEAP, OWN], "panic: no entry", &own),
        (&[PANIC, PANICF, LOGGER, OWN], "panic: no entry", &own),
        (&["KeyError: earlier\nno entry\n", EXIT, FATAL, OWN], "no entry", &own),
        (&[EXIT, OWN], "", &own),
        (&[PANIC, HEAP], "panic: no entry", &["/go/src/container/heap/heap.go:61"]),
    ] {
        let words = crash(&parts.concat());
        assert_eq!(words.error, error);
        assert_eq!(words.function.as_deref().unwrap(), if frames == own { "step" } else { "Pop" });
        assert_eq!(shown_frames(&words), frames, "{parts:?}");
    }
}

#[test]
fn a_panic_in_the_library_of_rust_has_the_caller_that_its_backtrace_names() {
    const IN_LIBRARY: &str = "/rustc/0123abc/library/core/src/num/mod.rs:70:5";
    let caller = |place: &str, frames: &[&str]| {
        let frames = frames.iter().enumerate().map(|(number, frame)| format!("  {number}: {frame}\n"));
        let printed = format!(
            "thread 'main' panicked at {place}:\noverflow\nstack backtrace:\n{}",
            String::from_iter(frames)
        );
        let mut crash = CrashInfo::default();
        Cause::read(&PrintedLine::all_in(&printed), &Stack::default())
            .identify(&Death::Exit(101), &mut crash);
        crash.caller
    };
    let short = ["__rustc::rust_begin_unwind", "<u64 as core::iter::Sum>::sum", "kv::log::size", "kv::main"];
    assert_eq!(caller(IN_LIBRARY, &short).as_deref(), Some("kv::log::size"));
    assert_eq!(caller("src/log.rs:3:9", &short), None, "the position says enough");
    let full = [
        "    0x55d0 - <unknown>",
        "    0x55d1 - std[4f1c0a5e99b2d7e3]::panicking::begin",
        &format!("    0x55d2 - <kv::Id as core::cmp::Ord>::clamp::h00112233445566aa\n      at {IN_LIBRARY}"),
        "    0x55d3 - <kv[9a8b7c6d5e4f3a2b]::Log<[u8]>>::trim::h00112233445566aa",
    ];
    assert_eq!(caller(IN_LIBRARY, &full).as_deref(), Some("<kv::Log<[u8]>>::trim"));
}
