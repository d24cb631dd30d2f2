//! Buttons: rows of buttons under a message, within the limits that clients accept.

use serde::{Deserialize, Serialize};

use crate::refusal::{Refusal, quoted};

const BUTTONS_MAX: usize = 100;
const ROW_MAX: usize = 8;
/// Maximum size of a label, in bytes.
const LABEL_MAX: usize = 256;
/// Maximum size of the data of a press, in bytes.
const DATA_MAX: usize = 64;

#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[serde(untagged)]
pub(crate) enum Button {
    Press { text: String, data: String },
    Link { text: String, url: String },
}

#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct Buttons(Vec<Vec<Button>>);

impl Buttons {
    /// Checks the buttons. A long row continues in the next one.
    pub(crate) fn new(rows: &[Vec<Button>]) -> Result<Self, Refusal> {
        if rows.iter().flatten().count() > BUTTONS_MAX {
            return Err(Refusal::invalid(format!("a message has at most {BUTTONS_MAX} buttons")));
        }
        rows.iter().flatten().try_for_each(Button::check)?;
        Ok(Self(rows.iter().flat_map(|row| row.chunks(ROW_MAX)).map(<[_]>::to_vec).collect()))
    }

    pub(crate) fn rows(&self) -> &[Vec<Button>] {
        &self.0
    }

    /// Returns whether a button sends this data.
    pub(crate) fn offer(&self, pressed: &str) -> bool {
        let mut all = self.0.iter().flatten();
        all.any(|button| matches!(button, Button::Press { data, .. } if data == pressed))
    }
}

impl Button {
    fn check(&self) -> Result<(), Refusal> {
        let (Self::Press { text, .. } | Self::Link { text, .. }) = self;
        let must = match self {
            _ if !(1..=LABEL_MAX).contains(&text.len()) => {
                format!("a text of 1 to {LABEL_MAX} bytes")
            }
            Self::Press { data, .. } if !(1..=DATA_MAX).contains(&data.len()) => {
                format!("data of 1 to {DATA_MAX} bytes")
            }
            Self::Link { url, .. }
                if !url.starts_with("https://") && !url.starts_with("http://") =>
            {
                "an address that begins with http:// or https://".to_owned()
            }
            _ => return Ok(()),
        };
        Err(Refusal::invalid(format!("the button {} must have {must}", quoted(text))))
    }
}
