//! Envelope: copy of the outer fields that decide what a message means, inside its encryption.
//!
//! It is the field `e` of the content, and stays among the unknown fields, so that it reaches other
//! devices with the content.

use std::time::Duration;

use serde_json::{Map, Value, json};

use super::outbound::digest;
use super::{Rules, SavedMessage, UnknownFields};

/// Name of the field in a content.
pub(super) const ENVELOPE: &str = "e";
/// Maximum size of the field in bytes, with its name and its comma.
pub(super) const ENVELOPE_MAX: usize = 100;
/// End of a name that does not fit.
const CUT: char = '…';
/// Time by which a disappearing message can be ahead of this device.
const AHEAD_MAX: Duration = Duration::from_secs(5 * 60);

impl SavedMessage {
    /// Adds `reply_to`, `ttl_s` and the origin of an import to the fields for [`Rules::seal_with`].
    pub fn add_envelope(&self, fields: &mut Map<String, Value>) {
        let mut envelope = json!({});
        if let Some(target) = &self.reply_to {
            envelope["r"] = json!(target);
        }
        if let Some(ttl) = self.ttl_s.filter(|ttl| *ttl > 0) {
            envelope["t"] = json!(ttl);
        }
        let import = self.client.as_ref().map(|client| &client["import"]);
        if let Some(import) = import.filter(|import| import.is_object()) {
            let at = if import["at"].is_number() { import["at"].clone() } else { json!(0) };
            envelope["i"] = json!([at]);
            if let Some(name) = import["from"].as_str() {
                let mut kept: String = name.chars().take(ENVELOPE_MAX).collect();
                envelope["i"] = json!([at, kept]);
                while r#","e":"#.len() + envelope.to_string().len() > ENVELOPE_MAX
                    && kept.pop().is_some()
                {
                    envelope["i"] = json!([at, format!("{kept}{CUT}")]);
                }
            }
        }
        fields.insert(ENVELOPE.to_owned(), envelope);
    }

    /// Replaces the outer fields by those of a decrypted content.
    pub(super) fn bind(&mut self, fields: &UnknownFields, now: Duration) {
        if let Some(client) = self.client.as_mut().and_then(Value::as_object_mut) {
            // Only the receiving device sets these marks.
            client.retain(|name, _| name != "unencrypted" && name != "shared_by");
        }
        let Some(envelope) = fields.envelope() else { return };
        self.reply_to = envelope["r"].as_str().map(str::to_owned);
        self.ttl_s = ttl_in(envelope);
        self.bind_import(&envelope["i"]);
        if self.ttl_s.is_some() && Duration::from_millis(self.at) > now + AHEAD_MAX {
            self.at = u64::try_from(now.as_millis()).unwrap_or(self.at);
        }
    }

    fn bind_import(&mut self, origin: &Value) {
        let outer = self.client.as_mut().and_then(Value::as_object_mut);
        let outer = outer.and_then(|client| client.remove("import"));
        if !origin[0].is_number() {
            return;
        }
        let Value::Object(mut import) = outer.filter(Value::is_object).unwrap_or(json!({})) else {
            return;
        };
        let whole = import.remove("from");
        import.insert("at".to_owned(), origin[0].clone());
        if let Some(name) = origin[1].as_str() {
            let start = name.strip_suffix(CUT);
            let whole = whole.as_ref().and_then(Value::as_str);
            let whole = whole.filter(|whole| start.is_some_and(|start| whole.starts_with(start)));
            import.insert("from".to_owned(), json!(whole.unwrap_or(name)));
        }
        let mut client = self.client.take().filter(Value::is_object).unwrap_or_default();
        client["import"] = import.into();
        self.client = Some(client);
    }
}

impl UnknownFields {
    /// Returns the time after which a message disappears: that of its envelope, or else `outer`.
    pub(super) fn ttl_or(&self, outer: Option<Duration>) -> Option<Duration> {
        let seconds = self.envelope().map(ttl_in);
        seconds.map_or(outer, |ttl| ttl.map(|ttl| Duration::from_secs(ttl.into())))
    }

    /// Returns the `reply_to` of the envelope.
    pub(super) fn reply_to(&self) -> Option<&str> {
        self.envelope()?["r"].as_str()
    }

    fn envelope(&self) -> Option<&Value> {
        self.get(ENVELOPE).filter(|envelope| envelope.is_object())
    }
}

impl Rules {
    /// Gives an opened message the `reply_to`, the `ttl_s` and the origin of an import that its
    /// sender has encrypted in `body`. Messages of older clients keep the values of the node.
    pub fn bind(&self, body: &str, message: &mut SavedMessage, now: Duration) {
        if let Some(kept) = self.messages.get(&digest(body)) {
            message.bind(&kept.unknown, now);
        }
    }
}

fn ttl_in(envelope: &Value) -> Option<u32> {
    envelope["t"].as_u64().and_then(|ttl| u32::try_from(ttl).ok()).filter(|ttl| *ttl > 0)
}
