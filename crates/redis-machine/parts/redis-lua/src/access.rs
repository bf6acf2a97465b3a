//! Access to Lua values for the host's library.

use super::heap::{Id, SLOT_BYTES, Value};
use super::number;
use super::table::Table;
use super::vm::{Run, Vm};

/// Formats a number with 17 significant digits, which identify it exactly.
pub fn exact(number: f64) -> Vec<u8> {
    if number::is_short(number) {
        return (number as i64).to_string().into_bytes();
    }
    number::general(number, 17, false).into_bytes()
}

impl Vm<'_> {
    /// Returns the keys and values of a table.
    pub fn entries(&mut self, table: Id) -> Run<Vec<(Value, Value)>> {
        self.spend(self.heap.tables[table as usize].size())?;
        self.allocate(self.entries_bytes(table))?;
        Ok(self.heap.tables[table as usize].iter().collect())
    }

    /// Calls `body` with a copy of a table's keys and values.
    pub(super) fn with_entries<T>(
        &mut self,
        table: Id,
        body: impl FnOnce(&mut Self, Vec<(Value, Value)>) -> Run<T>,
    ) -> Run<T> {
        let bytes = self.entries_bytes(table);
        let entries = self.hold_entries(table)?;
        let outcome = body(self, entries);
        self.heap.meter.release(bytes);
        outcome
    }

    /// Copies a table's keys and values. Their memory is counted until [`Self::release_entries`].
    pub(super) fn hold_entries(&mut self, table: Id) -> Run<Vec<(Value, Value)>> {
        self.surcharge(2 + self.heap.tables[table as usize].size() / 4)?;
        self.allocate(self.entries_bytes(table))?;
        let entries: Vec<_> = self.heap.tables[table as usize].iter().collect();
        self.spend(entries.len())?;
        Ok(entries)
    }

    /// Releases the memory counted by `hold_entries`. The table must not have changed in between.
    pub(super) fn release_entries(&mut self, table: Id) {
        self.heap.meter.release(self.entries_bytes(table));
    }

    fn entries_bytes(&self, table: Id) -> usize {
        2 * SLOT_BYTES * self.heap.tables[table as usize].size()
    }

    /// Returns the values at 1, 2 and so on, up to the first nil.
    pub fn values(&mut self, table: Id) -> Run<Vec<Value>> {
        let mut values = Vec::new();
        loop {
            self.spend(1)?;
            self.allocate(SLOT_BYTES)?;
            match self.heap.tables[table as usize].get_number(values.len() + 1) {
                Value::Nil => return Ok(values),
                value => values.push(value),
            }
        }
    }

    /// Creates a table with these values at 1, 2 and so on.
    pub fn table_of(&mut self, values: Vec<Value>) -> Run<Value> {
        self.spend(2)?;
        self.surcharge(3)?;
        Ok(Value::Table(self.heap.table(Table::from_array(values))))
    }

    /// Formats a value as `tostring` does.
    pub fn text_of(&mut self, value: Value) -> Vec<u8> {
        self.stringify(value)
    }
}
