//! Loose values: libraries write numbers as texts and texts as numbers, and Telegram takes both.

use serde_json::Value;

/// Returns a text, or a number as its text. An empty text counts as missing.
pub(crate) fn text(value: &Value) -> Option<String> {
    match value {
        Value::String(text) if !text.is_empty() => Some(text.clone()),
        Value::Number(number) => Some(number.to_string()),
        _ => None,
    }
}

/// Returns a text that stands alone or in the field `text` of an object.
pub(crate) fn label(value: &Value) -> Option<String> {
    text(value).or_else(|| text(&value["text"]))
}

/// Returns a whole number, if it fits `T`. Decimals are cut off.
pub(crate) fn number<T: TryFrom<i64>>(value: &Value) -> Option<T> {
    let text = text(value)?;
    let whole = text.split_once('.').map_or(&*text, |(whole, _)| whole);
    whole.trim().parse::<i64>().ok()?.try_into().ok()
}

/// Returns the items of a list. Any other value has none.
pub(crate) fn list(value: &Value) -> &[Value] {
    value.as_array().map_or(&[], Vec::as_slice)
}
