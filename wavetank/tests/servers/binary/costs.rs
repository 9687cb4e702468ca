//! What makes runs cheaper does not change them.

use std::collections::BTreeSet;

use super::{program, single_store, store};
use crate::{
    report::assert_contains,
    subject::{KILL, WAIT},
};

const COPY: &str = "copy_client: true";

#[test]
fn copies_of_a_client_give_the_same_runs() {
    // Each copy needs the descriptors and the waiting thread of the original.
    let prologue = "import os, sys, threading
reader, writer = os.pipe()
def pass_on():
    while True:
        os.write(writer, os.read(0, 4096))
threading.Thread(target=pass_on).start()
sys.stdin = open(reader)";
    let [started, copied] = [store(""), store("").with(COPY)].map(|it| it.with_prologue(prologue).explore(2));
    assert_eq!(started.passes().summary()["hash"], copied.passes().summary()["hash"]);
}

#[test]
fn copies_share_only_the_random_numbers_of_the_start() {
    let prologue = "import os, select, sys
print('early', os.urandom(8).hex(), file=sys.stderr)
select.select([0], [], [])
print('late', os.urandom(8).hex(), file=sys.stderr)";
    for (subject, expected) in [(single_store(""), [2, 2]), (single_store("").with(COPY), [1, 2])] {
        let log = subject.with_prologue(prologue).play(&[WAIT, KILL]).passes().log_of(1);
        let distinct = |word| BTreeSet::from_iter(log.lines().filter(|line| line.starts_with(word))).len();
        assert_eq!(["early", "late"].map(distinct), expected, "{log}");
    }
}

#[test]
fn a_client_whose_starts_differ_is_not_copied() {
    store("").with(COPY).with(r#"client_env: {"SERVER": "{id}"}"#).start().is_rejected(&["placeholders"]);
    let dials = "import _socket; _socket.socket().connect_ex(('127.0.0.1', 7000))";
    store("").with(COPY).with_prologue(dials).start().is_rejected(&["uses no network"]);
    let dials = "import _socket; _socket.socket(_socket.AF_UNIX).connect_ex('/data/socket')";
    store("").with(COPY).with_prologue(dials).start().is_rejected(&["uses no network"]);
}

#[test]
fn a_forecast_write_never_overfills_its_socket() {
    let source = r#"void run(void) {
        char bytes[300];
        struct sockaddr_in n1 = {AF_INET, htons(7001), {htonl(0x0a000001)}};
        int own = socket(AF_INET, SOCK_STREAM, 0);
        if (bind(own, (void *)&n1, sizeof n1) == 0 && listen(own, 1) == 0) pause();
        usleep(100000);
        connect(own, (void *)&n1, sizeof n1);
        fcntl(own, F_SETFL, O_NONBLOCK);
        assert(write(own, (char *)8, 1) < 0 && errno == EFAULT);
        while (write(own, bytes, sizeof bytes) > 0);
        assert(errno == EAGAIN);
    }"#;
    program(source).on("voters: 2").start().passes().shows(&["done"]);
}

#[test]
fn the_summary_names_a_client_that_takes_most_of_the_time() {
    let subject = single_store("").with_prologue("sum(range(100_000_000))");
    let summary = subject.screen(&["explore", "--seeds=1"]);
    assert_contains(&summary, &["the client took", "copy_client"]);
}

#[test]
fn a_short_write_of_the_client_may_follow_one_that_fills_its_pipe() {
    single_store("")
        .with_prologue(r"import os; os.write(1, b' ' * 131072); os.write(1, b'\n')")
        .start()
        .passes();
}

#[test]
fn a_frequent_call_keeps_its_registers() {
    let source = r#"void run(void) {
        for (long i = 0; i < 99; i++) {
            long id, kept = i;
            double vector = i;
            __asm__ volatile("nop; mov $39, %%eax; syscall" : "=&a"(id), "+d"(kept), "+x"(vector) :: "rcx", "r11");
            assert(id == getpid() && kept == i && vector == i);
            register long r8 __asm__("r8") = 0;
            __asm__ volatile("mov $39, %%eax; mov $39, %%r8d; syscall" : "+r"(r8) :: "rax", "rcx", "r11");
            assert(r8 == 39);
        }
    }"#;
    program(source).start().passes().shows(&["done"]);
}
