//! `Alarm`: wakes a poll loop, and skips the system call while the loop is awake.

use std::io;
use std::sync::atomic::{AtomicBool, Ordering};

/// Wakes a `mio::Poll` loop that also receives work from other threads.
///
/// The loop calls [`arm`](Self::arm), checks for work once more, and polls, with a zero timeout if
/// it has found some. Then it calls [`disarm`](Self::disarm). Other threads queue their work and
/// call [`ring`](Self::ring).
///
/// ```
/// use std::time::Duration;
/// let mut poll = runtime::mio::Poll::new()?;
/// let alarm = runtime::Alarm::new(&poll, runtime::mio::Token(0))?;
/// alarm.arm();
/// alarm.ring()?;
/// let mut events = runtime::mio::Events::with_capacity(8);
/// poll.poll(&mut events, Some(Duration::from_secs(9)))?;
/// alarm.disarm();
/// assert_eq!(events.iter().next().unwrap().token(), runtime::mio::Token(0));
/// # Ok::<(), std::io::Error>(())
/// ```
#[derive(Debug)]
pub struct Alarm {
    waker: mio::Waker,
    is_asleep: AtomicBool,
}

impl Alarm {
    /// Creates an alarm whose events have this token.
    ///
    /// # Errors
    ///
    /// The process is out of file descriptors.
    pub fn new(poll: &mio::Poll, token: mio::Token) -> io::Result<Self> {
        Ok(Self {
            waker: mio::Waker::new(poll.registry(), token)?,
            is_asleep: AtomicBool::new(false),
        })
    }

    /// Wakes the loop if it sleeps. Call it after queueing work.
    ///
    /// # Errors
    ///
    /// The system call failed.
    pub fn ring(&self) -> io::Result<()> {
        if self.is_asleep.swap(false, Ordering::SeqCst) {
            self.waker.wake()?;
        }
        Ok(())
    }

    /// Called by the loop before its last check for work.
    pub fn arm(&self) {
        self.is_asleep.store(true, Ordering::SeqCst);
    }

    /// Called by the loop when it is awake.
    pub fn disarm(&self) {
        self.is_asleep.store(false, Ordering::SeqCst);
    }
}
