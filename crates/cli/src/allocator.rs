//! The process's allocator, and the thread that makes it return freed memory to the operating system.

use std::time::Duration;
use std::{io, thread};

/// mimalloc keeps freed memory for four seconds anyway.
const PURGE_INTERVAL: Duration = Duration::from_secs(2);

#[global_allocator]
static ALLOCATOR: mimalloc::MiMalloc = mimalloc::MiMalloc;

/// Starts a thread that runs until the process ends.
///
/// By itself, mimalloc returns memory only while threads allocate and free, which a quiet node hardly does.
pub(crate) fn purge_in_background() -> io::Result<()> {
    let purge = || loop {
        thread::sleep(PURGE_INTERVAL);
        mimalloc::collect(false);
    };
    thread::Builder::new().name("purge".to_owned()).spawn::<_, ()>(purge).map(drop)
}
