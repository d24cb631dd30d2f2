//! Terminal: questions and pictures, which need a person at the screen.

use std::io::{BufRead, IsTerminal, Write};

use qrcode::render::unicode::Dense1x2;
use qrcode::{EcLevel, QrCode};
use rookery::rest::NewLink;

use crate::cli::{Failure, Outcome};

/// Lets the operator confirm an action, such as `delete the account`, by typing a word.
pub(crate) fn confirm(action: &str, word: &str) -> Outcome {
    if !std::io::stdin().is_terminal() {
        return Err(Failure::configuration(format!("add --yes to {action}")));
    }
    eprint!("Type {word} to {action}: ");
    let _shown = std::io::stderr().flush();
    let mut answer = String::new();
    let read = std::io::stdin().lock().read_line(&mut answer);
    match read {
        Ok(_) if answer.trim() == word => Ok(()),
        _ => Err(Failure::new("nothing changed")),
    }
}

/// Draws the QR code of a link on standard error, if that is a terminal.
pub(crate) fn show_qr_code(link: &NewLink) {
    if std::io::stderr().is_terminal()
        && let Ok(code) = QrCode::with_error_correction_level(&link.url, EcLevel::L)
    {
        // Scanners need black on white, also in a dark terminal.
        for line in code.render::<Dense1x2>().build().lines() {
            eprintln!("\x1b[38;5;16;48;5;231m{line}\x1b[0m");
        }
    }
}
