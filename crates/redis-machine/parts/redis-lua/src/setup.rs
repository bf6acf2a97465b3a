//! Compiled chunks, and the initial environment of a run.

use std::sync::Arc;

use super::code::Code;
use super::heap::{Heap, Id, Value};
use super::stdlib::{base, bits, json, math, msgpack, strings, structs, tables};
use super::table::Table;
use super::vm::Vm;
use super::{Constant, Dialect, Library, compiler, coroutine};

/// Lua's standard libraries and those that Redis bundles. The host's library has the next index.
const LIBRARIES: &[Library] = &[
    Library {
        name: "",
        functions: base::FUNCTIONS,
        constants: &[("_VERSION", Constant::Text("Lua 5.1"))],
    },
    Library { name: "bit", functions: bits::FUNCTIONS, constants: &[] },
    Library { name: "cjson", functions: json::FUNCTIONS, constants: json::CONSTANTS },
    Library { name: "cmsgpack", functions: msgpack::FUNCTIONS, constants: &[] },
    Library { name: "coroutine", functions: coroutine::FUNCTIONS, constants: &[] },
    Library {
        name: "math",
        functions: math::FUNCTIONS,
        constants: &[
            ("huge", Constant::Number(f64::INFINITY)),
            ("pi", Constant::Number(std::f64::consts::PI)),
        ],
    },
    Library { name: "string", functions: strings::FUNCTIONS, constants: &[] },
    Library { name: "struct", functions: structs::FUNCTIONS, constants: &[] },
    Library { name: "table", functions: tables::FUNCTIONS, constants: &[] },
];

/// Strings that most runs need. They are interned once.
const COMMON: &[&str] =
    &["ARGV", "KEYS", "OK", "boolean", "err", "function", "nil", "number", "ok"];

/// A compiled script.
#[derive(Clone, Debug)]
pub struct Chunk {
    pub(super) code: Arc<Code>,
    pub(super) dialect: Dialect,
    /// How many constants and functions it has.
    pub(super) constants: usize,
    text_len: usize,
    /// A second global name for the host's library.
    pub(super) alias: Option<&'static str>,
    pub(super) has_canonical_nan: bool,
}

impl Chunk {
    /// Compiles a script. An error begins with `name` and the line.
    pub fn compile(name: &str, text: &[u8], dialect: Dialect) -> Result<Self, String> {
        let code = compiler::compile(name, text, dialect)?;
        let constants = count_constants(&code);
        Ok(Self {
            code,
            dialect,
            constants,
            text_len: text.len(),
            alias: None,
            has_canonical_nan: false,
        })
    }

    /// Gives the host's library a second global name. Call it before the chunk's first run, because
    /// the heap is cached.
    #[must_use]
    pub fn with_alias(self, alias: Option<&'static str>) -> Self {
        Self { alias, ..self }
    }

    /// Gives every NaN the same bit pattern on all processors. Call it before the chunk's first
    /// run.
    #[must_use]
    pub fn with_canonical_nan(self, has_canonical_nan: bool) -> Self {
        Self { has_canonical_nan, ..self }
    }

    /// An estimate of the chunk's memory.
    pub(super) const fn bytes(&self) -> u64 {
        16 * self.text_len as u64
    }

    pub(super) fn address(&self) -> usize {
        Arc::as_ptr(&self.code).addr()
    }
}

fn count_constants(code: &Code) -> usize {
    1 + code.constants.len()
        + code.functions.iter().map(|inner| count_constants(inner)).sum::<usize>()
}

/// Fills an empty heap with the libraries. Returns the table of globals, and the metatable of
/// strings.
pub(super) fn install(heap: &mut Heap, extra: &'static Library, alias: Option<&str>) -> (Id, Id) {
    let globals = heap.table(Table::default());
    let mut strings = globals;
    for (library, number) in LIBRARIES.iter().chain([extra]).zip(0..) {
        let table = if library.name.is_empty() { globals } else { heap.table(Table::default()) };
        for (&(name, _), at) in library.functions.iter().zip(0..) {
            if !name.starts_with(' ') {
                heap.set_named(table, name, Value::Native(number, at));
            }
        }
        add_constants(heap, table, library.constants);
        if table != globals {
            heap.set_named(globals, library.name, Value::Table(table));
        }
        if library.name == "string" {
            strings = heap.table(Table::default());
            heap.set_named(strings, "__index", Value::Table(table));
            if !heap.meter.is_legacy() {
                let gmatch = heap.get_named(table, "gmatch");
                heap.set_named(table, "gfind", gmatch);
            }
        }
    }

    if let Some(alias) = alias {
        let library = heap.get_named(globals, extra.name);
        heap.set_named(globals, alias, library);
    }
    heap.set_named(globals, "_G", Value::Table(globals));

    let protection = heap.table(Table::default());
    heap.set_named(protection, "__index", base::MISSING_GLOBAL);
    heap.table_mut(globals).metatable = Some(protection);
    (globals..=protection).for_each(|table| heap.table_mut(table).is_readonly = true);

    for text in COMMON {
        heap.interned(text.as_bytes());
    }
    (globals, strings)
}

pub(super) fn add_constants(heap: &mut Heap, table: Id, constants: &[(&str, Constant)]) {
    for &(name, constant) in constants {
        let value = match constant {
            Constant::Number(number) => Value::Number(number),
            Constant::Text(text) => heap.text(text.as_bytes()),
            Constant::Null => Value::Null,
        };
        heap.set_named(table, name, value);
    }
}

impl Vm<'_> {
    /// Sets a global variable. Globals are read-only for scripts.
    pub fn set_global(&mut self, name: &str, value: Value) {
        self.heap.set_named(self.image.globals, name, value);
    }

    /// Exposes a hidden function of the host's library under `name`.
    pub fn offer(&mut self, hidden: &str, name: &str) {
        if let Some((library, index)) = self.hidden(hidden) {
            self.name_in_library(name, Value::Native(library, index));
        }
    }

    /// Removes a function that [`offer`](Self::offer) has exposed.
    pub fn withdraw(&mut self, name: &str) {
        self.name_in_library(name, Value::Nil);
    }

    fn name_in_library(&mut self, name: &str, value: Value) {
        if let Value::Table(table) = self.heap.get_named(self.image.globals, self.extra.name) {
            self.heap.set_named(table, name, value);
        }
    }

    pub(super) fn library(&self, at: usize) -> &'static Library {
        LIBRARIES.get(at).unwrap_or(self.extra)
    }

    /// Looks up a hidden function, and returns its library index and function index.
    pub(super) fn hidden(&self, name: &str) -> Option<(u8, u8)> {
        (0..=LIBRARIES.len()).find_map(|at| {
            let mut functions = self.library(at).functions.iter();
            let index = functions.position(|&(candidate, _)| candidate == name)?;
            Some((at as u8, index as u8))
        })
    }
}
