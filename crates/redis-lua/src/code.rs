//! The bytecode of the register-based virtual machine.
//!
//! A function has up to 250 registers: its local variables, then temporaries. A variable that a
//! closure captures lives in a heap cell, and its register holds that cell.

use std::sync::Arc;

/// A register, or a constant from [`CONSTANTS`] on.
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

/// Where a count of values is one too high, zero means: as many as there are.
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
    /// The method, and after it the object.
    Method {
        to: u8,
        value: Source,
        name: Source,
    },
    /// The table `arg` of a vararg function.
    Arguments {
        to: u8,
    },
    /// A new table, with the numbers of fields without and with a key in its constructor.
    Table {
        to: u8,
        values: u16,
        keys: u16,
    },
    /// Puts registers into a table, from the number `at` on.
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
    /// Joins registers.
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
    /// Calls a register with the values after it. The results take their place.
    Call {
        at: u8,
        arguments: u8,
        results: u8,
    },
    /// Calls a register, and returns the results.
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
    /// Checks start, limit and step of a loop, and goes to its end.
    CountFrom {
        at: u8,
        to: u32,
    },
    /// Goes to the body, unless the loop is over. The variable follows start, limit and step.
    CountOn {
        at: u8,
        to: u32,
    },
    /// Copies iterator, state and last key behind them, for a call.
    EachFrom {
        at: u8,
    },
    /// Goes to the body, unless the iterator has returned nil.
    EachOn {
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
#[derive(Debug, Default)]
pub(super) struct Code {
    pub(super) instructions: Vec<Instruction>,
    pub(super) lines: Vec<u32>,
    pub(super) constants: Vec<Constant>,
    pub(super) functions: Vec<Arc<Self>>,
    /// Where a closure finds its upvalues: in a register of the enclosing function, or among its upvalues.
    pub(super) upvalues: Vec<(bool, u8)>,
    pub(super) parameters: u8,
    pub(super) is_vararg: bool,
    pub(super) registers: u8,
    /// What errors call the operand at an instruction: its place, a kind such as `field`, and a name.
    pub(super) names: Vec<(u32, Source, &'static str, Arc<[u8]>)>,
}
