//! Keyboard: buttons in Telegram's form, `reply_markup`.

use serde::Deserialize;
use serde::de::IgnoredAny;
use serde_json::{Value, json};

use crate::buttons::{Button, Buttons};
use crate::refusal::{Refusal, quoted};

#[derive(Deserialize)]
struct Markup {
    #[serde(default)]
    inline_keyboard: Vec<Vec<Key>>,
    keyboard: Option<IgnoredAny>,
}

#[derive(Deserialize)]
struct Key {
    text: String,
    callback_data: Option<String>,
    url: Option<String>,
}

pub(crate) fn parse(markup: Option<&str>) -> Result<Buttons, Refusal> {
    let invalid = |error| Refusal::invalid(format!("can't parse `reply_markup`: {error}"));
    let markup = serde_json::from_str(markup.unwrap_or("null")).map_err(invalid)?;
    let Some(Markup { inline_keyboard, keyboard }) = markup else { return Ok(Buttons::default()) };
    if keyboard.is_some() {
        return Err(Refusal::invalid(
            "`keyboard` is not supported by rookery-bot: use `inline_keyboard`",
        ));
    }
    let rows = inline_keyboard.into_iter().map(|row| row.into_iter().map(button).collect());
    Buttons::new(&rows.collect::<Result<Vec<_>, _>>()?)
}

pub(super) fn markup(buttons: &Buttons) -> Value {
    let key = |button: &Button| match button {
        Button::Press { text, data } => json!({"text": text, "callback_data": data}),
        Button::Link { text, url } => json!({"text": text, "url": url}),
    };
    let rows: Vec<Value> = buttons.rows().iter().map(|row| row.iter().map(key).collect()).collect();
    json!({"inline_keyboard": rows})
}

fn button(Key { text, callback_data, url }: Key) -> Result<Button, Refusal> {
    match (callback_data.filter(|data| !data.is_empty()), url) {
        (Some(data), _) => Ok(Button::Press { text, data }),
        (None, Some(url)) => Ok(Button::Link { text, url }),
        (None, None) => Err(Refusal::invalid(format!(
            "the button {} needs `callback_data` or `url`",
            quoted(&text)
        ))),
    }
}
