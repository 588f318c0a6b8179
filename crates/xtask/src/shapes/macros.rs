//! Expands calls of `macro_rules!` macros, so that the items that they define have shapes too.

use proc_macro2::{Delimiter, Group, Ident, TokenStream, TokenTree};
use quote::ToTokens;
use std::collections::BTreeMap;
use syn::ext::IdentExt;
use syn::parse::discouraged::Speculative;
use syn::parse::{ParseStream, Parser};

/// The tokens of each variable, by its name and its position in the repetitions around it.
type Captures = BTreeMap<(String, Vec<usize>), TokenStream>;

/// A part of a rule's pattern or body.
enum Part {
    Token(TokenTree),
    Group(Delimiter, Vec<Part>),
    Variable(String),
    Repetition { body: Vec<Part>, separator: Vec<Part>, is_required: bool },
}

/// Applies the first of `rules` that matches `input`. `home` is the crate that defines the macro.
pub(super) fn expand(rules: &TokenStream, home: &str, input: &TokenStream) -> Option<TokenStream> {
    let home = Captures::from([(("crate".to_owned(), Vec::new()), home.parse().ok()?)]);
    // A rule is `(pattern) => {body};`.
    parts(rules.clone()).chunks(5).find_map(|rule| {
        let [Part::Group(_, pattern), _, _, Part::Group(_, body), ..] = rule else { return None };
        let mut captures = capture_all(pattern, input.clone(), &[]).ok()?;
        captures.extend(home.clone());
        Some(substitute(body, &captures, &[]))
    })
}

fn parts(tokens: TokenStream) -> Vec<Part> {
    let mut tokens = tokens.into_iter().peekable();
    let mut found = Vec::new();
    let is_any = |token: &TokenTree, marks: &str| matches!(token, TokenTree::Punct(punct) if marks.contains(punct.as_char()));
    while let Some(token) = tokens.next() {
        found.push(match (tokens.next_if(|_| is_any(&token, "$")), token) {
            (Some(TokenTree::Group(group)), _) => Part::Repetition {
                body: parts(group.stream()),
                separator: parts(
                    std::iter::from_fn(|| tokens.next_if(|next| !is_any(next, "*+?"))).collect(),
                ),
                is_required: tokens.next().is_some_and(|operator| is_any(&operator, "+")),
            },
            (Some(name), _) => Part::Variable(name.to_string()),
            (None, TokenTree::Group(group)) => Part::Group(group.delimiter(), parts(group.stream())),
            (None, token) => Part::Token(token),
        });
    }
    found
}

fn capture_all(pattern: &[Part], input: TokenStream, position: &[usize]) -> syn::Result<Captures> {
    (|input: ParseStream<'_>| capture(pattern, input, position)).parse2(input)
}

/// Matches `pattern` against the start of `input`.
fn capture(mut pattern: &[Part], input: ParseStream<'_>, position: &[usize]) -> syn::Result<Captures> {
    let mut captures = Captures::new();
    while let [part, rest @ ..] = pattern {
        pattern = rest;
        match (part, rest) {
            (Part::Variable(name), [_colon, Part::Token(kind), rest @ ..]) => {
                captures.insert((name.clone(), position.to_vec()), fragment(&kind.to_string(), input)?);
                pattern = rest;
            }
            (Part::Repetition { body, separator, is_required }, _) => {
                for round in 0.. {
                    let ahead = input.fork();
                    let matched = capture(if round == 0 { &[] } else { separator }, &ahead, position)
                        .and_then(|_| capture(body, &ahead, &[position, &[round]].concat()));
                    match matched {
                        Ok(more) if ahead.cursor() != input.cursor() => captures.extend(more),
                        Err(error) if *is_required && round == 0 => return Err(error),
                        _ => break,
                    }
                    input.advance_to(&ahead);
                }
            }
            _ => match (part, input.parse()?) {
                (Part::Group(delimiter, inner), TokenTree::Group(group))
                    if group.delimiter() == *delimiter =>
                {
                    captures.extend(capture_all(inner, group.stream(), position)?);
                }
                (Part::Token(expected), token) if expected.to_string() == token.to_string() => {}
                _ => return Err(input.error("the rule does not match")),
            },
        }
    }
    Ok(captures)
}

fn fragment(kind: &str, input: ParseStream<'_>) -> syn::Result<TokenStream> {
    Ok(match kind {
        "expr" => {
            Group::new(Delimiter::None, input.parse::<syn::Expr>()?.to_token_stream()).to_token_stream()
        }
        "ident" => Ident::parse_any(input)?.to_token_stream(),
        "item" => input.parse::<syn::Item>()?.to_token_stream(),
        "lifetime" => input.parse::<syn::Lifetime>()?.to_token_stream(),
        "literal" => input.parse::<syn::Lit>()?.to_token_stream(),
        "meta" => input.parse::<syn::Meta>()?.to_token_stream(),
        "pat" => syn::Pat::parse_multi(input)?.to_token_stream(),
        "path" | "ty" => input.parse::<syn::Type>()?.to_token_stream(),
        "vis" => input.parse::<syn::Visibility>()?.to_token_stream(),
        _ => input.parse::<TokenTree>()?.into(),
    })
}

fn substitute(body: &[Part], captures: &Captures, position: &[usize]) -> TokenStream {
    let mut out = TokenStream::new();
    for part in body {
        match part {
            Part::Token(token) => token.to_tokens(&mut out),
            Part::Group(delimiter, inner) => {
                Group::new(*delimiter, substitute(inner, captures, position)).to_tokens(&mut out);
            }
            Part::Variable(name) => (0..=position.len())
                .find_map(|depth| captures.get(&(name.clone(), position[..depth].to_vec())))
                .to_tokens(&mut out),
            Part::Repetition { body, separator, .. } => {
                let positions = (0..).map(|round| [position, &[round]].concat());
                for (round, inner) in
                    positions.take_while(|inner| is_captured(body, captures, inner)).enumerate()
                {
                    out.extend((round > 0).then(|| substitute(separator, captures, position)));
                    out.extend(substitute(body, captures, &inner));
                }
            }
        }
    }
    out
}

/// Returns whether a variable of `body` has tokens at `position`, or in a repetition inside it.
fn is_captured(body: &[Part], captures: &Captures, position: &[usize]) -> bool {
    body.iter().any(|part| match part {
        Part::Token(_) => false,
        Part::Variable(name) => captures.keys().any(|(known, at)| known == name && at.starts_with(position)),
        Part::Group(_, body) | Part::Repetition { body, .. } => is_captured(body, captures, position),
    })
}
