//! The global allocator for the `wavetank` command. Simulations allocate heavily, and the system
//! allocator is slower.
//!
//! This is a separate package because `cargo test` compiles the rest of the command without
//! optimizations.

#![expect(unsafe_code, reason = "an allocator hands out raw memory")]

use std::alloc::{GlobalAlloc, Layout};

use libmimalloc_sys::{
    mi_free, mi_malloc, mi_malloc_aligned, mi_realloc, mi_realloc_aligned, mi_zalloc_aligned,
};

/// mimalloc. The crate of that name always asks for an alignment, which makes each small block cost more.
struct Allocator;

#[global_allocator]
static ALLOCATOR: Allocator = Allocator;

/// Whether every block has this alignment. A free block holds a pointer, so each is aligned for one.
fn has_usual_alignment(layout: Layout) -> bool {
    layout.align() <= align_of::<*mut u8>()
}

// SAFETY: mimalloc returns null, or a block of the requested size and alignment. Any thread may free it.
unsafe impl GlobalAlloc for Allocator {
    unsafe fn alloc(&self, layout: Layout) -> *mut u8 {
        if has_usual_alignment(layout) {
            // SAFETY: any size is allowed.
            unsafe { mi_malloc(layout.size()).cast() }
        } else {
            // SAFETY: the alignment of a layout is a power of two.
            unsafe { mi_malloc_aligned(layout.size(), layout.align()).cast() }
        }
    }

    unsafe fn alloc_zeroed(&self, layout: Layout) -> *mut u8 {
        // SAFETY: the alignment of a layout is a power of two.
        unsafe { mi_zalloc_aligned(layout.size(), layout.align()).cast() }
    }

    unsafe fn dealloc(&self, block: *mut u8, _: Layout) {
        // SAFETY: the caller has the block from this allocator.
        unsafe { mi_free(block.cast()) }
    }

    unsafe fn realloc(&self, block: *mut u8, layout: Layout, size: usize) -> *mut u8 {
        if has_usual_alignment(layout) {
            // SAFETY: the caller has the block from this allocator.
            unsafe { mi_realloc(block.cast(), size).cast() }
        } else {
            // SAFETY: the same, and the alignment of a layout is a power of two.
            unsafe { mi_realloc_aligned(block.cast(), size, layout.align()).cast() }
        }
    }
}
