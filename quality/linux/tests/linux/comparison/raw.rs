//! Performs requests on the real Linux. All `unsafe` code is here.
//!
//! The steps must keep three rules, which no type enforces. A length is at most that of its buffer. An
//! address is null, or belongs to a map that the sequence has made. A descriptor is invalid, or one of
//! those that the host has set aside.

#![expect(unsafe_code, reason = "raw system calls are the specification")]

use std::{io, ptr};

use wavetank_linux::Stop;

use crate::request::{Reply, Request};

const MEMORY_BYTES: usize = 1 << 18;

pub(super) struct Linux {
    /// It never moves, so that the model can be given the same pointers.
    memory: Vec<u8>,
}

impl Linux {
    pub(super) fn new() -> Self {
        Self { memory: vec![0; MEMORY_BYTES] }
    }

    pub(super) fn base(&mut self) -> u64 {
        self.memory.as_mut_ptr().expose_provenance() as u64
    }

    pub(super) fn call(&mut self, request: Request) -> Reply {
        self.perform(&request)
    }

    pub(super) fn perform(&mut self, request: &Request) -> Reply {
        let ([a, b, c, d, e, f], mut image) = request.lay_out(self.base());
        let memory = &mut self.memory[..image.bytes.len()];
        memory.copy_from_slice(&image.bytes);
        memory.as_mut_ptr().expose_provenance();
        // SAFETY: The pointers lead into `memory`, which is borrowed exclusively. By the rules above, the call
        // touches no other memory or descriptor that Rust code owns.
        let result = unsafe { libc::syscall(request.number.into(), a, b, c, d, e, f) };
        let outcome = match result {
            -1 => Err(Stop::Error(io::Error::last_os_error().raw_os_error().unwrap().cast_unsigned())),
            _ => Ok(result.cast_unsigned()),
        };
        image.bytes.copy_from_slice(memory);
        image.reply(outcome)
    }

    /// Stores to the accessible part of a writable map.
    pub(super) fn store(&mut self, address: u64, bytes: &[u8]) {
        let destination = ptr::with_exposed_provenance_mut(address as usize);
        // SAFETY: By the rules above, the destination is in a map of the sequence. No reference points there.
        unsafe { ptr::copy_nonoverlapping(bytes.as_ptr(), destination, bytes.len()) }
    }
}

/// Lets this signal end a waiting call with `EINTR`, and have no other effect.
pub(super) fn let_interrupt(signal: i32) {
    extern "C" fn ignore(_: i32) {}
    // SAFETY: Zeros are a valid `sigaction` without flags, and the handler does nothing.
    unsafe {
        let action = libc::sigaction { sa_sigaction: ignore as *const () as usize, ..std::mem::zeroed() };
        libc::sigaction(signal, &action, ptr::null_mut());
    }
}
