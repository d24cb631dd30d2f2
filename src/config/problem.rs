//! Problem: error messages for a configuration, with line, key and allowed values.

use std::ops::Range;
use std::sync::{Arc, OnceLock};

use miette::{Diagnostic, NamedSource, SourceSpan};
use toml::Spanned;
use toml::de::{DeTable, DeValue, Error};

use super::reader::{ReadError, ReadOutcome};
use super::{lookalikes, node_names, ranges};

/// Keys whose values are secret and never shown.
const SECRETS: [&str; 6] =
    ["client_secret", "cookie", "token", "token_secret", "old_secrets", "secret"];

/// An error or a warning about one key.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(super) struct Finding {
    /// Path of the key: `limits.window`, `node[2].listen`.
    pub(super) key: String,
    /// Reason and allowed values.
    pub(super) what: String,
}

/// All errors and warnings about a configuration.
#[derive(Debug, Default, PartialEq, Eq)]
pub(super) struct Findings {
    /// Errors. The configuration is refused.
    pub(super) wrong: Vec<Finding>,
    /// Warnings. The configuration is accepted.
    pub(super) unwise: Vec<Finding>,
}

/// A warning about a setting that is valid but risky.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
#[error("{file}:{line}: {key}: {what}")]
pub struct Warning {
    /// File name.
    pub file: String,
    /// Line number, from 1.
    pub line: usize,
    /// Key.
    pub key: String,
    /// Risk, and how to avoid it.
    pub what: String,
}

/// One error in a configuration.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error, Diagnostic)]
#[error("{file}:{line}: {key}: {what}")]
pub struct Problem {
    /// File name.
    pub file: String,
    /// Line number, from 1.
    pub line: usize,
    /// Key, such as `limits.window` or `listen of node "b"`; `(syntax)` if the text is not TOML.
    pub key: String,
    /// Reason and allowed values.
    pub what: String,
    #[source_code]
    source_code: NamedSource<Arc<String>>,
    #[label("here")]
    span: SourceSpan,
}

/// Reason why a configuration was refused.
#[derive(Debug, thiserror::Error, Diagnostic)]
pub enum ConfigError {
    /// The file cannot be read.
    #[error("{file}: cannot read the configuration file: {source}")]
    #[diagnostic(help("check the path and the permissions of the file"))]
    Unreadable {
        /// File name.
        file: String,
        /// Error of the operating system.
        source: std::io::Error,
    },
    /// The file has errors.
    #[error("{}", lines(.problems))]
    Refused {
        /// The errors, ordered by line; never empty.
        #[related]
        problems: Vec<Problem>,
    },
}

fn lines(problems: &[Problem]) -> String {
    problems.iter().map(ToString::to_string).collect::<Vec<_>>().join("\n")
}

/// The text of a configuration file, to read settings and to locate errors.
pub(super) struct Page<'a> {
    file: &'a str,
    text: &'a str,
    document: Result<Spanned<DeTable<'a>>, Error>,
    /// Text without its secrets, which all errors share.
    masked: OnceLock<Arc<String>>,
}

/// Location of a value in the text.
pub(super) struct KeySpan {
    /// Path of the innermost key at the location.
    pub(super) key: String,
    span: Range<usize>,
}

impl KeySpan {
    /// Key for errors outside all sections.
    pub(super) const TOP: &'static str = "(top level)";

    /// Returns the location of a span. A span of the whole document means that a section is
    /// missing: it has no line.
    pub(super) fn of(document: &Spanned<DeTable<'_>>, span: Option<Range<usize>>) -> Self {
        match span.filter(|span| *span != document.span()) {
            Some(span) => Self { key: key_at(document.get_ref(), &span), span },
            None => Self { key: Self::TOP.to_owned(), span: 0..0 },
        }
    }
}

impl<'a> Page<'a> {
    /// Parses a text. `file` is the file name for error messages.
    pub(super) fn new(file: &'a str, text: &'a str) -> Self {
        Self { file, text, document: DeTable::parse(text), masked: OnceLock::new() }
    }

    /// Reads the configuration. Fails if the text is not TOML.
    pub(super) fn read(&self) -> Result<ReadOutcome, ConfigError> {
        let error = match &self.document {
            Ok(document) => return Ok(ReadOutcome::of(document)),
            Err(error) => error,
        };
        let span = error.span().unwrap_or_default();
        let mut what = in_a_line(error);
        if what.starts_with("duplicate key") && self.text[..span.end].ends_with("[node") {
            "each node needs a section that begins with [[node]], not [node]".clone_into(&mut what);
        }
        let (what, span) = lookalikes::cause(self.text, span.start).unwrap_or((what, span));
        let problem = self.problem("(syntax)".to_owned(), what, span);
        Err(ConfigError::Refused { problems: vec![problem] })
    }

    /// Returns the error for a configuration with unreadable (`misfits`) or wrong values.
    pub(super) fn refused(&self, misfits: &[ReadError], wrong: Vec<Finding>) -> ConfigError {
        let unread = misfits.iter().map(|misfit| self.misfit(misfit));
        let wrong = wrong.into_iter().map(|finding| {
            let span = self.found_at(&finding.key);
            self.problem(self.said(&finding.key), finding.what, span)
        });
        let mut problems: Vec<Problem> = unread.chain(wrong).collect();
        problems.sort_by_key(|problem| problem.line);
        ConfigError::Refused { problems }
    }

    fn misfit(&self, ReadError { error, found_at, .. }: &ReadError) -> Problem {
        let KeySpan { key, span } = found_at;
        let mut what = in_a_line(error);
        // The library's text is clear for unknown and missing keys, but not for values of a wrong
        // type.
        if what.starts_with("invalid")
            && let Some(allowed) = allowed(key)
        {
            let shown = self.shown(key, span).map(|text| format!(", not {text}"));
            what = format!("must be {allowed}{}", shown.unwrap_or_default());
        }
        self.problem(self.said(key), what, span.clone())
    }

    /// Adds file and line to warnings.
    pub(super) fn warnings(&self, unwise: Vec<Finding>) -> Vec<Warning> {
        let warnings = unwise.into_iter().map(|Finding { key, what }| {
            let line = self.line(self.found_at(&key).start);
            Warning { file: self.file.to_owned(), line, key: self.said(&key), what }
        });
        warnings.collect()
    }

    fn problem(&self, key: String, what: String, span: Range<usize>) -> Problem {
        let masked = Arc::clone(self.masked.get_or_init(|| Arc::new(masked(self.text))));
        Problem {
            file: self.file.to_owned(),
            line: self.line(span.start),
            key,
            what,
            source_code: NamedSource::new(self.file, masked).with_language("TOML"),
            span: span.into(),
        }
    }

    /// Returns a value as written, unless it is secret or too long for a message.
    fn shown(&self, key: &str, span: &Range<usize>) -> Option<&str> {
        const SHOWN_MAX: usize = 60;
        let text = self.text.get(span.clone()).unwrap_or_default();
        let is_long = text.len() > SHOWN_MAX || text.contains('\n');
        (!is_secret(key) && !is_long).then_some(text)
    }

    /// Returns a key as shown in messages: `limits.window`, `listen of node "b"`.
    fn said(&self, key: &str) -> String {
        let (node, rest) =
            key.split_once('.').map_or((key, None), |(node, rest)| (node, Some(rest)));
        let ("node", Some(at)) = split_index(node) else {
            return key.to_owned();
        };
        let nodes = self.document.as_ref().ok().and_then(|document| document.get_ref().get("node"));
        let nodes = nodes.and_then(|nodes| nodes.get_ref().as_array());
        let name = |node: &'_ Spanned<DeValue<'a>>| match node.get_ref() {
            DeValue::Table(node) => node.get("name")?.get_ref().as_str().map(str::to_owned),
            _ => None,
        };
        let names: Vec<_> = nodes.into_iter().flat_map(|all| all.iter()).map(name).collect();
        let node = node_names::node(&names, at);
        rest.map_or_else(|| node.clone(), |rest| format!("{rest} of {node}"))
    }

    fn line(&self, offset: usize) -> usize {
        1 + self.text.bytes().take(offset).filter(|b| *b == b'\n').count()
    }

    /// Returns the value that the text sets for a key.
    pub(super) fn value(&self, key: &str) -> Option<&DeValue<'a>> {
        let (sections, name) = key.rsplit_once('.')?;
        let mut table = self.document.as_ref().ok()?.get_ref();
        for section in sections.split('.') {
            table = table.get(section)?.get_ref().as_table()?;
        }
        table.get(name).map(Spanned::get_ref)
    }

    /// Returns the number that the text sets for a key. Negative numbers are reported as wrong
    /// types.
    pub(super) fn number(&self, key: &str) -> Option<u64> {
        let number = self.value(key)?.as_integer()?;
        u64::from_str_radix(number.as_str(), number.radix()).ok()
    }

    /// Returns the span of a key's value, or of the nearest section around a missing key.
    fn found_at(&self, key: &str) -> Range<usize> {
        let Ok(document) = &self.document else {
            return 0..0;
        };
        let mut span = 0..0;
        let mut table = document.get_ref();
        for part in key.split('.') {
            let (name, index) = split_index(part);
            let Some(mut value) = table.get(name) else {
                return span;
            };
            if let (Some(i), DeValue::Array(all)) = (index, value.get_ref()) {
                let Some(one) = all.get(i) else { return span };
                value = one;
            }
            span = value.span();
            let DeValue::Table(inner) = value.get_ref() else {
                return span;
            };
            table = inner;
        }
        span
    }
}

/// Returns the message of the TOML library as one line.
fn in_a_line(error: &Error) -> String {
    error.message().trim().replace('\n', ", ")
}

/// Describes the allowed values of a key; `None` if the message of the library is clear enough.
fn allowed(key: &str) -> Option<String> {
    if let Some(range) = ranges::of(key) {
        let (low, high) = range.into_inner();
        return Some(format!("a whole number from {low} to {high}"));
    }
    let name = key.rsplit('.').next().unwrap_or_default();
    match name {
        "listen" | "admin_listen" | "cluster_listen" | "media_listen" | "redirect_listen"
        | "turn_listen" => Some("an IP address and a port, such as \"127.0.0.1:8080\"".to_owned()),
        "old_secrets" | "cors_origins" | "trusted_proxies" | "web_hosts" => {
            Some("a list of texts in quotes".to_owned())
        }
        "push_after" | "timeout" => {
            Some("a whole number and its unit in quotes, such as \"20s\" or \"500ms\"".to_owned())
        }
        "demo_accounts" => {
            Some("a list such as [{ user = \"mia\", name = \"Mia\", password = \"…\" }]".to_owned())
        }
        "chat" | "previews" | "web" => Some("true or false".to_owned()),
        _ if is_secret(key) => Some("text in quotes".to_owned()),
        _ if key.starts_with("node[") && !key.contains('.') || key == "node" => {
            Some("a section that begins with [[node]]".to_owned())
        }
        _ if !key.contains('.') || key == "auth.issuer" => {
            Some(format!("a section that begins with [{key}]"))
        }
        _ => None,
    }
}

/// Whether the value of a key is secret: `auth.token_secret`, `auth.old_secrets[2]`.
fn is_secret(key: &str) -> bool {
    SECRETS.contains(&split_index(key.rsplit('.').next().unwrap_or_default()).0)
}

/// Replaces each byte of the secrets in a text by a star, because error reports end up in logs.
fn masked(text: &str) -> String {
    let mut shown = String::with_capacity(text.len());
    // A list of secrets may have several lines, and a report also shows the lines around the wrong
    // one.
    let mut inside = false;
    for line in text.split_inclusive('\n') {
        let value = match line.split_once('=') {
            _ if inside => line,
            Some((key, value)) if SECRETS.contains(&key.trim()) => {
                shown.push_str(key);
                shown.push('=');
                inside = value.trim_start().starts_with('[');
                value
            }
            _ => {
                shown.push_str(line);
                continue;
            }
        };
        shown.extend(value.bytes().map(|b| if b"\r\n".contains(&b) { char::from(b) } else { '*' }));
        inside = inside && !closes(value);
    }
    shown
}

/// Whether a line closes a list of texts. Brackets inside a text or a comment do not count. Returns
/// false when in doubt.
fn closes(line: &str) -> bool {
    let behind = line.rfind(['"', '\'']).map_or(line, |at| &line[at..]);
    behind.split('#').next().is_some_and(|behind| behind.contains(']'))
}

/// Splits `node[2]` into `node` and the index 1, counted from 0.
pub(super) fn split_index(part: &str) -> (&str, Option<usize>) {
    let Some((name, rest)) = part.split_once('[') else {
        return (part, None);
    };
    let index = rest.trim_end_matches(']').parse::<usize>().ok();
    (name, index.and_then(|i| i.checked_sub(1)))
}

/// Returns the path of the innermost key that contains a span.
fn key_at(table: &DeTable<'_>, span: &Range<usize>) -> String {
    let inside = |whole: Range<usize>| whole.start <= span.start && span.end <= whole.end;
    for (name, value) in table {
        if inside(name.span()) {
            return name.get_ref().to_string();
        }
        if let Some(path) = key_in(name.get_ref(), value, &inside, span) {
            return path;
        }
    }
    KeySpan::TOP.to_owned()
}

fn key_in(
    name: &str,
    value: &Spanned<DeValue<'_>>,
    inside: &dyn Fn(Range<usize>) -> bool,
    span: &Range<usize>,
) -> Option<String> {
    match value.get_ref() {
        // The span of a table covers only its header, so its keys are searched, too.
        DeValue::Table(inner) => match key_at(inner, span).as_str() {
            KeySpan::TOP => inside(value.span()).then(|| name.to_owned()),
            key => Some(format!("{name}.{key}")),
        },
        DeValue::Array(all) => (1..)
            .zip(all.iter())
            .find_map(|(i, one)| key_in(&format!("{name}[{i}]"), one, inside, span))
            .or_else(|| inside(value.span()).then(|| name.to_owned())),
        _ => inside(value.span()).then(|| name.to_owned()),
    }
}
