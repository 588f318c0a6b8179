//! Writes the log lines of many threads, so that none waits for the system call of another.
//!
//! A thread queues its line, and then writes the queue unless another thread is writing. That one writes the
//! line next. So a line is usually written before its thread goes on, and the lines keep their order.

use parking_lot::Mutex;
use std::io::{self, Write};

/// With more than this in the queue, threads wait for the log's reader, so that no line is lost.
const QUEUE_BYTES_MAX: usize = 4 << 20;

/// The destination of the log, with the lines that wait for it.
pub(super) struct Output<W> {
    queue: Mutex<Vec<u8>>,
    writer: Mutex<W>,
}

impl<W: Write> Output<W> {
    pub(super) const fn new(writer: W) -> Self {
        Self { queue: Mutex::new(Vec::new()), writer: Mutex::new(writer) }
    }

    /// Queues the parts of one line. With `waits`, it returns only when the line is written.
    pub(super) fn write(&self, parts: &[&[u8]], waits: bool) -> io::Result<()> {
        let mut queue = self.queue.lock();
        parts.iter().for_each(|part| queue.extend_from_slice(part));
        let waits = waits || queue.len() > QUEUE_BYTES_MAX;
        drop(queue);
        let (mut turn, mut result) =
            (if waits { Some(self.writer.lock()) } else { self.writer.try_lock() }, Ok(()));
        while let Some(mut writer) = turn {
            let lines = std::mem::take(&mut *self.queue.lock());
            result = result.and(writer.write_all(&lines));
            drop(writer);
            // A thread that found the writer busy had queued its line by then.
            let is_done = self.queue.lock().is_empty();
            turn = if is_done { None } else { self.writer.try_lock() };
        }
        result
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use std::sync::Barrier;
    use std::thread;

    /// Meets the test at the start and at the end of its first write.
    struct Stalled<'a>(Vec<u8>, &'a Barrier);

    impl Write for Stalled<'_> {
        fn write(&mut self, bytes: &[u8]) -> io::Result<usize> {
            if self.0.is_empty() {
                self.1.wait();
                self.1.wait();
            }
            self.0.write(bytes)
        }

        fn flush(&mut self) -> io::Result<()> {
            Ok(())
        }
    }

    #[test]
    fn a_stalled_write_delays_no_other_thread_and_loses_no_line() {
        let barrier = Barrier::new(2);
        let output = Output::new(Stalled(Vec::new(), &barrier));
        thread::scope(|scope| {
            scope.spawn(|| output.write(&[b"1\n"], false).unwrap());
            barrier.wait();
            output.write(&[b"2", b"\n"], false).unwrap();
            output.write(&[b"3\n"], false).unwrap();
            barrier.wait();
        });
        assert_eq!(output.writer.lock().0, b"1\n2\n3\n");
    }

    #[test]
    fn each_threads_lines_arrive_in_order_and_an_awaited_one_before_its_thread_goes_on() {
        let output = &Output::new(Vec::new());
        thread::scope(|scope| {
            for id in 0..4 {
                scope.spawn(move || {
                    for number in 0..=u8::MAX {
                        output.write(&[&[id], &[number]], id == 0).unwrap();
                        assert!(id != 0 || output.queue.lock().chunks(2).all(|line| line[0] != 0));
                    }
                });
            }
        });
        for id in 0..4 {
            let written = output.writer.lock();
            assert!(written.chunks(2).filter(|line| line[0] == id).map(|line| line[1]).eq(0..=u8::MAX));
        }
    }
}
