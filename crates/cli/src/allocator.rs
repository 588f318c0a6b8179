//! The process's allocator, and the thread that makes it return freed memory to the operating system.

use std::time::Duration;
use std::{hint, io, thread};

/// mimalloc keeps freed memory for one second anyway.
const PURGE_INTERVAL: Duration = Duration::from_secs(2);
/// A block of this size gets one of mimalloc's pages to itself.
const OWN_PAGE_BYTES: usize = 4 << 20;

#[global_allocator]
static ALLOCATOR: mimalloc::MiMalloc = mimalloc::MiMalloc;

/// Starts a thread that runs until the process ends.
///
/// mimalloc returns memory only when a thread gives up a page, which a node that is quiet after a burst never does.
/// Its function for that needs unsafe code, so this allocates and frees a page, without writing to it.
pub(crate) fn purge_in_background() -> io::Result<()> {
    let purge = || loop {
        thread::sleep(PURGE_INTERVAL);
        drop(hint::black_box(Vec::<u8>::with_capacity(OWN_PAGE_BYTES)));
    };
    thread::Builder::new().name("purge".to_owned()).spawn::<_, ()>(purge).map(drop)
}
