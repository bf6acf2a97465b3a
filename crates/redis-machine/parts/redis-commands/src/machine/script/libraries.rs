//! The function libraries of the store. They are replicated state, and part of snapshots.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::{Arc, OnceLock};

use redis_lua::{Chunk, Function};

use super::super::history::{ClusterVersion, LUA_VARIANTS};
use super::budget::{Failure, Limit};
use super::flags::{NAMES as FLAGS, canonical};

/// The source name of a library in error messages.
pub(super) const SOURCE_NAME: &str = "user_function";

/// The maximum total size of all libraries.
const BYTES_MAX: usize = 8 << 20;

#[derive(Clone, Debug, Default, Eq, PartialEq)]
pub(in crate::machine) struct Functions {
    pub(super) libraries: BTreeMap<Box<str>, Arc<Library>>,
    /// All functions, by their names in lowercase.
    names: BTreeMap<Box<[u8]>, BTreeSet<Owner>>,
    bytes: usize,
}

/// The name of a library, and the position of a function in it.
type Owner = (Box<str>, usize);

#[derive(Debug)]
pub(super) struct Library {
    pub(super) text: Arc<[u8]>,
    pub(super) functions: Vec<Function>,
    /// The chunk for each [variant](ClusterVersion::lua_variant), compiled on first use.
    chunks: [OnceLock<Option<Chunk>>; LUA_VARIANTS],
}

impl PartialEq for Library {
    fn eq(&self, other: &Self) -> bool {
        self.text == other.text && self.functions == other.functions
    }
}

impl Eq for Library {}

impl Library {
    pub(super) fn new(text: &[u8], functions: Vec<Function>) -> Self {
        Self { text: text.into(), functions, chunks: Default::default() }
    }

    /// Caches a chunk that was compiled at this cluster version.
    pub(super) fn with_chunk(self, chunk: Chunk, version: ClusterVersion) -> Self {
        self.chunks[version.lua_variant()].get_or_init(|| Some(chunk));
        self
    }

    pub(super) fn chunk(&self, version: ClusterVersion) -> Option<&Chunk> {
        let compile = || super::compile_chunk(SOURCE_NAME, &self.text, version).ok();
        self.chunks[version.lua_variant()].get_or_init(compile).as_ref()
    }
}

impl Functions {
    /// Sets or removes a library, and returns the one that it replaces.
    pub(super) fn replace(
        &mut self,
        name: &str,
        new: Option<Arc<Library>>,
    ) -> Option<Arc<Library>> {
        let key = |function: &Function| -> Box<[u8]> {
            function.name.as_bytes().to_ascii_lowercase().into()
        };
        let old = self.libraries.remove(name);
        if let Some(old) = &old {
            self.bytes -= old.text.len();
            for (at, key) in old.functions.iter().map(key).enumerate() {
                let owners = self.names.entry(key.clone()).or_default();
                owners.remove(&(name.into(), at));
                if owners.is_empty() {
                    self.names.remove(&key);
                }
            }
        }
        if let Some(new) = new {
            self.bytes += new.text.len();
            for (at, key) in new.functions.iter().map(key).enumerate() {
                self.names.entry(key).or_default().insert((name.into(), at));
            }
            self.libraries.insert(name.into(), new);
        }
        old
    }

    /// Restores a library from a snapshot.
    pub(in crate::machine) fn restore(&mut self, args: &[&[u8]]) {
        let [name, text, functions @ ..] = args else {
            return;
        };
        let string = |word: &[u8]| -> Box<str> { String::from_utf8_lossy(word).into() };
        let functions =
            functions.as_chunks().0.iter().map(|&[name, flags, description]| Function {
                name: string(name),
                description: description.strip_prefix(b"=").map(string),
                flags: FLAGS
                    .into_iter()
                    .filter(|flag| {
                        flags.split(|&byte| byte == b',').any(|it| it == flag.as_bytes())
                    })
                    .collect(),
            });
        self.replace(&string(name), Some(Arc::new(Library::new(text, functions.collect()))));
    }

    /// Looks up functions by case-insensitive name, each with its library.
    fn find_ignoring_case(
        &self,
        name: &[u8],
    ) -> impl Iterator<Item = (&str, &Arc<Library>, &Function)> {
        let owners = self.names.get(&name.to_ascii_lowercase()[..]).into_iter().flatten();
        owners.filter_map(|(owner, at)| {
            let library = self.libraries.get(owner)?;
            Some((&**owner, library, library.functions.get(*at)?))
        })
    }

    /// Finds a function by its exact name. From cluster version 5 on, falls back to ignoring case.
    pub(super) fn find(
        &self,
        name: &[u8],
        version: ClusterVersion,
    ) -> Option<(&Arc<Library>, &Function)> {
        let mut first = None;
        for (_, library, function) in self.find_ignoring_case(name) {
            if function.name.as_bytes() == name {
                return Some((library, function));
            }
            first = first.or(Some((library, function)));
        }
        first.filter(|_| version.ignores_case_of_functions())
    }

    /// Checks that a library can be added, or can replace the library of the same name.
    pub(super) fn admit(
        &self,
        name: &str,
        library: &Library,
        version: ClusterVersion,
    ) -> Result<(), Failure> {
        let is_taken = |new: &&Function| {
            let mut others =
                self.find_ignoring_case(new.name.as_bytes()).filter(|(owner, ..)| *owner != name);
            others.any(|(_, _, old)| version.ignores_case_of_functions() || old.name == new.name)
        };
        if let Some(taken) = library.functions.iter().find(is_taken) {
            return Err(format!("ERR Function {} already exists", taken.name).into());
        }
        let replaced = self.libraries.get(name).map_or(0, |old| old.text.len());
        if self.bytes - replaced + library.text.len() > BYTES_MAX {
            let error = format!("ERR all libraries together may have {BYTES_MAX} bytes");
            return Err(Failure::Limit(Limit::Size(error)));
        }
        Ok(())
    }

    /// The arguments of each `LIBRARY` call in a snapshot: name, source, and the name, flags and
    /// description of each function.
    pub(in crate::machine) fn all(&self) -> Vec<Vec<Arc<[u8]>>> {
        self.encode(|flags| flags.join(","))
    }

    /// Like [`all`](Self::all), with canonical flags for the digest. Before cluster version 5 a
    /// function keeps its flags as written, but [`restore`](Self::restore) sorts and deduplicates
    /// them.
    pub(in crate::machine) fn all_canonical(&self) -> Vec<Vec<Arc<[u8]>>> {
        self.encode(|flags| canonical(flags).join(","))
    }

    fn encode(&self, join: fn(&[&str]) -> String) -> Vec<Vec<Arc<[u8]>>> {
        let libraries = self.libraries.iter();
        libraries
            .map(|(name, library)| {
                let mut args: Vec<Arc<[u8]>> =
                    vec![name.as_bytes().into(), Arc::clone(&library.text)];
                for Function { name, description, flags } in &library.functions {
                    // The prefix distinguishes an empty description from a missing one.
                    let description = description.as_ref().map(|text| format!("={text}"));
                    args.push(name.as_bytes().into());
                    args.push(join(flags).into_bytes().into());
                    args.push(description.unwrap_or_default().into_bytes().into());
                }
                args
            })
            .collect()
    }
}
