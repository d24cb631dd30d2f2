//! Keyboard: buttons in Telegram's form, `reply_markup`.
//!
//! Never     refuses a message. A button that clients cannot show is left out, with a line in the log.

use serde_json::{Value, json};

use crate::buttons::{Button, Buttons, leave_out};
use crate::loose;
use crate::store::content::Content;

/// Returns a content that has only the buttons of a markup.
pub(crate) fn read(markup: &Value) -> Content {
    let is_keyboard = !loose::list(&markup["keyboard"]).is_empty();
    let rows = loose::list(&markup[if is_keyboard { "keyboard" } else { "inline_keyboard" }]);
    let row = |(y, row): (usize, &Value)| -> Vec<Button> {
        let keys = loose::list(row).iter().enumerate();
        let button = |(x, key)| {
            if is_keyboard { reply_key(key, format!("{y} {x}")) } else { inline_key(key) }
        };
        keys.filter_map(button).collect()
    };
    let buttons = Buttons::new(rows.iter().enumerate().map(row).collect());
    Content { buttons, is_keyboard, ..Content::default() }
}

pub(super) fn markup(buttons: &Buttons) -> Value {
    let key = |button: &Button| match button {
        Button::Press { text, data } => json!({"text": text, "callback_data": data}),
        Button::Link { text, url } => json!({"text": text, "url": url}),
    };
    let rows: Vec<Value> = buttons.rows().iter().map(|row| row.iter().map(key).collect()).collect();
    json!({"inline_keyboard": rows})
}

/// Reads a key of a reply keyboard. Its label can be longer than the data of a press.
fn reply_key(key: &Value, data: String) -> Option<Button> {
    let text = loose::label(key).unwrap_or_default();
    let asks = |(name, value): (&String, &Value)| {
        (name.starts_with("request_") || name == "web_app") && (value.is_object() || *value == true)
    };
    if key.as_object().is_some_and(|fields| fields.iter().any(asks)) {
        leave_out(&text, "a key can only send its label");
        return None;
    }
    Some(Button::Press { text, data })
}

fn inline_key(key: &Value) -> Option<Button> {
    let text = loose::text(&key["text"]).unwrap_or_default();
    match (loose::text(&key["callback_data"]), loose::text(&key["url"])) {
        (Some(data), _) => Some(Button::Press { text, data }),
        (None, Some(url)) if url.contains(':') => Some(Button::Link { text, url }),
        (None, Some(host)) => Some(Button::Link { text, url: format!("http://{host}") }),
        (None, None) => {
            leave_out(&text, "it has neither `callback_data` nor `url`");
            None
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_the_buttons_that_cannot_be_shown_are_left_out() {
        let inline = json!({"inline_keyboard": [
            [{"text": 3, "callback_data": 4}, {"text": "Share", "switch_inline_query": ""}],
            [{"text": "App", "url": "tg://settings"}, {"text": "Long", "callback_data": "x".repeat(65)}],
            [{"text": "Site", "url": "example.org", "callback_data": null}],
        ]});
        let shown =
            json!([[{"text": "3", "data": "4"}], [{"text": "Site", "url": "http://example.org"}]]);
        assert_eq!(json!(read(&inline).buttons), shown);
        let keys = json!(["Tea", {"text": "Here", "request_location": true}, {"text": "No", "request_contact": false}]);
        let shown = json!([[{"text": "Tea", "data": "0 0"}, {"text": "No", "data": "0 2"}]]);
        assert_eq!(json!(read(&json!({"keyboard": [keys]})).buttons), shown);
        let many = read(&json!({"keyboard": [vec!["a"; 150]]})).buttons;
        assert_eq!(many.rows().iter().flatten().count(), 100);
        assert_eq!(read(&json!({"remove_keyboard": true})), Content::default());
    }
}
