//! `rookery secrets`: replaces the published secrets of the example in a configuration file.

use std::fs;
use std::path::Path;

use rookery::config::{PUBLISHED_BUCKET_SECRET, PUBLISHED_SECRETS};
use serde_json::json;

use super::installation::{config_file, secret};
use super::{Failure, Outcome, say};

/// Gives each published secret in a file a random value, and prints the changed lines.
pub(crate) fn run(file: &Path, json: bool) -> Outcome {
    let name = file.display();
    let text = fs::read_to_string(file).map_err(|error| {
        Failure::configuration(format!("{name}: cannot read the configuration file: {error}"))
    })?;
    let (text, lines) = replaced(&text);
    if !lines.is_empty() {
        config_file::write(file, &text)
            .map_err(|error| Failure::new(format!("{name}: cannot replace the file: {error}")))?;
    }
    if json {
        say(json!({"replaced_lines": lines}));
    } else if lines.is_empty() {
        say(format_args!("{name} has no published secret to replace"));
    } else {
        lines.iter().for_each(|line| say(format_args!("{name}:{line}: new secret")));
        say("all nodes need the same secrets: copy this file to the other machines");
    }
    Ok(())
}

/// Returns the text with new secrets, and the numbers of the changed lines. Comments stay.
fn replaced(text: &str) -> (String, Vec<usize>) {
    let (mut new, mut changed) = (String::new(), Vec::new());
    for (number, old) in (1..).zip(text.split_inclusive('\n')) {
        let mut line = old.to_owned();
        let is_comment = old.trim_start().starts_with('#');
        for published in PUBLISHED_SECRETS {
            if !is_comment && published != PUBLISHED_BUCKET_SECRET {
                line = line.replace(published, &secret());
            }
        }
        changed.extend((line != old).then_some(number));
        new.push_str(&line);
    }
    (new, changed)
}
