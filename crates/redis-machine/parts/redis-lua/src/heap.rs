//! The heap of one run. There is no garbage collector, and the meter counts every allocation.
//!
//! A heap can be *sealed*, and later reset to that state: sealed tables and cells are saved before
//! they change.

use std::rc::Rc;
use std::sync::Arc;

use super::Dialect;
use super::code::{Code, Constant};
use super::meter::Meter;
use super::table::{Key, Table, number_key};
use super::texts::{Text, Texts};

/// The index of an object in the heap.
pub(crate) type Id = u32;

/// A Lua value. Strings, tables and functions are indices into the heap.
#[derive(Clone, Copy, Debug, Default)]
pub enum Value {
    /// `nil`.
    #[default]
    Nil,
    /// A boolean.
    Bool(bool),
    /// A number.
    Number(f64),
    /// A string.
    Text(Id),
    /// A table.
    Table(Id),
    /// A Lua closure.
    Function(Id),
    /// A native function: the index of its library, and its index there.
    Native(u8, u8),
    /// A function whose first argument is already bound.
    Bound(Id),
    /// A coroutine.
    Thread(Id),
    /// `cjson.null`.
    Null,
    /// The cell of a captured variable. Scripts never see it.
    Cell(Id),
}

impl Value {
    #[inline]
    pub(crate) const fn is_nil(self) -> bool {
        matches!(self, Self::Nil)
    }

    #[inline]
    pub(crate) const fn is_true(self) -> bool {
        !matches!(self, Self::Nil | Self::Bool(false))
    }

    /// Returns `true` for any kind of function.
    #[inline]
    pub const fn is_function(self) -> bool {
        matches!(self, Self::Function(_) | Self::Native(..) | Self::Bound(_))
    }

    pub(crate) const fn type_name(self) -> &'static str {
        match self {
            Self::Nil => "nil",
            Self::Bool(_) => "boolean",
            Self::Number(_) => "number",
            Self::Text(_) => "string",
            Self::Table(_) => "table",
            Self::Function(_) | Self::Native(..) | Self::Bound(_) => "function",
            Self::Thread(_) => "thread",
            Self::Null | Self::Cell(_) => "userdata",
        }
    }
}

/// The strings, tables and closures of a run.
#[derive(Debug)]
pub struct Heap {
    /// The remaining steps and memory.
    pub meter: Meter,
    texts: Texts,
    /// Changed only through [`Self::table_mut`].
    pub(super) tables: Vec<Table>,
    pub(super) closures: Vec<Closure>,
    /// Changed only through [`Self::set_cell`].
    pub(super) cells: Vec<Value>,
    /// Native functions with their first arguments.
    pub(super) bound: Vec<(u8, u8, Value)>,
    seal: Seal,
}

/// The sizes of a heap when it was sealed, and the old values of objects changed since.
#[derive(Debug, Default)]
struct Seal {
    tables: usize,
    closures: usize,
    cells: usize,
    bound: usize,
    old_tables: Vec<(Id, Table)>,
    old_cells: Vec<(Id, Value)>,
}

/// The number of writes to sealed cells after which a heap can no longer be reset.
const OLD_CELLS_MAX: usize = 1 << 12;

/// The cost of a lookup in a table that does not fit in the CPU cache.
const LARGE_STEPS: usize = 8;

/// The memory of a value, allowing for vector growth, and of a closure excluding its upvalues.
pub(super) const SLOT_BYTES: usize = 24;
const CLOSURE_BYTES: usize = 64;

#[derive(Clone, Debug)]
pub(super) struct Closure {
    pub(super) function: Rc<Loaded>,
    pub(super) cells: Rc<[Id]>,
}

/// A function with its constants in the heap.
#[derive(Debug)]
pub(super) struct Loaded {
    pub(super) code: Arc<Code>,
    pub(super) constants: Vec<Value>,
    pub(super) inner: Vec<Rc<Self>>,
}

impl Heap {
    pub(super) fn new(dialect: Dialect) -> Self {
        Self {
            meter: Meter::unlimited(dialect),
            texts: Texts::default(),
            tables: Vec::new(),
            closures: Vec::new(),
            cells: Vec::new(),
            bound: Vec::new(),
            seal: Seal::default(),
        }
    }

    /// Makes the current state the one that [`Self::reset`] returns to.
    pub(super) fn seal(&mut self) {
        self.texts.seal();
        self.tables.iter_mut().for_each(|table| table.is_sealed = true);
        self.seal = Seal {
            tables: self.tables.len(),
            closures: self.closures.len(),
            cells: self.cells.len(),
            bound: self.bound.len(),
            ..Seal::default()
        };
    }

    /// Restores the sealed state. Returns `false` if too many cells were overwritten.
    pub(super) fn reset(&mut self) -> bool {
        if self.seal.old_cells.len() >= OLD_CELLS_MAX {
            return false;
        }
        for (id, table) in self.seal.old_tables.drain(..) {
            self.tables[id as usize] = table;
        }
        for (id, value) in self.seal.old_cells.drain(..).rev() {
            self.cells[id as usize] = value;
        }
        self.texts.reset();
        self.tables.truncate(self.seal.tables);
        self.closures.truncate(self.seal.closures);
        self.cells.truncate(self.seal.cells);
        self.bound.truncate(self.seal.bound);
        true
    }

    /// Allocates a string.
    pub fn text(&mut self, bytes: &[u8]) -> Value {
        Value::Text(self.texts.add(bytes, &mut self.meter))
    }

    /// Interns a string. Use it for strings that probably exist already, or will become table keys.
    pub(crate) fn interned(&mut self, bytes: &[u8]) -> Value {
        Value::Text(self.texts.find(bytes).unwrap_or_else(|| {
            let id = self.texts.add(bytes, &mut self.meter);
            self.texts.atom(id, &mut self.meter)
        }))
    }

    /// Concatenates a string and `tail`. Returns `None` if a limit is exceeded.
    pub(super) fn append(&mut self, head: Id, tail: &[u8]) -> Option<Value> {
        self.texts.append(head, tail, &mut self.meter).map(Value::Text)
    }

    /// Returns the bytes of a string.
    #[inline]
    pub fn bytes(&self, text: Id) -> &[u8] {
        self.texts.bytes(text)
    }

    /// Returns a handle to a string's bytes that stays valid while the heap changes.
    pub fn shared(&self, text: Id) -> Text {
        self.texts.shared(text)
    }

    /// Moves a table into the heap.
    pub fn table(&mut self, mut table: Table) -> Id {
        self.meter.allocate(table.new_bytes());
        self.tables.push(table);
        (self.tables.len() - 1) as Id
    }

    /// Returns a table for modification, first saving it if it is sealed.
    pub(super) fn table_mut(&mut self, id: Id) -> &mut Table {
        let table = &mut self.tables[id as usize];
        if table.is_sealed {
            self.seal.old_tables.push((id, table.clone()));
            table.is_sealed = false;
        }
        table
    }

    /// Adds values to a table as a constructor does.
    pub(super) fn append_values(&mut self, id: Id, at: usize, values: &[Value]) {
        let table = self.table_mut(id);
        table.append(at, values);
        let bytes = table.new_bytes();
        self.meter.allocate(bytes);
    }

    pub(super) fn cell(&mut self, value: Value) -> Value {
        self.meter.allocate(SLOT_BYTES);
        self.cells.push(value);
        Value::Cell((self.cells.len() - 1) as Id)
    }

    pub(super) fn set_cell(&mut self, id: Id, value: Value) {
        let old = std::mem::replace(&mut self.cells[id as usize], value);
        if (id as usize) < self.seal.cells && self.seal.old_cells.len() < OLD_CELLS_MAX {
            self.seal.old_cells.push((id, old));
        }
    }

    /// Binds the first argument of a native function.
    pub(super) fn bind(&mut self, (library, index): (u8, u8), first: Value) -> Value {
        self.meter.allocate(2 * SLOT_BYTES);
        self.bound.push((library, index, first));
        Value::Bound((self.bound.len() - 1) as Id)
    }

    /// Loads a chunk, and returns its main function.
    pub(super) fn load(&mut self, code: &Arc<Code>) -> Value {
        let loaded = self.load_function(code);
        self.function(loaded, [][..].into())
    }

    fn load_function(&mut self, code: &Arc<Code>) -> Rc<Loaded> {
        let constants = code.constants.iter().map(|constant| match constant {
            Constant::Nil => Value::Nil,
            Constant::Bool(flag) => Value::Bool(*flag),
            Constant::Number(number) => Value::Number(*number),
            Constant::Text(text) => self.interned(text),
        });
        let constants = constants.collect();
        let inner = code.functions.iter().map(|inner| self.load_function(inner)).collect();
        Rc::new(Loaded { code: Arc::clone(code), constants, inner })
    }

    pub(super) fn function(&mut self, function: Rc<Loaded>, cells: Rc<[Id]>) -> Value {
        self.meter.surcharge(cells.len() / 8);
        self.meter.allocate(CLOSURE_BYTES + 4 * cells.len());
        self.closures.push(Closure { function, cells });
        Value::Function((self.closures.len() - 1) as Id)
    }

    /// The length of a table, as the `#` operator computes it.
    pub(super) fn len(&mut self, table: Id) -> usize {
        let table = &self.tables[table as usize];
        if self.meter.is_legacy() {
            return table.legacy_len();
        }
        let (len, steps) = table.len();
        self.meter.surcharge(steps);
        len
    }

    /// Converts a value to a hash key. Equal strings have the same key.
    pub(super) fn key(&mut self, value: Value) -> Key {
        match value {
            Value::Nil => Key(0, 0),
            Value::Bool(flag) => Key(1, flag.into()),
            Value::Number(number) => number_key(number),
            Value::Text(text) => Key(3, self.texts.atom(text, &mut self.meter).into()),
            Value::Table(id) => Key(4, id.into()),
            Value::Function(id) => Key(5, id.into()),
            Value::Native(library, at) => Key(6, u64::from(library) << 8 | u64::from(at)),
            Value::Thread(id) => Key(7, id.into()),
            Value::Null => Key(8, 0),
            Value::Cell(id) => Key(9, id.into()),
            Value::Bound(id) => Key(10, id.into()),
        }
    }

    /// Equality without metatables.
    pub(crate) fn equal(&self, left: Value, right: Value) -> bool {
        match (left, right) {
            (Value::Nil, Value::Nil) | (Value::Null, Value::Null) => true,
            (Value::Bool(left), Value::Bool(right)) => left == right,
            (Value::Number(left), Value::Number(right)) => left == right,
            (Value::Text(left), Value::Text(right)) => {
                left == right || self.bytes(left) == self.bytes(right)
            }
            (Value::Table(left), Value::Table(right))
            | (Value::Function(left), Value::Function(right))
            | (Value::Bound(left), Value::Bound(right))
            | (Value::Thread(left), Value::Thread(right)) => left == right,
            (Value::Native(library, at), Value::Native(other, index)) => {
                (library, at) == (other, index)
            }
            _ => false,
        }
    }

    /// The value of a key, without metatables.
    pub fn get(&mut self, table: Id, name: Value) -> Value {
        let key = self.key(name);
        let table = &self.tables[table as usize];
        if table.is_large() {
            self.meter.surcharge(LARGE_STEPS);
        }
        table.get(key, name)
    }

    /// Returns the value of a string key, without metatables.
    pub fn get_named(&self, table: Id, name: &str) -> Value {
        // A string that was never interned cannot be a key of any table.
        match self.texts.find(name.as_bytes()) {
            Some(atom) => self.tables[table as usize].get(Key(3, atom.into()), Value::Text(atom)),
            None => Value::Nil,
        }
    }

    /// Sets a key, without metatables. Returns whether the table grew.
    pub fn set(&mut self, table: Id, name: Value, value: Value) -> bool {
        let key = self.key(name);
        let table = self.table_mut(table);
        let has_grown = table.set(key, name, value);
        let (is_large, bytes) = (table.is_large(), if has_grown { table.new_bytes() } else { 0 });
        if is_large {
            self.meter.surcharge(LARGE_STEPS);
        }
        self.meter.allocate(bytes);
        has_grown
    }

    /// Sets a string key, without metatables.
    pub fn set_named(&mut self, table: Id, name: &str, value: Value) {
        let name = self.interned(name.as_bytes());
        self.set(table, name, value);
    }

    /// The field of the value's metatable.
    pub(super) fn metafield(&self, value: Value, strings: Option<Id>, name: &str) -> Value {
        let metatable = match value {
            Value::Table(table) => self.tables[table as usize].metatable,
            Value::Text(_) => strings,
            _ => None,
        };
        metatable.map_or(Value::Nil, |metatable| self.get_named(metatable, name))
    }
}
