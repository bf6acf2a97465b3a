//! The abstract syntax tree, with resolved variables.

use std::sync::Arc;

use super::code::Operator;

/// The position of a function in the list of its chunk, in which inner functions come first.
///
/// The depth of a tree is limited for each function. If the trees were nested, their depths would
/// add up, and compiling or dropping them could overflow the stack.
pub(super) type FunctionIndex = usize;

/// An expression with its line and tree depth. The depth of a chain such as `a+a+a` is its length.
#[derive(Debug)]
pub(super) struct Node {
    pub(super) expression: Expression,
    pub(super) line: u32,
    pub(super) depth: u32,
}

#[derive(Debug)]
pub(super) enum Expression {
    Nil,
    Bool(bool),
    Number(f64),
    Text(Arc<[u8]>),
    Vararg,
    Function(FunctionIndex),
    /// A local variable of the current function, by index.
    Local(usize),
    /// A variable of an enclosing function, by upvalue index.
    Upvalue(usize),
    Global(Arc<[u8]>),
    Index(Box<Node>, Box<Node>),
    Call(Box<Node>, Vec<Node>),
    Method(Box<Node>, Arc<[u8]>, Vec<Node>),
    Binary(Operator, Box<Node>, Box<Node>),
    And(Box<Node>, Box<Node>),
    Or(Box<Node>, Box<Node>),
    Not(Box<Node>),
    Minus(Box<Node>),
    Length(Box<Node>),
    /// A table constructor, with fields in source order. Fields without a key are positional.
    Table(Vec<(Option<Node>, Node)>),
    /// A parenthesized expression, which is truncated to one value.
    Single(Box<Node>),
}

#[derive(Debug)]
pub(super) enum Statement {
    Local(Vec<usize>, Vec<Node>),
    LocalFunction(usize, FunctionIndex),
    Assign(Vec<Node>, Vec<Node>),
    Call(Node),
    Do(Block),
    While(Node, Block),
    Repeat(Block, Node),
    /// The `if` and `elseif` branches, and the `else` block.
    If(Vec<(Node, Block)>, Block),
    /// The loop variable; the start, limit and optional step; and the body.
    NumericFor(usize, Vec<Node>, Block),
    GenericFor(Vec<usize>, Vec<Node>, Block),
    Return(Vec<Node>),
    Break,
}

/// Statements with their lines.
pub(super) type Block = Vec<(u32, Statement)>;

#[derive(Debug, Default)]
pub(super) struct Function {
    /// The number of parameters, which are the first locals.
    pub(super) parameters: usize,
    pub(super) is_vararg: bool,
    /// Whether the local after the parameters is `arg`. It holds the values of `...`, or nil if the
    /// body uses `...` itself.
    pub(super) has_arg: bool,
    pub(super) uses_dots: bool,
    pub(super) body: Block,
    pub(super) locals: Vec<Local>,
    pub(super) upvalues: Vec<Upvalue>,
    pub(super) line: u32,
    pub(super) end_line: u32,
}

#[derive(Debug)]
pub(super) struct Local {
    pub(super) name: Arc<[u8]>,
    /// Whether an inner function captures the variable, which is then stored in a heap cell.
    pub(super) is_captured: bool,
}

/// A captured variable: either a local or an upvalue of the enclosing function.
#[derive(Debug)]
pub(super) struct Upvalue {
    pub(super) name: Arc<[u8]>,
    pub(super) is_local: bool,
    pub(super) at: usize,
}
