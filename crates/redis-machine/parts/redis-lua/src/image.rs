//! Heap images: the heap with which each run of a chunk begins, cached per thread.
//!
//! A run takes its chunk's image from the cache, or builds it. Afterwards the heap is reset to its
//! sealed state and returned to the cache. The image of a function library is sealed after the
//! library has run, so `FCALL` does not run the library again.
//!
//! # Invariants
//!
//! - A run on a cached image and a run on a new one have the same result, steps and memory: both
//!   pay for building it.
//! - Nothing that a run changes reaches the next one. An image that cannot be reset is dropped.

use std::cell::RefCell;
use std::rc::Rc;

use foldhash::HashMap;

use super::heap::{Heap, Id, Value};
use super::meter::{Allowance, Meter};
use super::vm::{Run, State, Vm};
use super::{Chunk, Host, Library, Registry, setup};

/// The capacity of the cache. It is emptied when it is full.
const IMAGES_MAX: usize = 256;
const BYTES_MAX: u64 = 32 << 20;

/// A heap that has grown by more than this is dropped, so that the cache does not keep its
/// capacity.
const GROWTH_MAX: u64 = 256 << 10;

/// The cost of the globals, and of each constant and function of a chunk.
const SETUP_STEPS: usize = 400;
const CONSTANT_STEPS: usize = 2;

thread_local! {
    static CACHE: RefCell<Cache> = RefCell::default();
}

#[derive(Debug, Default)]
struct Cache {
    /// Keyed by the address of the chunk, which the image keeps alive.
    images: HashMap<usize, (Heap, Image)>,
    bytes: u64,
}

/// The roots and metadata of a sealed heap.
#[derive(Debug)]
pub(super) struct Image {
    pub(super) chunk: Chunk,
    pub(super) globals: Id,
    /// The metatable of strings.
    pub(super) strings: Id,
    main: Value,
    /// The memory of the sealed heap.
    bytes: u64,
    library: Option<Loaded>,
    is_reusable: bool,
}

/// A function library that has run.
#[derive(Debug)]
struct Loaded {
    registry: Rc<Registry>,
    state: State,
    cost: Allowance,
    /// The memory limit under which it ran.
    bytes_max: u64,
}

impl Image {
    fn build(extra: &'static Library, chunk: &Chunk) -> (Heap, Self) {
        let mut heap = Heap::new(chunk.dialect);
        let (globals, strings) = setup::install(&mut heap, extra, chunk.alias);
        let main = heap.load(&chunk.code);
        heap.seal();
        let bytes = u64::MAX - heap.meter.left.bytes + chunk.bytes();
        let chunk = chunk.clone();
        (heap, Self { chunk, globals, strings, main, bytes, library: None, is_reusable: true })
    }

    /// Whether loading the library again would succeed within `allowance`.
    fn fits(&self, allowance: Allowance) -> bool {
        self.library.as_ref().is_none_or(|library| {
            library.bytes_max == allowance.bytes
                && library.cost.steps + setup_steps(&self.chunk) as u64 <= allowance.steps
        })
    }
}

const fn setup_steps(chunk: &Chunk) -> usize {
    SETUP_STEPS + CONSTANT_STEPS * chunk.constants
}

impl Cache {
    fn take(&mut self, chunk: &Chunk) -> Option<(Heap, Image)> {
        let found = self.images.remove(&chunk.address())?;
        self.bytes -= found.1.bytes;
        Some(found)
    }

    fn put(&mut self, heap: Heap, image: Image) {
        if self.images.len() >= IMAGES_MAX || self.bytes + image.bytes > BYTES_MAX {
            *self = Self::default();
        }
        self.bytes += image.bytes;
        self.images.insert(image.chunk.address(), (heap, image));
    }
}

impl<'a> Vm<'a> {
    /// Creates a virtual machine with fresh globals, ready to run `chunk`. A chunk must always be
    /// run with the same `extra` library.
    pub fn begin(
        extra: &'static Library,
        host: &'a mut dyn Host,
        chunk: &Chunk,
        allowance: Allowance,
    ) -> Self {
        let cached = CACHE.with_borrow_mut(|cache| cache.take(chunk));
        let cached = cached.filter(|(_, image)| image.fits(allowance));
        let (mut heap, image) = cached.unwrap_or_else(|| Image::build(extra, chunk));
        heap.meter = Meter::new(allowance, chunk.dialect);
        heap.meter.surcharge(setup_steps(chunk));
        Self::new(heap, image, extra, host)
    }

    /// Runs the chunk, and returns its first result.
    pub fn run(&mut self) -> Run<Value> {
        self.call_first(self.image.main, &[])
    }

    /// Runs a function library with `load`, or reuses the cached result. `load` must depend only on
    /// the chunk.
    pub fn load_once(
        &mut self,
        load: impl FnOnce(&mut Self) -> Run<Registry>,
    ) -> Run<Rc<Registry>> {
        if let Some(library) = &self.image.library {
            self.heap.meter.left.steps -= library.cost.steps;
            self.heap.meter.left.bytes -= library.cost.bytes;
            self.state = library.state.clone();
            return Ok(Rc::clone(&library.registry));
        }

        let before = self.heap.meter.left;
        self.image.is_reusable = false;
        let registry = Rc::new(load(self)?);
        self.heap.meter.check()?;
        self.heap.seal();

        let after = self.heap.meter.left;
        let cost =
            Allowance { steps: before.steps - after.steps, bytes: before.bytes - after.bytes };
        let (state, bytes_max) = (self.state.clone(), before.bytes);
        self.image.library =
            Some(Loaded { registry: Rc::clone(&registry), state, cost, bytes_max });
        self.image.bytes += cost.bytes;
        self.image.is_reusable = self.coroutines.is_empty() && self.image.bytes <= BYTES_MAX;
        Ok(registry)
    }

    /// Ends the run, and keeps its image for the next one.
    pub fn finish(self) {
        let Self { mut heap, image, granted_bytes, .. } = self;
        let loaded = image.library.as_ref().map_or(0, |library| library.cost.bytes);
        let grown = granted_bytes.saturating_sub(heap.meter.left.bytes + loaded);
        if image.is_reusable && grown <= GROWTH_MAX && !heap.meter.is_full() && heap.reset() {
            CACHE.with_borrow_mut(|cache| cache.put(heap, image));
        }
    }
}
