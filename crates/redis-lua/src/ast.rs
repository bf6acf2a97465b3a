//! The abstract syntax tree, with resolved variables.

use std::sync::Arc;

use super::code::Operator;

/// An expression with its place, and how deep it is. Chains such as `a+a+a` are as deep as they are long.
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
    Function(Box<Function>),
    /// A local variable of the same function, by its number.
    Local(usize),
    /// One of an enclosing function.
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
    /// Fields in the order of the text. Without a key they are counted.
    Table(Vec<(Option<Node>, Node)>),
    /// One value where there could be several.
    Single(Box<Node>),
}

#[derive(Debug)]
pub(super) enum Statement {
    Local(Vec<usize>, Vec<Node>),
    LocalFunction(usize, Box<Function>),
    Assign(Vec<Node>, Vec<Node>),
    Call(Node),
    Do(Block),
    While(Node, Block),
    Repeat(Block, Node),
    /// Conditions with their blocks, and the rest.
    If(Vec<(Node, Block)>, Block),
    /// The variable, then start, limit and perhaps step.
    Count(usize, Vec<Node>, Block),
    Each(Vec<usize>, Vec<Node>, Block),
    Return(Vec<Node>),
    Break,
}

/// Statements with their lines.
pub(super) type Block = Vec<(u32, Statement)>;

#[derive(Debug, Default)]
pub(super) struct Function {
    /// The first locals.
    pub(super) parameters: usize,
    pub(super) is_vararg: bool,
    /// Whether the local after the parameters is `arg`. It holds the values of `...`, or nil if the body uses `...` itself.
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
    /// Whether an inner function uses it: it then lives in a cell.
    pub(super) is_captured: bool,
}

/// Where a closure finds a variable of an enclosing function when it is made.
#[derive(Debug)]
pub(super) struct Upvalue {
    pub(super) name: Arc<[u8]>,
    pub(super) is_local: bool,
    pub(super) at: usize,
}
