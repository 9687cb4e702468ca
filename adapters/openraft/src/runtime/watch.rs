//! Watch channels, which hold only the latest value. They replace tokio's watch channels, which
//! wake receivers in an order that depends on a thread-local random number generator.

use std::{
    future::poll_fn,
    mem,
    sync::{Arc, Mutex, PoisonError, RwLock, RwLockReadGuard},
    task::{Poll, Waker},
};

use openraft_rt::{OptionalSend, OptionalSync, RecvError, WatchReceiver, WatchSender, watch::SendError};

use super::lock;

/// The type that openraft uses to select this channel implementation.
#[derive(Debug)]
pub struct Watch;

#[derive(Debug)]
struct Channel<T> {
    value: RwLock<T>,
    ends: Mutex<Ends>,
}

#[derive(Debug)]
struct Ends {
    /// How often the value has changed.
    version: u64,
    senders: usize,
    receivers: usize,
    /// Receivers that wait for a change, in order.
    waiting: Vec<Waker>,
}

/// The sending half of a watch channel.
#[derive(Debug)]
pub struct Sender<T>(Arc<Channel<T>>);

/// The receiving half of a watch channel. It tracks the last version it has seen.
#[derive(Debug)]
pub struct Receiver<T>(Arc<Channel<T>>, u64);

impl<T> Channel<T> {
    fn read(&self) -> RwLockReadGuard<'_, T> {
        self.value.read().unwrap_or_else(PoisonError::into_inner)
    }

    fn wake(&self, change: impl FnOnce(&mut Ends)) {
        let mut ends = lock(&self.ends);
        change(&mut ends);
        let waiting = mem::take(&mut ends.waiting);
        drop(ends);
        waiting.into_iter().for_each(Waker::wake);
    }
}

impl<T> Clone for Sender<T> {
    fn clone(&self) -> Self {
        lock(&self.0.ends).senders += 1;
        Self(Arc::clone(&self.0))
    }
}

impl<T> Drop for Sender<T> {
    fn drop(&mut self) {
        self.0.wake(|ends| ends.senders -= 1);
    }
}

impl<T> Clone for Receiver<T> {
    fn clone(&self) -> Self {
        lock(&self.0.ends).receivers += 1;
        Self(Arc::clone(&self.0), self.1)
    }
}

impl<T> Drop for Receiver<T> {
    fn drop(&mut self) {
        lock(&self.0.ends).receivers -= 1;
    }
}

impl openraft_rt::Watch for Watch {
    type Sender<T: OptionalSend + OptionalSync> = Sender<T>;
    type Receiver<T: OptionalSend + OptionalSync> = Receiver<T>;
    type Ref<'a, T: OptionalSend + 'a> = RwLockReadGuard<'a, T>;

    fn channel<T: OptionalSend + OptionalSync>(value: T) -> (Sender<T>, Receiver<T>) {
        let ends = Mutex::new(Ends { version: 0, senders: 1, receivers: 1, waiting: Vec::new() });
        let channel = Arc::new(Channel { value: RwLock::new(value), ends });
        (Sender(Arc::clone(&channel)), Receiver(channel, 0))
    }
}

impl<T: OptionalSend + OptionalSync> WatchSender<Watch, T> for Sender<T> {
    fn send(&self, value: T) -> Result<(), SendError<T>> {
        if lock(&self.0.ends).receivers == 0 {
            return Err(SendError(value));
        }
        self.send_if_modified(|held| {
            *held = value;
            true
        });
        Ok(())
    }

    fn send_if_modified<F: FnOnce(&mut T) -> bool>(&self, modify: F) -> bool {
        let is_modified = modify(&mut self.0.value.write().unwrap_or_else(PoisonError::into_inner));
        if is_modified {
            self.0.wake(|ends| ends.version += 1);
        }
        is_modified
    }

    fn borrow_watched(&self) -> RwLockReadGuard<'_, T> {
        self.0.read()
    }

    fn subscribe(&self) -> Receiver<T> {
        let mut ends = lock(&self.0.ends);
        ends.receivers += 1;
        Receiver(Arc::clone(&self.0), ends.version)
    }
}

impl<T: OptionalSend + OptionalSync> WatchReceiver<Watch, T> for Receiver<T> {
    async fn changed(&mut self) -> Result<(), RecvError> {
        poll_fn(|context| {
            let mut ends = lock(&self.0.ends);
            if self.1 != ends.version {
                self.1 = ends.version;
                return Poll::Ready(Ok(()));
            }
            if ends.senders == 0 {
                return Poll::Ready(Err(RecvError(())));
            }
            if !ends.waiting.iter().any(|waker| waker.will_wake(context.waker())) {
                ends.waiting.push(context.waker().clone());
            }
            Poll::Pending
        })
        .await
    }

    fn borrow_watched(&self) -> RwLockReadGuard<'_, T> {
        self.0.read()
    }

    fn borrow_and_update(&mut self) -> RwLockReadGuard<'_, T> {
        self.1 = lock(&self.0.ends).version;
        self.0.read()
    }
}
