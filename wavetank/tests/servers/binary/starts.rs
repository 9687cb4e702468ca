//! Servers start as they are shipped: through wrappers and links, from unpacked packages, and with idle children.

use std::{fs, os::unix::fs::symlink};

use super::{program, single_store, unattended};
use crate::{
    report::text,
    subject::{GET, KILL, POWER_LOSS, PUT, Subject, WAIT},
};

fn with_command(subject: Subject, mounts: &str, executable: &str) -> Subject {
    subject
        .edited("mounts: {", &format!("mounts: {{{mounts}, "))
        .without("command")
        .with(&format!(r#"command: [{executable:?}, "serve"]"#))
}

#[test]
fn a_shell_wrapper_starts_the_server() {
    let subject = with_command(single_store(""), r#""/wrapper": "wrapper""#, "/wrapper");
    for interpreter in ["/bin/sh -e", "/usr/bin/env bash"] {
        subject.write("wrapper", format!("#!{interpreter}\nWORD=wrapped\nexec /app/store \"$@\" $WORD\n"));
        subject.play(&[WAIT, PUT, GET, "recover"]).passes().shows(&[r#"with ["wrapped"]"#]);
    }
}

#[test]
fn exec_keeps_only_what_linux_keeps() {
    let source = r#"void *wait_for_ever(void *unused) { eventfd_t count; eventfd_read(eventfd(0, 0), &count); }
    void run(void) {
        int *pid = (int *)map_file(PROT_READ | PROT_WRITE);
        if (getenv("AGAIN")) {
            assert(*pid == getpid() && *pid == gettid());
            assert(close(40) == 0 && close(41) < 0);
            assert(signal(SIGHUP, SIG_DFL) == SIG_IGN && signal(SIGINT, SIG_DFL) == SIG_DFL);
            return;
        }
        *pid = getpid();
        dup2(1, 40);
        dup3(1, 41, O_CLOEXEC);
        signal(SIGHUP, SIG_IGN);
        signal(SIGINT, exit);
        spawn(wait_for_ever);
        usleep(1000);
        assert(execl("/missing", "missing", NULL) < 0 && errno == ENOENT);
        execle("/proc/self/exe", "program", "serve", NULL, (char *[]){"AGAIN=1", 0});
        abort();
    }"#;
    program(source).start().passes().shows(&["done"]);
}

#[test]
fn a_restart_keeps_only_what_linux_keeps() {
    let source = r#"void run(void) {
        struct sockaddr_in address;
        int listener = socket(AF_INET, SOCK_STREAM, 0);
        listen(listener, 1);
        getsockname(listener, (void *)&address, &(socklen_t){sizeof address});
        struct stat status;
        fstat(open_file(0), &status);
        sync();
        char boot[37];
        fgets(boot, sizeof boot, fopen("/proc/sys/kernel/random/boot_id", "r"));
        printf("values %d %d %lu %s\n", getpid(), address.sin_port, status.st_ino, boot);
    }"#;
    let report = program(source).play(&[WAIT, KILL, POWER_LOSS]);
    let lines = report.passes().events("logged", "message");
    let starts = lines.iter().filter_map(|line| line.strip_prefix("values "));
    let starts = Vec::from_iter(starts.map(|values| Vec::from_iter(values.split(' '))));
    let kept = |start: usize| [0, 1, 2, 3].map(|nth| starts[start - 1][nth] == starts[start][nth]);
    assert_eq!(kept(1), [false, false, true, true], "after a kill: {starts:?}");
    assert_eq!(kept(2), [false, false, true, false], "after a power loss: {starts:?}");
}

#[test]
fn a_service_file_says_what_fork_does() {
    let source = r#"void run(void) {
        int ends[2];
        pipe(ends);
        int child = fork();
        close(ends[1]);
        printf("wait %d, ended %d\n", waitpid(child, 0, WNOHANG), poll(&(struct pollfd){ends[0]}, 1, 0));
    }"#;
    program(source).start().violates("Unsupported", &["fork: fails", "fork: idle"]);
    program(source)
        .with("fork: fails")
        .start()
        .passes()
        .shows(&["wait -1, ended 1"])
        .warns("could not start");
    program(source).with("fork: idle").start().passes().shows(&["wait 0, ended 0"]).warns("never ran");
}

#[test]
fn host_names_can_have_a_domain() {
    unattended("prints /etc/hosts")
        .with(r#"domain: "test""#)
        .start()
        .passes()
        .shows(&["10.0.0.2 n2.test n2"]);
}

const PRINTS_ITSELF: &str = r#"puts(realpath("/proc/self/exe", 0));"#;

#[test]
fn an_executable_behind_a_link_knows_its_real_folder() {
    let subject = with_command(
        program(&format!("void run(void) {{ {PRINTS_ITSELF} }}")),
        r#""/bin/db": "link""#,
        "/bin/db",
    );
    subject.link(&subject.path("program"), "mounted/inner/db");
    symlink(subject.path("mounted/inner/db"), subject.path("link")).unwrap();
    subject.start().passes().shows(&["/mounted/inner/db"]);
}

#[test]
fn links_lead_within_and_into_mounts() {
    let source = r#"void run(void) {
        assert(!strcmp(realpath("/mounted/links/letters", 0), "/mounted/letters"));
        assert(!strcmp(realpath("/mounted/outside", 0), "/mounted/outside"));
        assert(symlink("../mounted/links", "data/link") == 0 && getc(fopen("data/link/letters", "r")) == 'a');
        assert(open("/mounted/loop", O_RDONLY) < 0 && errno == ELOOP);
    }"#;
    let subject = program(source);
    symlink("../store.conf", subject.path("mounted/outside")).unwrap();
    symlink("loop", subject.path("mounted/loop")).unwrap();
    subject.start().passes().shows(&["done"]);
}

#[test]
fn a_package_can_be_mounted_at_the_root() {
    let source = r#"void run(void) {
        ITSELF
        assert(getc(fopen("/etc/db/defaults", "r")) == 'd' && opendir("/etc/db"));
        assert(getc(fopen("/store.conf", "r")) == '#');
        assert(creat("/var/state/log", 0600) >= 0 && access("/data/log", F_OK) == 0);
        assert(creat("/var/empty/log", 0600) >= 0);
        assert(creat("/etc/db/defaults", 0600) < 0 && errno == EROFS);
    }"#;
    let subject =
        with_command(program(&source.replace("ITSELF", PRINTS_ITSELF)), r#""/": "root""#, "/bin/db");
    for file in ["etc/db/defaults", "store.conf", "usr/bin/other", "var/other"] {
        subject.write(&format!("root/{file}"), "default");
    }
    subject.link(&subject.path("program"), "root/usr/bin/db");
    fs::create_dir(subject.path("root/var/empty")).unwrap();
    symlink("/usr/bin", subject.path("root/bin")).unwrap();
    symlink("/data", subject.path("root/var/state")).unwrap();
    subject.start().passes().shows(&["/usr/bin/db", "done"]);
}

#[test]
fn a_python_source_has_the_time_that_its_bytecode_records() {
    let subject = program(
        r#"void run(void) { struct stat it; stat("/mounted/a.py", &it); printf("at %ld.\n", it.st_mtime); }"#,
    );
    fs::File::create(subject.path("mounted/a.py")).unwrap().set_modified(std::time::UNIX_EPOCH).unwrap();
    subject.start().passes().shows(&["at 0."]);
}

#[test]
fn a_failed_start_names_its_likely_cause_and_nothing_harmless() {
    let source = r#"void run(void) { fopen("/bin/sh", "r"); fopen("/nowhere", "r"); syscall(SYS_inotify_init); exit(1); }"#;
    let report = program(source).start();
    let message =
        text(&report.violates("Panic", &["`mounts` lacks: /bin/sh\n"]).field("violation")["message"]);
    assert_eq!(message.lines().nth(1), Some("  just before, wavetank refused inotify_init"));
    assert!(!message.contains("rseq"), "{message}");
}

#[test]
fn a_client_has_its_own_temporary_folder() {
    let prologue = "import os, sys, mmap, tempfile
assert os.listdir(tempfile.gettempdir()) == []
with open(tempfile.mkdtemp() + '/private', 'w+b', 0) as file:
    file.write(b'old')
    os.fsync(file)
    mmap.mmap(file.fileno(), 3)[:] = b'new'
    print('it has', open(file.name).read(), file=sys.stderr)";
    let report = single_store("").with_prologue(prologue).play(&[WAIT, "recover"]);
    assert!(
        report
            .passes()
            .shows(&["it has new"])
            .lines
            .iter()
            .all(|event| !text(&event["text"]).contains("private"))
    );
}

#[test]
fn a_missing_file_in_the_temporary_folder_is_named_too() {
    let source = r#"void run(void) { fopen("/tmp/store.conf", "r"); exit(1); }"#;
    program(source).start().violates("Panic", &["/tmp/store.conf (beside the service file)"]);
}
