//! The bytecode of the register-based virtual machine.
//!
//! A function has up to 250 registers: its local variables, then temporaries. A variable that a
//! closure captures lives in a heap cell, and its register holds that cell.

use std::sync::Arc;

/// An operand: a register, or a constant index offset by [`CONSTANTS`].
pub(super) type Source = u16;

pub(super) const CONSTANTS: Source = 256;

#[derive(Clone, Copy, Debug, Eq, PartialEq)]
pub(super) enum Operator {
    Add,
    Subtract,
    Multiply,
    Divide,
    Modulo,
    Power,
    Concat,
    Equal,
    Unequal,
    Less,
    LessOrEqual,
    Greater,
    GreaterOrEqual,
}

/// An instruction. Counts of arguments, results and appended values are stored plus one, and zero
/// means a variable number.
#[derive(Clone, Copy, Debug)]
pub(super) enum Instruction {
    Move {
        to: u8,
        from: Source,
    },
    Constant {
        to: u8,
        at: u32,
    },
    Nil {
        from: u8,
        count: u8,
    },
    /// Puts the value of a register into a new cell.
    Enclose {
        at: u8,
    },
    GetCell {
        to: u8,
        cell: u8,
    },
    SetCell {
        cell: u8,
        from: Source,
    },
    GetUpvalue {
        to: u8,
        at: u8,
    },
    SetUpvalue {
        at: u8,
        from: Source,
    },
    GetGlobal {
        to: u8,
        name: u32,
    },
    SetGlobal {
        from: Source,
        name: u32,
    },
    Index {
        to: u8,
        value: Source,
        key: Source,
    },
    SetIndex {
        value: Source,
        key: Source,
        from: Source,
    },
    /// Loads a method into `to`, and its object into the next register.
    Method {
        to: u8,
        value: Source,
        name: Source,
    },
    /// Creates the `arg` table of a vararg function.
    Arguments {
        to: u8,
    },
    /// Creates a table, sized for the positional and keyed fields of its constructor.
    Table {
        to: u8,
        values: u16,
        keys: u16,
    },
    /// Stores consecutive registers in a table, starting at index `at`.
    Append {
        table: u8,
        from: u8,
        count: u8,
        at: u32,
    },
    Binary {
        to: u8,
        operator: Operator,
        left: Source,
        right: Source,
    },
    /// Concatenates consecutive registers.
    Concat {
        to: u8,
        from: u8,
        count: u8,
    },
    Not {
        to: u8,
        from: Source,
    },
    Minus {
        to: u8,
        from: Source,
    },
    Length {
        to: u8,
        from: Source,
    },
    Jump {
        to: u32,
    },
    JumpIf {
        from: Source,
        to: u32,
    },
    JumpUnless {
        from: Source,
        to: u32,
    },
    /// Calls the function in `at` with the registers after it. The results overwrite them.
    Call {
        at: u8,
        arguments: u8,
        results: u8,
    },
    /// Calls the function in `at`, and returns its results.
    TailCall {
        at: u8,
        arguments: u8,
    },
    Return {
        from: u8,
        count: u8,
    },
    Vararg {
        to: u8,
        count: u8,
    },
    Closure {
        to: u8,
        at: u32,
    },
    /// Validates the start, limit and step of a numeric `for`, and jumps to its `ForLoop`.
    ForPrepare {
        at: u8,
        to: u32,
    },
    /// Advances a numeric `for`, and jumps to the body unless it is done. The loop variable is in
    /// the register after the start, limit and step.
    ForLoop {
        at: u8,
        to: u32,
    },
    /// Copies the iterator, state and control value to the next three registers, for a call.
    IteratorPrepare {
        at: u8,
    },
    /// Jumps to the body of a generic `for`, unless the iterator returned nil.
    IteratorLoop {
        at: u8,
        to: u32,
    },
}

#[derive(Clone, Debug, PartialEq)]
pub(super) enum Constant {
    Nil,
    Bool(bool),
    Number(f64),
    Text(Arc<[u8]>),
}

/// A compiled function.
#[derive(Clone, Debug, Default)]
pub(super) struct Code {
    pub(super) instructions: Vec<Instruction>,
    pub(super) lines: Vec<u32>,
    pub(super) constants: Vec<Constant>,
    pub(super) functions: Vec<Arc<Self>>,
    /// The source of each upvalue: a register (`true`) or an upvalue of the enclosing function.
    pub(super) upvalues: Vec<(bool, u8)>,
    pub(super) parameters: u8,
    pub(super) is_vararg: bool,
    pub(super) registers: u8,
    /// Operand names for error messages: instruction index, operand, kind (such as `field`), name.
    pub(super) names: Vec<(u32, Source, &'static str, Arc<[u8]>)>,
}
