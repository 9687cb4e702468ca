//! Copy-on-write sharing of state between copies of a cluster.
//!
//! The model checker copies the cluster for every step, but each step only modifies a single
//! server.

use std::{
    cell::Cell,
    ops::{Deref, DerefMut},
    rc::Rc,
};

/// See the [module documentation](self).
pub struct Shared<T: ?Sized> {
    value: Rc<T>,
    /// A digest of the value, if one was made since the value changed.
    digest: Cell<Option<u128>>,
}

/// Something that can be copied each time, once it has been copied.
pub trait Fork {
    fn fork(&self) -> Option<Rc<Self>>;
}

impl<T: Fork + ?Sized> Shared<T> {
    /// A copy that shares nothing.
    pub(crate) fn fork(&self) -> Option<Self> {
        Fork::fork(&*self.value).map(Self::of)
    }

    #[cold]
    fn unshare(&mut self) {
        self.value = Fork::fork(&*self.value).expect("what was copied before can be copied again");
    }

    /// A copy that shares the value until it changes.
    pub(crate) fn share(&self) -> Self {
        Self { value: Rc::clone(&self.value), digest: self.digest.clone() }
    }
}

impl<T: ?Sized> Shared<T> {
    fn of(value: Rc<T>) -> Self {
        Self { value, digest: Cell::new(None) }
    }

    /// A digest of the value. `make` is called only if the value has changed since the last time.
    pub(crate) fn digest<E>(&self, make: impl FnOnce(&T) -> Result<u128, E>) -> Result<u128, E> {
        if let Some(digest) = self.digest.get() {
            return Ok(digest);
        }
        let digest = make(&self.value)?;
        self.digest.set(Some(digest));
        Ok(digest)
    }
}

impl<T: Fork + ?Sized> Clone for Shared<T> {
    fn clone(&self) -> Self {
        self.share()
    }
}

impl<T: ?Sized> From<Box<T>> for Shared<T> {
    fn from(value: Box<T>) -> Self {
        Self::of(value.into())
    }
}

impl<T: ?Sized> Deref for Shared<T> {
    type Target = T;

    fn deref(&self) -> &T {
        &self.value
    }
}

impl<T: Fork + ?Sized> DerefMut for Shared<T> {
    #[inline]
    fn deref_mut(&mut self) -> &mut T {
        self.digest.set(None);
        if Rc::strong_count(&self.value) != 1 {
            self.unshare();
        }
        Rc::get_mut(&mut self.value).expect("nothing shares it any more")
    }
}
