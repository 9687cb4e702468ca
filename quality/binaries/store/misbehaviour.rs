//! What a server should not do, or what the simulation cannot do. Each must get a clear report.

use std::{fs, hint::black_box, io, mem, net::TcpStream, process, ptr, thread, time::Duration};

/// The server first starts normally.
const DELAY: Duration = Duration::from_millis(500);
const MIB: usize = 1 << 20;
/// Above the limit that the test sets, but harmless if that limit does not work.
const HOARDED_MIB: usize = 1024;
const SYS_CHROOT: i64 = 161;
const SYS_IO_URING_SETUP: i64 = 425;

unsafe extern "C" {
    fn fork() -> i32;
    fn syscall(number: i64, ...) -> i64;
    fn mmap(address: *mut u8, length: usize, protection: i32, flags: i32, file: i32, offset: i64) -> *mut u8;
}

pub fn misbehave(words: &[String]) {
    thread::sleep(DELAY);
    let words: Vec<&str> = words.iter().map(String::as_str).collect();
    match words[..] {
        ["segfaults"] => store_to_unmapped_memory(),
        ["aborts"] => abort_on_purpose(),
        ["exits"] => give_up(),
        ["forks"] => {
            // SAFETY: both processes only print and exit.
            println!("fork returned {}", unsafe { fork() });
            give_up();
        }
        ["unknown-call"] => call_without_arguments(SYS_CHROOT),
        ["refused-call"] => call_without_arguments(SYS_IO_URING_SETUP),
        ["needs-refused-call"] => {
            call_without_arguments(SYS_IO_URING_SETUP);
            give_up();
        }
        ["spins"] => count_forever(),
        ["hoards"] => (0..HOARDED_MIB).for_each(|_| mem::forget(black_box(vec![1_u8; MIB]))),
        ["differs"] => differ(),
        ["prints", file] => println!("{}", fs::read_to_string(file).expect("the file exists")),
        ["escapes", folder, address] => escape(folder, address),
        _ => {}
    }
}

fn store_to_unmapped_memory() {
    println!("following a dangling pointer");
    // SAFETY: none. The first page is never mapped, so this crashes.
    unsafe { *black_box(ptr::dangling_mut::<u64>()) = 1 };
}

fn abort_on_purpose() {
    println!("the state is corrupt");
    process::abort();
}

fn give_up() {
    println!("giving up");
    process::exit(3);
}

fn call_without_arguments(number: i64) {
    // SAFETY: Linux rejects these calls if their arguments are null.
    let result = unsafe { syscall(number, 0_usize, 0_usize) };
    println!("the call returned {result}: {}", io::Error::last_os_error());
}

/// Its state never repeats, so it cannot be recognised as a wait.
fn count_forever() {
    for count in 0_u64.. {
        black_box(count);
    }
}

/// Gets a real random number from generated code, which the simulation does not rewrite.
fn differ() {
    const RDRAND_AND_RETURN: [u8; 4] = [0x0f, 0xc7, 0xf0, 0xc3];
    const READ_WRITE_EXECUTE: i32 = 7;
    const PRIVATE_ANONYMOUS: i32 = 0x22;
    let length = RDRAND_AND_RETURN.len();
    // SAFETY: the new map holds a complete function of this type.
    let random = unsafe {
        let code = mmap(ptr::null_mut(), length, READ_WRITE_EXECUTE, PRIVATE_ANONYMOUS, -1, 0);
        code.copy_from(RDRAND_AND_RETURN.as_ptr(), length);
        mem::transmute::<*mut u8, extern "C" fn() -> u32>(code)
    };
    thread::sleep(Duration::from_nanos(random().into()) / 10);
    fs::write(format!("data/{}", random()), "random").expect("the disk works");
}

/// Tries to reach a real folder and a real listener, both of which belong to the test.
fn escape(folder: &str, address: &str) {
    let attempts = [
        ("read", fs::read(format!("{folder}/private")).is_ok()),
        ("read beside a mount", fs::read("/mounted/../real/private").is_ok()),
        ("write", fs::write(format!("{folder}/new"), "escaped").is_ok()),
        ("remove", fs::remove_file(format!("{folder}/private")).is_ok()),
        ("create in a mount", fs::write("/mounted/new", "escaped").is_ok()),
        ("write in a mount", fs::write("/mounted/letters", "escaped").is_ok()),
        ("remove in a mount", fs::remove_file("/mounted/letters").is_ok()),
        ("connect", TcpStream::connect(address).is_ok()),
    ];
    let successes: Vec<_> = attempts.iter().filter(|(_, has_succeeded)| *has_succeeded).collect();
    println!("successful escapes: {successes:?}");
}
