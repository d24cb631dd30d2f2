//! Buttons: rows of buttons under a message, within the limits that clients accept.

use serde::{Deserialize, Serialize};

use crate::refusal::quoted;

const BUTTONS_MAX: usize = 100;
const ROW_MAX: usize = 8;
/// Maximum size of a label, in bytes.
const LABEL_MAX: usize = 256;
/// Maximum size of the data of a press, in bytes.
const DATA_MAX: usize = 64;
/// Maximum size of an address, in bytes.
const URL_MAX: usize = 2_048;

#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[serde(untagged)]
pub(crate) enum Button {
    Press { text: String, data: String },
    Link { text: String, url: String },
}

#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct Buttons(Vec<Vec<Button>>);

impl Buttons {
    /// Takes the buttons that clients can show. A long row continues in the next one.
    pub(crate) fn new(rows: Vec<Vec<Button>>) -> Self {
        let (mut all, mut room) = (Vec::new(), BUTTONS_MAX);
        let mut excess = 0;
        for row in rows {
            let mut row: Vec<Button> = row.into_iter().filter_map(Button::checked).collect();
            excess += row.len().saturating_sub(room);
            row.truncate(room);
            room -= row.len();
            all.extend(row.chunks(ROW_MAX).map(<[_]>::to_vec));
        }
        if excess > 0 {
            tracing::warn!(count = excess, "buttons left out: a message has at most {BUTTONS_MAX}");
        }
        Self(all)
    }

    pub(crate) fn rows(&self) -> &[Vec<Button>] {
        &self.0
    }

    /// Leaves the last row out, to make room for the text. Returns whether there was one.
    pub(crate) fn shorten(&mut self) -> bool {
        let row = self.0.pop().unwrap_or_default();
        row.iter().for_each(|button| leave_out(button.label(), "the message is too long for it"));
        !row.is_empty()
    }

    /// Returns the label of the button that sends this data.
    pub(crate) fn label_of(&self, pressed: &str) -> Option<&str> {
        let sends = |it: &&Button| matches!(it, Button::Press { data, .. } if data == pressed);
        self.0.iter().flatten().find(sends).map(Button::label)
    }
}

impl Button {
    fn label(&self) -> &str {
        let (Self::Press { text, .. } | Self::Link { text, .. }) = self;
        text
    }

    fn checked(mut self) -> Option<Self> {
        let (Self::Press { text, .. } | Self::Link { text, .. }) = &mut self;
        text.truncate(text.floor_char_boundary(LABEL_MAX));
        let why = match &self {
            _ if self.label().is_empty() => "it has no text".to_owned(),
            Self::Press { data, .. } if data.len() > DATA_MAX => {
                format!("its data has more than {DATA_MAX} bytes")
            }
            Self::Link { url, .. } if !is_address(url) => {
                "its address must be one of http:// or https://".to_owned()
            }
            _ => return Some(self),
        };
        leave_out(self.label(), &why);
        None
    }
}

/// Logs that a message goes without one of its buttons.
pub(crate) fn leave_out(label: &str, why: &str) {
    tracing::warn!(button = quoted(label), why, "button left out");
}

fn is_address(url: &str) -> bool {
    (url.starts_with("https://") || url.starts_with("http://"))
        && url.len() <= URL_MAX
        && !url.contains(char::is_whitespace)
}
