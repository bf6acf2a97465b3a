//! The parser of Lua 5.1, with the error messages of the reference implementation.

use std::sync::Arc;

use super::Dialect;
use super::ast::{Block, Expression, Function, Local, Node, Statement, Upvalue};
use super::code::Operator;
use super::lexer::{Error, Lexer, Token};

/// How deep blocks, functions and expressions may be nested, as in Lua.
const DEPTH_MAX: u32 = 200;

/// A function has at most so many local variables, as in Lua.
const LOCALS_MAX: usize = 200;
const UPVALUES_MAX: usize = 60;

/// Reads a chunk. Errors begin with its name and the line.
pub(super) fn parse(name: &str, text: &[u8], dialect: Dialect) -> Result<Function, String> {
    let mut parser = Parser {
        lexer: Lexer::new(text),
        token: Token::End,
        line: 1,
        functions: Vec::new(),
        depth: 0,
        dialect,
    };
    let parsed = parser.chunk();
    parsed.map_err(|fault| format!("{name}:{}: {fault}", parser.lexer.line))
}

struct Parser<'a> {
    lexer: Lexer<'a>,
    token: Token,
    /// The line of the token.
    line: u32,
    functions: Vec<Open>,
    depth: u32,
    dialect: Dialect,
}

/// A function that is being read.
#[derive(Default)]
struct Open {
    function: Function,
    /// Variables in scope, by name.
    scope: Vec<(Arc<[u8]>, usize)>,
    loops: u32,
}

type Parsed<T> = Result<T, Error>;

impl Parser<'_> {
    fn chunk(&mut self) -> Parsed<Function> {
        self.advance()?;
        let mut main = Open::default();
        main.function.is_vararg = true;
        self.functions.push(main);
        let body = self.block()?;
        if self.token != Token::End {
            return Err(self.expected("<eof>"));
        }
        let mut function =
            self.functions.pop().map_or_else(Function::default, |open| open.function);
        function.body = body;
        function.end_line = self.line;
        Ok(function)
    }

    fn advance(&mut self) -> Parsed<()> {
        self.token = self.lexer.next()?;
        self.line = self.lexer.line;
        Ok(())
    }

    fn near(&self, text: &str) -> Error {
        format!("{text} near '{}'", self.lexer.written())
    }

    fn expected(&self, what: &str) -> Error {
        self.near(&format!("'{what}' expected"))
    }

    fn is(&self, sign: &str) -> bool {
        matches!(self.token, Token::Sign(own) if own == sign)
    }

    fn take(&mut self, sign: &str) -> Parsed<bool> {
        let is_there = self.is(sign);
        if is_there {
            self.advance()?;
        }
        Ok(is_there)
    }

    fn expect(&mut self, sign: &str) -> Parsed<()> {
        if self.take(sign)? { Ok(()) } else { Err(self.expected(sign)) }
    }

    /// The sign that closes another one.
    fn close(&mut self, sign: &str, opener: &str, line: u32) -> Parsed<()> {
        if self.take(sign)? {
            return Ok(());
        }
        Err(match line == self.line {
            true => self.expected(sign),
            false => self.near(&format!("'{sign}' expected (to close '{opener}' at line {line})")),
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

    fn deeper<T>(&mut self, read: impl FnOnce(&mut Self) -> Parsed<T>) -> Parsed<T> {
        self.depth += 1;
        if self.depth > DEPTH_MAX {
            return Err("chunk has too many syntax levels".to_owned());
        }
        let result = read(self);
        self.depth -= 1;
        result
    }

    fn open(&mut self) -> Parsed<&mut Open> {
        self.functions.last_mut().ok_or_else(|| "no function".to_owned())
    }

    /// A new variable. It is in scope after [`Self::show`].
    fn declare(&mut self, name: Arc<[u8]>) -> Parsed<usize> {
        let open = self.open()?;
        if open.scope.len() >= LOCALS_MAX {
            return Err(format!(
                "function at line {} has more than {LOCALS_MAX} local variables",
                open.function.line
            ));
        }
        open.function.locals.push(Local { name, is_captured: false });
        Ok(open.function.locals.len() - 1)
    }

    fn show(&mut self, locals: &[usize]) -> Parsed<()> {
        let open = self.open()?;
        for &local in locals {
            open.scope.push((Arc::clone(&open.function.locals[local].name), local));
        }
        if open.scope.len() > LOCALS_MAX {
            return Err(format!(
                "function at line {} has more than {LOCALS_MAX} local variables",
                open.function.line
            ));
        }
        Ok(())
    }

    /// Reads statements with a scope of their own.
    fn block(&mut self) -> Parsed<Block> {
        let known = self.open()?.scope.len();
        let block = self.statements()?;
        self.open()?.scope.truncate(known);
        Ok(block)
    }

    fn statements(&mut self) -> Parsed<Block> {
        let mut block = Block::new();
        loop {
            let is_end = ["end", "else", "elseif", "until"].iter().any(|word| self.is(word));
            if is_end || self.token == Token::End {
                return Ok(block);
            }
            let line = self.line;
            let is_last = self.is("return") || self.is("break");
            let statement = self.deeper(Self::statement)?;
            block.push((line, statement));
            self.take(";")?;
            if is_last {
                return Ok(block);
            }
        }
    }

    fn statement(&mut self) -> Parsed<Statement> {
        let line = self.line;
        let Token::Sign(sign) = self.token else {
            return self.assignment();
        };
        match sign {
            "if" => return self.condition(line),
            "for" => return self.count_or_each(line),
            "function" => return self.named_function(line),
            "local" => {
                self.advance()?;
                return self.local();
            }
            "while" | "do" | "repeat" | "return" | "break" => self.advance()?,
            _ => return self.assignment(),
        }
        Ok(match sign {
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
                let known = self.open()?.scope.len();
                self.open()?.loops += 1;
                let block = self.statements()?;
                self.open()?.loops -= 1;
                self.close("until", "repeat", line)?;
                let condition = self.expression()?;
                self.open()?.scope.truncate(known);
                Statement::Repeat(block, condition)
            }
            "return" => {
                let is_end =
                    ["end", "else", "elseif", "until", ";"].iter().any(|sign| self.is(sign));
                let is_empty = is_end || self.token == Token::End;
                Statement::Return(if is_empty { Vec::new() } else { self.expressions()? })
            }
            _ => {
                if self.open()?.loops == 0 {
                    return Err(self.near("no loop to break"));
                }
                Statement::Break
            }
        })
    }

    /// The block of a loop.
    fn body(&mut self) -> Parsed<Block> {
        self.open()?.loops += 1;
        let block = self.block();
        self.open()?.loops -= 1;
        block
    }

    fn condition(&mut self, line: u32) -> Parsed<Statement> {
        let mut cases = Vec::new();
        loop {
            self.advance()?;
            let condition = self.expression()?;
            self.expect("then")?;
            cases.push((condition, self.block()?));
            if !self.is("elseif") {
                break;
            }
        }
        let rest = if self.take("else")? { self.block()? } else { Block::new() };
        self.close("end", "if", line)?;
        Ok(Statement::If(cases, rest))
    }

    fn count_or_each(&mut self, line: u32) -> Parsed<Statement> {
        self.advance()?;
        let mut names = vec![self.name()?];
        let is_count = self.take("=")?;
        while !is_count && self.take(",")? {
            names.push(self.name()?);
        }
        if !is_count && !self.is("in") {
            return Err(self.near("'=' or 'in' expected"));
        }
        if !is_count {
            self.advance()?;
        }
        let values = self.expressions()?;
        if is_count && !(2..=3).contains(&values.len()) {
            return Err(self.expected(if values.len() < 2 { "," } else { "do" }));
        }
        self.expect("do")?;
        let known = self.open()?.scope.len();
        let names = names.into_iter().map(|name| self.declare(name));
        let names = names.collect::<Parsed<Vec<usize>>>()?;
        self.show(&names)?;
        let body = self.body()?;
        self.open()?.scope.truncate(known);
        self.close("end", "for", line)?;
        Ok(match is_count {
            true => Statement::Count(names[0], values, body),
            false => Statement::Each(names, values, body),
        })
    }

    fn local(&mut self) -> Parsed<Statement> {
        if self.take("function")? {
            let name = self.name()?;
            let local = self.declare(name)?;
            self.show(&[local])?;
            return Ok(Statement::LocalFunction(local, Box::new(self.function(false)?)));
        }
        let mut names = vec![self.name()?];
        while self.take(",")? {
            names.push(self.name()?);
        }
        let values = if self.take("=")? { self.expressions()? } else { Vec::new() };
        let names = names.into_iter().map(|name| self.declare(name));
        let names = names.collect::<Parsed<Vec<usize>>>()?;
        self.show(&names)?;
        Ok(Statement::Local(names, values))
    }

    fn named_function(&mut self, line: u32) -> Parsed<Statement> {
        self.advance()?;
        let name = self.name()?;
        let mut target = self.variable(name, line)?;
        let mut is_method = false;
        while !is_method && (self.is(".") || self.is(":")) {
            is_method = self.is(":");
            self.advance()?;
            let key = self.name()?;
            let key = node(Expression::Text(key), line, &[])?;
            target = index(target, key, line)?;
        }
        let function = Expression::Function(Box::new(self.function(is_method)?));
        Ok(Statement::Assign(vec![target], vec![node(function, line, &[])?]))
    }

    /// Parameters and body of a function.
    fn function(&mut self, is_method: bool) -> Parsed<Function> {
        let line = self.line;
        self.functions.push(Open::default());
        self.open()?.function.line = line;
        let mut names: Vec<Arc<[u8]>> = Vec::new();
        if is_method {
            names.push(b"self"[..].into());
        }
        self.expect("(")?;
        let mut is_vararg = false;
        while !self.is(")") {
            if self.take("...")? {
                is_vararg = true;
                break;
            }
            names.push(self.name()?);
            if !self.take(",")? {
                break;
            }
            if self.is(")") {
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
        self.show(&names)?;
        let open = self.open()?;
        (open.function.parameters, open.function.has_arg) = (parameters, has_arg);
        open.function.is_vararg = is_vararg;
        let body = self.deeper(Self::block)?;
        let end_line = self.line;
        self.close("end", "function", line)?;
        let mut function =
            self.functions.pop().map_or_else(Function::default, |open| open.function);
        (function.body, function.end_line) = (body, end_line);
        Ok(function)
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

    /// An expression of operators that bind more strongly than `limit`.
    fn binary(&mut self, limit: u8) -> Parsed<Node> {
        self.deeper(|parser| {
            let mut left = parser.unary()?;
            loop {
                let Token::Sign(sign) = parser.token else {
                    return Ok(left);
                };
                let Some((binds_left, binds_right)) = priority(sign) else {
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
                let expression = match operator(sign) {
                    Some(operator) => Expression::Binary(operator, left_box, right_box),
                    None if sign == "and" => Expression::And(left_box, right_box),
                    None => Expression::Or(left_box, right_box),
                };
                left = node(expression, line, &depths)?;
            }
        })
    }

    fn unary(&mut self) -> Parsed<Node> {
        let line = self.line;
        let make: fn(Box<Node>) -> Expression = match self.token {
            Token::Sign("not") => Expression::Not,
            Token::Sign("-") => Expression::Minus,
            Token::Sign("#") => Expression::Length,
            _ => return self.simple(),
        };
        let is_minus = self.is("-");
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
            Token::Sign("nil") => Expression::Nil,
            Token::Sign("true") => Expression::Bool(true),
            Token::Sign("false") => Expression::Bool(false),
            Token::Sign("...") => {
                if !self.open()?.function.is_vararg {
                    return Err(self.near("cannot use '...' outside a vararg function"));
                }
                self.open()?.function.uses_dots = true;
                Expression::Vararg
            }
            Token::Sign("{") => return self.table(),
            Token::Sign("function") => {
                self.advance()?;
                let function = self.function(false)?;
                return node(Expression::Function(Box::new(function)), line, &[]);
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
                Token::Sign(".") => {
                    self.advance()?;
                    let key = node(Expression::Text(self.name()?), line, &[])?;
                    index(value, key, line)?
                }
                Token::Sign("[") => {
                    self.advance()?;
                    let key = self.expression()?;
                    self.expect("]")?;
                    index(value, key, line)?
                }
                Token::Sign(":") => {
                    self.advance()?;
                    let name = self.name()?;
                    let arguments = self.arguments()?;
                    let depth = deepest(&arguments).max(value.depth);
                    node(Expression::Method(Box::new(value), name, arguments), line, &[depth])?
                }
                Token::Sign("(" | "{") | Token::Text(_) => {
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
            Token::Sign("{") => Ok(vec![self.table()?]),
            Token::Sign("(") => {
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
        while !self.is("}") {
            let mut key = None;
            if self.take("[")? {
                key = Some(self.expression()?);
                self.expect("]")?;
                self.expect("=")?;
            } else if let Token::Name(name) = &self.token
                && self.lexer.clone().next()? == Token::Sign("=")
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

/// Finds a variable: a local one of the function, or one of its upvalues.
fn resolve(functions: &mut [Open], at: usize, name: &Arc<[u8]>) -> Parsed<Option<(bool, usize)>> {
    let open = &functions[at];
    if let Some((_, local)) = open.scope.iter().rev().find(|(own, _)| own == name) {
        return Ok(Some((true, *local)));
    }
    if at == 0 {
        return Ok(None);
    }
    // An inner variable can hide another one of the same name, so that is found anew.
    let Some((is_local, outer)) = resolve(functions, at - 1, name)? else {
        return Ok(None);
    };
    if is_local {
        functions[at - 1].function.locals[outer].is_captured = true;
    }
    let upvalues = &mut functions[at].function.upvalues;
    let known = upvalues.iter().position(|known| known.is_local == is_local && known.at == outer);
    let place = known.unwrap_or(upvalues.len());
    if known.is_none() {
        if upvalues.len() >= UPVALUES_MAX {
            return Err(format!("function has more than {UPVALUES_MAX} upvalues"));
        }
        upvalues.push(Upvalue { name: Arc::clone(name), is_local, at: outer });
    }
    Ok(Some((false, place)))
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

/// How strongly an operator binds to its left and to its right.
fn priority(sign: &str) -> Option<(u8, u8)> {
    Some(match sign {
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

fn operator(sign: &str) -> Option<Operator> {
    Some(match sign {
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
