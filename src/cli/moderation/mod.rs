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
use super::output::escaped;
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
