//! The parser of Lua 5.1, with the error messages of the reference implementation.

use std::sync::Arc;

use super::Dialect;
use super::ast::{Block, Expression, Function, FunctionIndex, Local, Node, Statement, Upvalue};
use super::code::Operator;
use super::lexer::{Error, Lexer, Token};

/// The maximum nesting depth of blocks, functions and expressions. Lua has the same number, but
/// does not count a flat chain of operators or calls.
const DEPTH_MAX: u32 = 200;

/// The maximum number of local variables per function, as in Lua.
const LOCALS_MAX: usize = 200;
const UPVALUES_MAX: usize = 60;

/// Parses a chunk into its functions, with the main one last. Errors begin with its name and the line.
pub(super) fn parse(name: &str, text: &[u8], dialect: Dialect) -> Result<Vec<Function>, String> {
    let mut parser = Parser {
        lexer: Lexer::new(text),
        token: Token::End,
        line: 1,
        functions: Vec::new(),
        finished: Vec::new(),
        depth: 0,
        dialect,
    };
    let parsed = parser.chunk();
    parsed.map_err(|error| format!("{name}:{}: {error}", parser.lexer.line))
}

struct Parser<'a> {
    lexer: Lexer<'a>,
    token: Token,
    /// The line of the token.
    line: u32,
    functions: Vec<FunctionState>,
    finished: Vec<Function>,
    depth: u32,
    dialect: Dialect,
}

/// The state of a function that is being parsed.
#[derive(Default)]
struct FunctionState {
    function: Function,
    /// Variables in scope, by name.
    scope: Vec<(Arc<[u8]>, usize)>,
    loops: u32,
}

type Parsed<T> = Result<T, Error>;

impl Parser<'_> {
    fn chunk(&mut self) -> Parsed<Vec<Function>> {
        self.advance()?;
        let mut main = FunctionState::default();
        main.function.is_vararg = true;
        self.functions.push(main);
        let body = self.block()?;
        if self.token != Token::End {
            return Err(self.expected("<eof>"));
        }
        let mut function =
            self.functions.pop().map_or_else(Function::default, |state| state.function);
        function.body = body;
        function.end_line = self.line;
        self.finished.push(function);
        Ok(std::mem::take(&mut self.finished))
    }

    fn advance(&mut self) -> Parsed<()> {
        self.token = self.lexer.next()?;
        self.line = self.lexer.line;
        Ok(())
    }

    fn near(&self, text: &str) -> Error {
        format!("{text} near '{}'", self.lexer.token_text())
    }

    fn expected(&self, what: &str) -> Error {
        self.near(&format!("'{what}' expected"))
    }

    fn is_symbol(&self, symbol: &str) -> bool {
        matches!(self.token, Token::Symbol(current) if current == symbol)
    }

    fn take(&mut self, symbol: &str) -> Parsed<bool> {
        let is_match = self.is_symbol(symbol);
        if is_match {
            self.advance()?;
        }
        Ok(is_match)
    }

    fn expect(&mut self, symbol: &str) -> Parsed<()> {
        if self.take(symbol)? { Ok(()) } else { Err(self.expected(symbol)) }
    }

    /// Expects the token that closes `opener`, which is on `line`.
    fn close(&mut self, symbol: &str, opener: &str, line: u32) -> Parsed<()> {
        if self.take(symbol)? {
            return Ok(());
        }
        Err(match line == self.line {
            true => self.expected(symbol),
            false => {
                self.near(&format!("'{symbol}' expected (to close '{opener}' at line {line})"))
            }
        })
    }

    fn name(&mut self) -> Parsed<Arc<[u8]>> {
        let Token::Name(name) = &self.token else {
            return Err(self.expected("<name>"));
        };
        let name = Arc::clone(name);
        self.advance()?;
        Ok(name)
    }

    fn nested<T>(&mut self, read: impl FnOnce(&mut Self) -> Parsed<T>) -> Parsed<T> {
        self.depth += 1;
        if self.depth > DEPTH_MAX {
            return Err("chunk has too many syntax levels".to_owned());
        }
        let result = read(self);
        self.depth -= 1;
        result
    }

    fn state(&mut self) -> Parsed<&mut FunctionState> {
        self.functions.last_mut().ok_or_else(|| "no function".to_owned())
    }

    /// Declares a local variable. It enters scope with [`Self::activate`].
    fn declare(&mut self, name: Arc<[u8]>) -> Parsed<usize> {
        let state = self.state()?;
        if state.scope.len() >= LOCALS_MAX {
            return Err(format!(
                "function at line {} has more than {LOCALS_MAX} local variables",
                state.function.line
            ));
        }
        state.function.locals.push(Local { name, is_captured: false });
        Ok(state.function.locals.len() - 1)
    }

    fn activate(&mut self, locals: &[usize]) -> Parsed<()> {
        let state = self.state()?;
        for &local in locals {
            state.scope.push((Arc::clone(&state.function.locals[local].name), local));
        }
        if state.scope.len() > LOCALS_MAX {
            return Err(format!(
                "function at line {} has more than {LOCALS_MAX} local variables",
                state.function.line
            ));
        }
        Ok(())
    }

    /// Parses a block in a new scope.
    fn block(&mut self) -> Parsed<Block> {
        let scope_len = self.state()?.scope.len();
        let block = self.statements()?;
        self.state()?.scope.truncate(scope_len);
        Ok(block)
    }

    fn statements(&mut self) -> Parsed<Block> {
        let mut block = Block::new();
        loop {
            let is_end = ["end", "else", "elseif", "until"].iter().any(|word| self.is_symbol(word));
            if is_end || self.token == Token::End {
                return Ok(block);
            }
            let line = self.line;
            let is_last = self.is_symbol("return") || self.is_symbol("break");
            let statement = self.nested(Self::statement)?;
            block.push((line, statement));
            self.take(";")?;
            if is_last {
                return Ok(block);
            }
        }
    }

    fn statement(&mut self) -> Parsed<Statement> {
        let line = self.line;
        let Token::Symbol(symbol) = self.token else {
            return self.assignment();
        };
        match symbol {
            "if" => return self.condition(line),
            "for" => return self.for_statement(line),
            "function" => return self.named_function(line),
            "local" => {
                self.advance()?;
                return self.local();
            }
            "while" | "do" | "repeat" | "return" | "break" => self.advance()?,
            _ => return self.assignment(),
        }
        Ok(match symbol {
            "while" => {
                let condition = self.expression()?;
                self.expect("do")?;
                let body = self.body()?;
                self.close("end", "while", line)?;
                Statement::While(condition, body)
            }
            "do" => {
                let block = self.block()?;
                self.close("end", "do", line)?;
                Statement::Do(block)
            }
            "repeat" => {
                // The condition sees the variables of the block.
                let scope_len = self.state()?.scope.len();
                self.state()?.loops += 1;
                let block = self.statements()?;
                self.state()?.loops -= 1;
                self.close("until", "repeat", line)?;
                let condition = self.expression()?;
                self.state()?.scope.truncate(scope_len);
                Statement::Repeat(block, condition)
            }
            "return" => {
                let is_end = ["end", "else", "elseif", "until", ";"]
                    .iter()
                    .any(|symbol| self.is_symbol(symbol));
                let is_empty = is_end || self.token == Token::End;
                Statement::Return(if is_empty { Vec::new() } else { self.expressions()? })
            }
            _ => {
                if self.state()?.loops == 0 {
                    return Err(self.near("no loop to break"));
                }
                Statement::Break
            }
        })
    }

    /// The block of a loop.
    fn body(&mut self) -> Parsed<Block> {
        self.state()?.loops += 1;
        // After an error, the current function may be an inner one.
        let block = self.block()?;
        self.state()?.loops -= 1;
        Ok(block)
    }

    fn condition(&mut self, line: u32) -> Parsed<Statement> {
        let mut cases = Vec::new();
        loop {
            self.advance()?;
            let condition = self.expression()?;
            self.expect("then")?;
            cases.push((condition, self.block()?));
            if !self.is_symbol("elseif") {
                break;
            }
        }
        let rest = if self.take("else")? { self.block()? } else { Block::new() };
        self.close("end", "if", line)?;
        Ok(Statement::If(cases, rest))
    }

    fn for_statement(&mut self, line: u32) -> Parsed<Statement> {
        self.advance()?;
        let mut names = vec![self.name()?];
        let is_numeric = self.take("=")?;
        while !is_numeric && self.take(",")? {
            names.push(self.name()?);
        }
        if !is_numeric && !self.is_symbol("in") {
            return Err(self.near("'=' or 'in' expected"));
        }
        if !is_numeric {
            self.advance()?;
        }

        let values = self.expressions()?;
        if is_numeric && !(2..=3).contains(&values.len()) {
            return Err(self.expected(if values.len() < 2 { "," } else { "do" }));
        }
        self.expect("do")?;

        let scope_len = self.state()?.scope.len();
        let names = names.into_iter().map(|name| self.declare(name));
        let names = names.collect::<Parsed<Vec<usize>>>()?;
        self.activate(&names)?;
        let body = self.body()?;
        self.state()?.scope.truncate(scope_len);
        self.close("end", "for", line)?;
        Ok(match is_numeric {
            true => Statement::NumericFor(names[0], values, body),
            false => Statement::GenericFor(names, values, body),
        })
    }

    fn local(&mut self) -> Parsed<Statement> {
        if self.take("function")? {
            let name = self.name()?;
            let local = self.declare(name)?;
            self.activate(&[local])?;
            return Ok(Statement::LocalFunction(local, self.function(false)?));
        }
        let mut names = vec![self.name()?];
        while self.take(",")? {
            names.push(self.name()?);
        }
        let values = if self.take("=")? { self.expressions()? } else { Vec::new() };
        let names = names.into_iter().map(|name| self.declare(name));
        let names = names.collect::<Parsed<Vec<usize>>>()?;
        self.activate(&names)?;
        Ok(Statement::Local(names, values))
    }

    fn named_function(&mut self, line: u32) -> Parsed<Statement> {
        self.advance()?;
        let name = self.name()?;
        let mut target = self.variable(name, line)?;
        let mut is_method = false;
        while !is_method && (self.is_symbol(".") || self.is_symbol(":")) {
            is_method = self.is_symbol(":");
            self.advance()?;
            let key = self.name()?;
            let key = node(Expression::Text(key), line, &[])?;
            target = index(target, key, line)?;
        }
        let function = Expression::Function(self.function(is_method)?);
        Ok(Statement::Assign(vec![target], vec![node(function, line, &[])?]))
    }

    /// Parses the parameters and body of a function.
    fn function(&mut self, is_method: bool) -> Parsed<FunctionIndex> {
        let line = self.line;
        self.functions.push(FunctionState::default());
        self.state()?.function.line = line;

        let mut names: Vec<Arc<[u8]>> = Vec::new();
        if is_method {
            names.push(b"self"[..].into());
        }
        self.expect("(")?;
        let mut is_vararg = false;
        while !self.is_symbol(")") {
            if self.take("...")? {
                is_vararg = true;
                break;
            }
            names.push(self.name()?);
            if !self.take(",")? {
                break;
            }
            if self.is_symbol(")") {
                return Err(self.near("<name> or '...' expected"));
            }
        }
        self.expect(")")?;

        let parameters = names.len();
        let has_arg = is_vararg && self.dialect != Dialect::Legacy;
        if has_arg {
            names.push(b"arg"[..].into());
        }
        let names = names.into_iter().map(|name| self.declare(name));
        let names = names.collect::<Parsed<Vec<usize>>>()?;
        self.activate(&names)?;
        let state = self.state()?;
        (state.function.parameters, state.function.has_arg) = (parameters, has_arg);
        state.function.is_vararg = is_vararg;

        let body = self.nested(Self::block)?;
        let end_line = self.line;
        self.close("end", "function", line)?;
        let mut function =
            self.functions.pop().map_or_else(Function::default, |state| state.function);
        (function.body, function.end_line) = (body, end_line);
        self.finished.push(function);
        Ok(self.finished.len() - 1)
    }

    fn assignment(&mut self) -> Parsed<Statement> {
        let first = self.suffixed()?;
        if let Expression::Call(..) | Expression::Method(..) = first.expression {
            return Ok(Statement::Call(first));
        }
        let mut targets = vec![first];
        while self.take(",")? {
            targets.push(self.suffixed()?);
        }
        let is_variable = |target: &Node| {
            use Expression::{Global, Index, Local, Upvalue};
            matches!(target.expression, Local(_) | Upvalue(_) | Global(_) | Index(..))
        };
        if !targets.iter().all(is_variable) {
            return Err(self.near("syntax error"));
        }
        self.expect("=")?;
        Ok(Statement::Assign(targets, self.expressions()?))
    }

    fn expressions(&mut self) -> Parsed<Vec<Node>> {
        let mut all = vec![self.expression()?];
        while self.take(",")? {
            all.push(self.expression()?);
        }
        Ok(all)
    }

    fn expression(&mut self) -> Parsed<Node> {
        self.binary(0)
    }

    /// Parses an expression whose operators have a higher precedence than `limit`.
    fn binary(&mut self, limit: u8) -> Parsed<Node> {
        self.nested(|parser| {
            let mut left = parser.unary()?;
            loop {
                let Token::Symbol(symbol) = parser.token else {
                    return Ok(left);
                };
                let Some((binds_left, binds_right)) = priority(symbol) else {
                    return Ok(left);
                };
                if binds_left <= limit {
                    return Ok(left);
                }
                let line = parser.line;
                parser.advance()?;
                let right = parser.binary(binds_right)?;
                let depths = [left.depth, right.depth];
                let (left_box, right_box) = (Box::new(left), Box::new(right));
                let expression = match operator(symbol) {
                    Some(operator) => Expression::Binary(operator, left_box, right_box),
                    None if symbol == "and" => Expression::And(left_box, right_box),
                    None => Expression::Or(left_box, right_box),
                };
                left = node(expression, line, &depths)?;
            }
        })
    }

    fn unary(&mut self) -> Parsed<Node> {
        let line = self.line;
        let make: fn(Box<Node>) -> Expression = match self.token {
            Token::Symbol("not") => Expression::Not,
            Token::Symbol("-") => Expression::Minus,
            Token::Symbol("#") => Expression::Length,
            _ => return self.simple(),
        };
        let is_minus = self.is_symbol("-");
        self.advance()?;
        let operand = self.binary(UNARY_PRIORITY)?;
        if let (true, Expression::Number(number)) = (is_minus, &operand.expression) {
            return node(Expression::Number(-number), line, &[]);
        }
        let depth = operand.depth;
        node(make(Box::new(operand)), line, &[depth])
    }

    fn simple(&mut self) -> Parsed<Node> {
        let line = self.line;
        let expression = match &self.token {
            Token::Number(number) => Expression::Number(*number),
            Token::Text(text) => Expression::Text(Arc::clone(text)),
            Token::Symbol("nil") => Expression::Nil,
            Token::Symbol("true") => Expression::Bool(true),
            Token::Symbol("false") => Expression::Bool(false),
            Token::Symbol("...") => {
                if !self.state()?.function.is_vararg {
                    return Err(self.near("cannot use '...' outside a vararg function"));
                }
                self.state()?.function.uses_dots = true;
                Expression::Vararg
            }
            Token::Symbol("{") => return self.table(),
            Token::Symbol("function") => {
                self.advance()?;
                let function = self.function(false)?;
                return node(Expression::Function(function), line, &[]);
            }
            _ => return self.suffixed(),
        };
        self.advance()?;
        node(expression, line, &[])
    }

    /// A variable or an expression in parentheses, with the fields and calls after it.
    fn suffixed(&mut self) -> Parsed<Node> {
        let line = self.line;
        let mut value = if self.take("(")? {
            let inner = self.expression()?;
            self.close(")", "(", line)?;
            let depth = inner.depth;
            node(Expression::Single(Box::new(inner)), line, &[depth])?
        } else if let Token::Name(name) = &self.token {
            let name = Arc::clone(name);
            self.advance()?;
            self.variable(name, line)?
        } else {
            return Err(self.near("unexpected symbol"));
        };

        loop {
            let line = self.line;
            value = match self.token {
                Token::Symbol(".") => {
                    self.advance()?;
                    let key = node(Expression::Text(self.name()?), line, &[])?;
                    index(value, key, line)?
                }
                Token::Symbol("[") => {
                    self.advance()?;
                    let key = self.expression()?;
                    self.expect("]")?;
                    index(value, key, line)?
                }
                Token::Symbol(":") => {
                    self.advance()?;
                    let name = self.name()?;
                    let arguments = self.arguments()?;
                    let depth = deepest(&arguments).max(value.depth);
                    node(Expression::Method(Box::new(value), name, arguments), line, &[depth])?
                }
                Token::Symbol("(" | "{") | Token::Text(_) => {
                    let arguments = self.arguments()?;
                    let depth = deepest(&arguments).max(value.depth);
                    node(Expression::Call(Box::new(value), arguments), line, &[depth])?
                }
                _ => return Ok(value),
            };
        }
    }

    fn arguments(&mut self) -> Parsed<Vec<Node>> {
        let line = self.line;
        match &self.token {
            Token::Text(text) => {
                let text = Expression::Text(Arc::clone(text));
                self.advance()?;
                Ok(vec![node(text, line, &[])?])
            }
            Token::Symbol("{") => Ok(vec![self.table()?]),
            Token::Symbol("(") => {
                self.advance()?;
                if self.take(")")? {
                    return Ok(Vec::new());
                }
                let arguments = self.expressions()?;
                self.close(")", "(", line)?;
                Ok(arguments)
            }
            _ => Err(self.near("function arguments expected")),
        }
    }

    fn table(&mut self) -> Parsed<Node> {
        let line = self.line;
        self.advance()?;
        let (mut fields, mut depth) = (Vec::new(), 0);
        while !self.is_symbol("}") {
            let mut key = None;
            if self.take("[")? {
                key = Some(self.expression()?);
                self.expect("]")?;
                self.expect("=")?;
            } else if let Token::Name(name) = &self.token
                && self.lexer.clone().next()? == Token::Symbol("=")
            {
                key = Some(node(Expression::Text(Arc::clone(name)), self.line, &[])?);
                self.advance()?;
                self.advance()?;
            }
            let value = self.expression()?;
            depth = depth.max(value.depth).max(key.as_ref().map_or(0, |key| key.depth));
            fields.push((key, value));
            if !self.take(",")? && !self.take(";")? {
                break;
            }
        }
        self.close("}", "{", line)?;
        node(Expression::Table(fields), line, &[depth])
    }

    fn variable(&mut self, name: Arc<[u8]>, line: u32) -> Parsed<Node> {
        let innermost = self.functions.len() - 1;
        let expression = match resolve(&mut self.functions, innermost, &name)? {
            Some((true, at)) => Expression::Local(at),
            Some((false, at)) => Expression::Upvalue(at),
            None => Expression::Global(name),
        };
        node(expression, line, &[])
    }
}

/// Resolves a name to a local (`true`) or an upvalue (`false`). Returns `None` for a global.
fn resolve(
    functions: &mut [FunctionState],
    at: usize,
    name: &Arc<[u8]>,
) -> Parsed<Option<(bool, usize)>> {
    let state = &functions[at];
    if let Some((_, local)) = state.scope.iter().rev().find(|(current, _)| current == name) {
        return Ok(Some((true, *local)));
    }
    if at == 0 {
        return Ok(None);
    }

    // Names can be shadowed, so identify an upvalue by resolving it, not by its name.
    let Some((is_local, outer)) = resolve(functions, at - 1, name)? else {
        return Ok(None);
    };
    if is_local {
        functions[at - 1].function.locals[outer].is_captured = true;
    }

    let upvalues = &mut functions[at].function.upvalues;
    let existing =
        upvalues.iter().position(|existing| existing.is_local == is_local && existing.at == outer);
    let position = existing.unwrap_or(upvalues.len());
    if existing.is_none() {
        if upvalues.len() >= UPVALUES_MAX {
            return Err(format!("function has more than {UPVALUES_MAX} upvalues"));
        }
        upvalues.push(Upvalue { name: Arc::clone(name), is_local, at: outer });
    }
    Ok(Some((false, position)))
}

fn node(expression: Expression, line: u32, depths: &[u32]) -> Parsed<Node> {
    let depth = depths.iter().copied().max().map_or(0, |depth| depth + 1);
    if depth > DEPTH_MAX {
        return Err("chunk has too many syntax levels".to_owned());
    }
    Ok(Node { expression, line, depth })
}

fn index(value: Node, key: Node, line: u32) -> Parsed<Node> {
    let depths = [value.depth, key.depth];
    node(Expression::Index(Box::new(value), Box::new(key)), line, &depths)
}

fn deepest(nodes: &[Node]) -> u32 {
    nodes.iter().map(|node| node.depth).max().unwrap_or(0)
}

const UNARY_PRIORITY: u8 = 8;

/// The left and right binding power of an operator.
fn priority(symbol: &str) -> Option<(u8, u8)> {
    Some(match symbol {
        "or" => (1, 1),
        "and" => (2, 2),
        "<" | ">" | "<=" | ">=" | "~=" | "==" => (3, 3),
        ".." => (5, 4),
        "+" | "-" => (6, 6),
        "*" | "/" | "%" => (7, 7),
        "^" => (10, 9),
        _ => return None,
    })
}

fn operator(symbol: &str) -> Option<Operator> {
    Some(match symbol {
        "+" => Operator::Add,
        "-" => Operator::Subtract,
        "*" => Operator::Multiply,
        "/" => Operator::Divide,
        "%" => Operator::Modulo,
        "^" => Operator::Power,
        ".." => Operator::Concat,
        "==" => Operator::Equal,
        "~=" => Operator::Unequal,
        "<" => Operator::Less,
        "<=" => Operator::LessOrEqual,
        ">" => Operator::Greater,
        ">=" => Operator::GreaterOrEqual,
        _ => return None,
    })
}
