//! New password of a user: from a prompt, from standard input, or generated.

use std::io::{BufRead, IsTerminal};

use clap::Args;
use rand::seq::IndexedRandom;

use crate::cli::Failure;

/// Letters and digits that cannot be mistaken for each other.
const CHARACTERS: &[u8] = b"abcdefghjkmnpqrstuvwxyz23456789";
/// Groups of five characters. Four of them have 99 random bits.
const GROUPS: usize = 4;
/// Maximum length of the line with a password, in bytes. The node has a lower limit.
const LINE_MAX: u64 = 4_096;

/// Source of a new password. The default is a prompt.
#[derive(Args)]
pub(super) struct PasswordOptions {
    /// Read the password from the first line of standard input.
    #[arg(long, conflicts_with = "generate")]
    password_stdin: bool,
    /// Generate a password and print it.
    #[arg(long)]
    generate: bool,
}

/// A new password.
pub(super) struct NewPassword {
    pub(super) password: String,
    /// Whether the operator does not know the password yet.
    pub(super) is_generated: bool,
}

impl PasswordOptions {
    /// Returns the password. The node checks its length.
    pub(super) fn read(&self, user: &str) -> Result<NewPassword, Failure> {
        if self.generate {
            return Ok(NewPassword { password: generated(), is_generated: true });
        }
        let password = if self.password_stdin {
            first_line(std::io::stdin().lock())?
        } else {
            prompted(user)?
        };
        Ok(NewPassword { password, is_generated: false })
    }
}

fn first_line(input: impl BufRead) -> Result<String, Failure> {
    let (mut input, mut line) = (input.take(LINE_MAX), String::new());
    let read = input.read_line(&mut line);
    if input.limit() == 0 {
        return Err(Failure::configuration(
            "the first line of standard input is too long for a password; send only the password",
        ));
    }
    read.map_err(|error| Failure::new(format!("cannot read the password: {error}")))?;
    let password = line.trim_start_matches('\u{feff}').trim_end_matches(['\r', '\n']);
    match password {
        "" => Err(Failure::configuration("standard input has no password in its first line")),
        password => Ok(password.to_owned()),
    }
}

fn prompted(user: &str) -> Result<String, Failure> {
    if !std::io::stdin().is_terminal() {
        let remedy = "no terminal to ask for the password; add --password-stdin or --generate";
        return Err(Failure::configuration(remedy));
    }
    let ask = |prompt: String| {
        rpassword::prompt_password(prompt)
            .map_err(|error| Failure::new(format!("cannot read the password: {error}")))
    };
    let password = ask(format!("New password of {user}: "))?;
    if ask("Repeat it: ".to_owned())? != password {
        return Err(Failure::new("the two passwords differ; nothing changed"));
    }
    Ok(password)
}

fn generated() -> String {
    let mut random = rand::rng();
    let mut group = || -> String {
        let characters = (0..5).filter_map(|_| CHARACTERS.choose(&mut random));
        characters.copied().map(char::from).collect()
    };
    (0..GROUPS).map(|_| group()).collect::<Vec<_>>().join("-")
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_file_from_windows_gives_the_typed_password() {
        assert_eq!(first_line("\u{feff} pass word \r\nnext".as_bytes()).unwrap(), " pass word ");
    }

    #[test]
    fn endless_input_is_refused() {
        let refused = first_line(std::io::BufReader::new(std::io::repeat(b'x'))).unwrap_err();
        assert!(refused.message.contains("too long for a password"));
    }

    #[test]
    fn generated_passwords_are_long_and_differ() {
        let (one, other) = (generated(), generated());
        assert_eq!((one.len(), one.split('-').count()), (23, GROUPS), "{one}");
        assert_ne!(one, other);
    }
}
