//! AsyncAPI document: machine-readable description of the WebSocket protocol (AsyncAPI 3.0).
//!
//! The tables `OPS` and `EVENTS` of `wire` are the source. Each payload has a `title`, which code
//! generators use as the type name. Examples are `SendFrame` and `SendReply` for the request `send`,
//! and `MessageEvent` for the event `message`.

#[cfg(test)]
mod tests;

use std::collections::{BTreeMap, BTreeSet};

use serde_json::{Map, Value, json};

use super::wire::{COMMON_ERRORS, Code, EVENTS, Event, Format, OPS, Op, REFUSED, Shape};

/// Returns the AsyncAPI document of the WebSocket protocol.
#[must_use]
pub fn asyncapi() -> Value {
    let mut parts = Parts::default();
    OPS.iter().for_each(|op| parts.op(op));
    EVENTS.iter().for_each(|event| parts.event(event));
    parts.error();
    let [json, msgpack] = [Format::Json, Format::Msgpack].map(Format::protocol);
    let (names, schemas): (Map<String, Value>, Map<String, Value>) =
        (parts.names(), parts.schemas.into_iter().collect());
    json!({
        "asyncapi": "3.0.0",
        "info": {
            "title": "rookery WebSocket API",
            "version": env!("CARGO_PKG_VERSION"),
            "description": format!(
                "Real-time API of a rookery chat cluster. Each device of a user has one \
                 WebSocket to any node of the cluster. `/v1/docs/protocol` explains the \
                 protocol and lists the close codes; `/v1/openapi.json` describes the HTTP \
                 API.\n\n\
                 **Frames:** Each WebSocket message is one frame. With the subprotocol \
                 `{json}`, the default, frames are JSON objects in text messages. With \
                 `{msgpack}`, frames are MessagePack maps with the same fields in binary \
                 messages.\n\n\
                 **Requests** have a field `op`. The reply echoes the `id` of the request in \
                 `re`, and has either `ok` or `err`. A request without `id` gets a reply only \
                 if it fails.\n\n\
                 **Events** have a field `ev`. Events with a number `n` are entries of the \
                 user's log. The server resends them at the next login until the client \
                 acknowledges them with `ack`. Events without a number can get lost.\n\n\
                 **Conventions:** Times are milliseconds since the Unix epoch. Integers are \
                 below 2^53. Ignore unknown fields and events: later versions may add some."
            ),
        },
        "defaultContentType": "application/json",
        // The HTTP API replaces host and protocol by those of the request for this document.
        "servers": {"node": {
            "host": "localhost:8080",
            "protocol": "ws",
            "description": "Server that this document was loaded from.",
        }},
        "channels": {"socket": {
            "address": "/v1/socket",
            "title": "WebSocket of a device",
            "description": "Carries all requests, replies and events of one device.",
            "messages": names,
            "bindings": {"ws": {"method": "GET"}},
        }},
        "operations": parts.operations,
        "components": {"messages": parts.messages, "schemas": schemas},
    })
}

/// Collected parts of the document.
#[derive(Default)]
struct Parts {
    messages: Map<String, Value>,
    operations: Map<String, Value>,
    schemas: BTreeMap<String, Value>,
}

/// Message of the document.
struct Message<'a> {
    name: &'a str,
    /// Type name of the payload in generated code.
    title: String,
    /// Description in Markdown. The first paragraph is the summary.
    text: &'a str,
    /// Fields of the frame, with their schemas.
    fields: Value,
    /// Names of the fields that are always present.
    required: &'a [&'a str],
    /// Field that ties a reply to its request.
    correlation: Option<&'a str>,
    example: Option<Value>,
}

impl Parts {
    fn op(&mut self, op: &Op) {
        let (name, type_name) = (op.name, type_name(op.name));
        let (d, ok) = (self.shape(op.d), self.shape(op.ok));
        let id = json!({
            "type": ["string", "null"],
            "maxLength": 64,
            "description": "Id of the request, which the reply echoes: at most 64 characters, \
                unique among the requests that wait for a reply. Without an id, the server \
                replies only if the request fails.",
        });
        self.message(Message {
            name,
            title: format!("{type_name}Frame"),
            text: op.text,
            fields: json!({"id": id, "op": constant(name, "Name of the request."), "d": d}),
            required: &["op", "d"],
            correlation: Some("id"),
            example: Some(json!({"id": "c17", "op": name, "d": (op.example)()})),
        });
        let reply = format!("{name}.ok");
        let re = json!({"type": "string", "description": "Id of the request."});
        self.message(Message {
            name: &reply,
            title: format!("{type_name}Reply"),
            text: &format!("Reports the success of the request `{name}`."),
            fields: json!({"re": re, "ok": ok}),
            required: &["re", "ok"],
            correlation: Some("re"),
            example: None,
        });
        let errors: BTreeSet<Code> = COMMON_ERRORS.iter().chain(op.errors).copied().collect();
        let (summary, details) = split(op.text);
        let details = [details, "Errors:", &list(&errors)].join("\n\n");
        let operation = json!({
            "action": "receive",
            "summary": summary,
            "description": details.trim_start(),
            "channel": {"$ref": "#/channels/socket"},
            "messages": [in_channel(name)],
            "reply": {
                "channel": {"$ref": "#/channels/socket"},
                "messages": [in_channel(&reply), in_channel("error")],
            },
            "x-codes": errors.iter().map(|code| code.as_str()).collect::<Vec<_>>(),
        });
        self.operations.insert(name.to_owned(), operation);
    }

    fn event(&mut self, event: &Event) {
        let d = self.shape(event.d);
        let mut fields = json!({"ev": constant(event.name, "Name of the event."), "d": d});
        let mut required = vec!["ev", "d"];
        if event.numbered {
            fields["n"] = json!({
                "type": "integer",
                "minimum": 1,
                "description": "Number of the entry in the user's log: 1, 2, 3 and so on, the same on all devices.",
            });
            fields["mark"] = json!({
                "type": "integer",
                "minimum": 0,
                "maximum": u32::MAX,
                "description": "Mark of the entry. Store it with `n`, and send it in `resume`. Missing from older nodes.",
            });
            required.push("n");
        }
        let name = format!("ev.{}", event.name);
        self.message(Message {
            name: &name,
            title: format!("{}Event", type_name(event.name)),
            text: event.text,
            fields,
            required: &required,
            correlation: None,
            example: None,
        });
        let mut operation = json!({
            "action": "send",
            "channel": {"$ref": "#/channels/socket"},
            "messages": [in_channel(&name)],
        });
        describe(&mut operation, event.text);
        self.operations.insert(name, operation);
    }

    /// Adds the reply to a refused request, which all requests share.
    fn error(&mut self) {
        let re = json!({
            "type": ["string", "null"],
            "description": "Id of the request. `null` if the request had none.",
        });
        let error = self.shape(REFUSED);
        self.message(Message {
            name: "error",
            title: "ErrorReply".to_owned(),
            text: "Reports that the server has refused a request.",
            fields: json!({"re": re, "err": error}),
            required: &["re", "err"],
            correlation: Some("re"),
            example: None,
        });
        if let Some(code) = self.schemas.get_mut("ErrorCode") {
            let codes = list(&Code::ALL.into());
            code["description"] =
                format!("Machine-readable reason of a refused request.\n\n{codes}").into();
        }
    }

    fn message(&mut self, message: Message<'_>) {
        let Message { name, title, text, fields, required, correlation, example } = message;
        let payload =
            json!({"title": title, "type": "object", "properties": fields, "required": required});
        let mut message = json!({"name": name, "title": title, "payload": payload});
        describe(&mut message, text);
        if let Some(field) = correlation {
            message["correlationId"] = json!({"location": format!("$message.payload#/{field}")});
        }
        if let Some(example) = example {
            message["examples"] = json!([{"payload": example}]);
        }
        self.messages.insert(name.to_owned(), message);
    }

    /// Adds a type and all types that it refers to, and returns a reference to the type.
    fn shape(&mut self, shape: Shape) -> Value {
        let mut all = Vec::new();
        (shape.collect)(&mut all);
        for (name, schema) in all {
            let mut schema = serde_json::to_value(schema).unwrap_or_default();
            adapt(&mut schema);
            schema["title"] = name.clone().into();
            self.schemas.insert(name, schema);
        }
        json!({"$ref": format!("#/components/schemas/{}", (shape.name)())})
    }

    /// Returns references to all messages, for the channel.
    fn names(&self) -> Map<String, Value> {
        let named = |name: &String| {
            (name.clone(), json!({"$ref": format!("#/components/messages/{name}")}))
        };
        self.messages.keys().map(named).collect()
    }
}

/// Adapts a generated schema to AsyncAPI, whose schemas follow JSON Schema draft 7, and to code
/// generators.
///
/// A reference with a description moves into an `allOf`, because draft 7 ignores all keywords beside
/// `$ref`. The `allOf` gets the name of the target as its title: code generators would invent a name.
/// An `enum` with one value becomes a `const` for the same reason.
fn adapt(schema: &mut Value) {
    match schema {
        Value::Object(fields) => {
            if let Some(description) = take_description(fields) {
                fields.insert("description".to_owned(), description);
            }
            if fields.len() > 1
                && let Some(target) = fields.remove("$ref")
            {
                let name = target.as_str().and_then(|target| target.rsplit('/').next());
                fields.insert("title".to_owned(), name.into());
                fields.insert("allOf".to_owned(), json!([{"$ref": target}]));
            }
            if let Some([value]) = fields.get("enum").and_then(Value::as_array).map(Vec::as_slice) {
                let (value, text) = (value.clone(), format!("Always `{value}`."));
                fields.remove("enum");
                fields.insert("const".to_owned(), value);
                fields.entry("description").or_insert(text.into());
            }
            fields.values_mut().for_each(adapt);
        }
        Value::Array(parts) => parts.iter_mut().for_each(adapt),
        _ => {}
    }
}

/// Removes and returns the description of a field that is a reference or `null`. The generated schema
/// has this description beside the reference, where it does not describe the field.
fn take_description(field: &mut Map<String, Value>) -> Option<Value> {
    let parts = field.get_mut("oneOf")?.as_array_mut()?;
    let is_nullable = parts.contains(&json!({"type": "null"}));
    let reference = parts.iter_mut().find(|part| part.get("$ref").is_some());
    reference.filter(|_| is_nullable)?.as_object_mut()?.remove("description")
}

/// Converts the name of a request or an event into a type name: `group.create` into `GroupCreate`.
fn type_name(name: &str) -> String {
    let capitalized = |word: &str| {
        let (first, rest) = word.split_at(1);
        first.to_uppercase() + rest
    };
    name.split(['.', '_']).map(capitalized).collect()
}

/// Splits a description into its first paragraph and the rest.
fn split(text: &str) -> (&str, &str) {
    text.split_once("\n\n").unwrap_or((text, ""))
}

fn describe(object: &mut Value, text: &str) {
    let (summary, details) = split(text);
    object["summary"] = summary.into();
    if !details.is_empty() {
        object["description"] = details.into();
    }
}

/// Lists error codes with their meanings, in Markdown.
fn list(codes: &BTreeSet<Code>) -> String {
    let line = |code: &Code| format!("- `{}`: {}", code.as_str(), code.meaning());
    codes.iter().map(line).collect::<Vec<_>>().join("\n")
}

fn constant(value: &str, text: &str) -> Value {
    json!({"type": "string", "const": value, "description": text})
}

fn in_channel(message: &str) -> Value {
    json!({"$ref": format!("#/channels/socket/messages/{message}")})
}
