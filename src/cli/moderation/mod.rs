//! Moderation commands: `rookery reports` and `rookery groups`.
//!
//! They print texts of users, so all their output passes through [`show`].

pub(super) mod groups;
mod report_files;
pub(super) mod reports;

use std::fmt::Display;

use hyper::Method;
use rookery::rest::ListPage;
use serde::de::DeserializeOwned;

use super::admin::{AdminClient, parse};
use super::{Failure, say};

/// Returns the items of all pages of a list. `path` ends with its query, or with `?`.
async fn all_pages<T: DeserializeOwned>(
    client: &AdminClient,
    path: &str,
) -> Result<Vec<T>, Failure> {
    let (mut all, mut page) = (Vec::new(), path.to_owned());
    loop {
        let ListPage::<T> { items, next } = parse(client.call(Method::GET, &page, None).await?)?;
        all.extend(items);
        let Some(next) = next else { return Ok(all) };
        page = format!("{path}&after={next}");
    }
}

/// Prints one line that cannot control the terminal.
fn show(line: impl Display) {
    say(escaped(&line.to_string()));
}

/// Escapes control characters, line breaks, and characters that reorder a line. The escapes are
/// those of JSON, so a line of JSON keeps its meaning.
pub(super) fn escaped(text: &str) -> String {
    let escape = |c: char| match c {
        '\0'..='\x1f' | '\x7f'..='\u{9f}' | '\u{2028}'..='\u{202e}' | '\u{2066}'..='\u{2069}' => {
            format!("\\u{:04x}", u32::from(c))
        }
        _ => c.to_string(),
    };
    text.chars().map(escape).collect()
}
