//! Tests: the OpenAPI document is complete and fits the router, and the documentation pages work.

use std::collections::BTreeSet;

use actors::ids::{Cid, GroupId, UserId};
use axum::body::Body;
use axum::http::{Request, header};
use serde_json::{Value, json};
use testkit::client::schema_check::{ApiDocument, examples_of};

use super::{Stage, stage};

/// Returns the document with the calls of all services.
fn whole_document() -> ApiDocument {
    ApiDocument::new(crate::node::client_api())
}

const METHODS: [&str; 7] = ["GET", "POST", "PUT", "PATCH", "DELETE", "OPTIONS", "TRACE"];

fn openapi_document() -> ApiDocument {
    ApiDocument::new(super::openapi())
}

/// Returns the paths of the router. `axum` shows them only in its debug output.
fn routed(stage: &Stage) -> BTreeSet<String> {
    let shown = format!("{:?}", stage.router);
    let paths = shown.split('"').filter(|part| part.starts_with('/'));
    let paths: BTreeSet<String> = paths.map(str::to_owned).collect();
    assert!(paths.contains("/v1/messages"), "the debug output of the router has no paths: {shown}");
    paths
}

#[tokio::test]
async fn router_and_document_have_the_same_calls() {
    let (stage, described) = (stage(), openapi_document());
    let document = described.document();
    let mut paths = routed(&stage);
    paths.extend(document["paths"].as_object().unwrap().keys().cloned());
    let mut complaints = Vec::new();
    for path in &paths {
        let target = path.replace(['{', '}'], "");
        for method in METHODS {
            let request = Request::builder().method(method).uri(&target).body(Body::empty());
            let reply = stage.ask_of(stage.router.clone(), request.unwrap()).await;
            let status = reply.status;
            let nowhere = reply.body["detail"] == crate::api::UNKNOWN_PATH;
            let listed = document["paths"][path].get(method.to_lowercase()).is_some();
            match (status == 405 || nowhere, listed) {
                (false, false) => complaints.push(format!(
                    "{method} {path} is served but not described: write `#[utoipa::path]` above its handler, and add \
                     the handler with `.routes(routes!(…))` of utoipa_axum, not with `.route(…)`"
                )),
                (true, true) => complaints.push(format!(
                    "{method} {path} is described but not served ({status}): merge its routes in `rest::router`"
                )),
                _ => {}
            }
        }
    }
    assert!(complaints.is_empty(), "{}", complaints.join("\n"));
}

#[test]
fn every_call_is_described_in_full() {
    let described = whole_document();
    let document = described.document();
    let (mut names, mut complaints) = (BTreeSet::new(), Vec::new());
    for (path, item) in document["paths"].as_object().unwrap() {
        for (method, operation) in item.as_object().unwrap() {
            let call = format!("{method} {path}");
            let name = operation["operationId"].as_str().unwrap_or_default().to_owned();
            if !names.insert(name.clone()) {
                complaints
                    .push(format!("{call}: the `operation_id` `{name}` is taken: choose another"));
            }
            let summary = operation["summary"].as_str().unwrap_or_default();
            if !summary.ends_with('.') || summary.contains('\n') || operation["tags"][0].is_null() {
                complaints
                    .push(format!("{call}: needs a summary (`///`) of one line, and a `tag`"));
            }
            let body = operation["requestBody"]["content"].get("application/json").is_some();
            for example in examples_of(operation) {
                match (example, body) {
                    (None, true) => complaints.push(format!("{call}: the body needs an example")),
                    (Some(example), _) => {
                        let schema =
                            &operation["requestBody"]["content"]["application/json"]["schema"];
                        let wrong = described.fits(schema, &example).err();
                        complaints.extend(wrong.map(|why| format!("{call}: example: {why}")));
                    }
                    (None, false) => {}
                }
            }
            for parameter in operation["parameters"].as_array().into_iter().flatten() {
                if parameter["in"] == "path" && parameter.get("example").is_none() {
                    complaints.push(format!("{call}: `{}` needs an example", parameter["name"]));
                }
            }
        }
    }
    assert!(complaints.is_empty(), "{}", complaints.join("\n"));
}

/// Collects the schemas, properties and parameters below `part` that have no description.
fn undescribed(part: &Value, at: &str, found: &mut Vec<String>) {
    let described = |part: &Value| part["description"].as_str().is_some_and(|text| text.len() > 9);
    for (name, property) in part["properties"].as_object().into_iter().flatten() {
        // The tag of an enum variant is explained by the enum.
        if !described(property) && property.get("enum").is_none() {
            found.push(format!("{at}.{name}"));
        }
    }
    for parameter in part["parameters"].as_array().into_iter().flatten() {
        if !described(parameter) {
            found.push(format!("{at}, parameter {}", parameter["name"]));
        }
    }
    match part {
        Value::Object(fields) => {
            fields.iter().for_each(|(name, part)| undescribed(part, &format!("{at}/{name}"), found))
        }
        Value::Array(parts) => parts.iter().for_each(|part| undescribed(part, at, found)),
        _ => {}
    }
}

#[test]
fn every_schema_field_and_parameter_has_a_description() {
    let (described, mut missing) = (whole_document(), Vec::new());
    let document = described.document();
    for (name, schema) in document["components"]["schemas"].as_object().unwrap() {
        if schema["description"].as_str().is_none_or(str::is_empty) {
            missing.push(name.clone());
        }
    }
    undescribed(document, "", &mut missing);
    assert!(missing.is_empty(), "write a doc comment for:\n{}", missing.join("\n"));
}

#[test]
fn the_group_of_the_examples_is_the_one_they_create() {
    let (alice, cid) = (UserId::parse("alice").unwrap(), Cid::parse("holidays").unwrap());
    let group = GroupId::made_by(&alice, &cid).to_string();
    let shown =
        super::openapi()["paths"]["/v1/groups/{group}"]["get"]["parameters"][0]["example"].clone();
    assert_eq!(shown, group);
}

#[tokio::test]
async fn the_api_page_loads_nothing_from_other_hosts() {
    let stage = stage();
    let get = async |path: &str| stage.ask(Request::get(path).body(Body::empty()).unwrap()).await;
    let page = get("/v1/docs").await;
    assert_eq!(page.headers[header::CONTENT_TYPE], "text/html; charset=utf-8");
    let policy = page.headers[header::CONTENT_SECURITY_POLICY].to_str().unwrap();
    assert!(policy.contains("default-src 'none'") && !policy.contains("http"), "{policy}");
    let Value::String(html) = page.body else { panic!("a page") };
    assert!(!html.contains("//"), "{html}");
    let parts: Vec<&str> = html.split('"').filter(|word| word.starts_with("docs/")).collect();
    assert_eq!(parts.len(), 4, "{html}");
    for part in parts {
        let reply = get(&format!("/v1/{part}")).await;
        assert_eq!(reply.status, 200, "{part}");
        assert!(
            !reply.headers.contains_key(header::CONTENT_ENCODING),
            "{part} is compressed although the client did not ask for it"
        );
    }
    let moved = get("/v1/docs/").await;
    assert_eq!(
        (moved.status, &moved.headers[header::LOCATION]),
        (308, &"../docs".parse().unwrap())
    );
    get("/v1/docs/index.html").await.refuses(404, "not_found", "no such file");
    for document in ["/v1/openapi.json", "/v1/asyncapi.json"] {
        let reply = get(document).await;
        assert_eq!((reply.status, reply.body.is_object()), (200, true), "{document}");
        assert!(reply.headers.contains_key(header::ETAG));
    }
}

#[tokio::test]
async fn the_protocol_page_is_html_for_browsers_and_markdown_for_text_clients() {
    let stage = stage();
    let get = async |accept: &str| {
        let request = Request::get("/v1/docs/protocol").header(header::ACCEPT, accept);
        stage.ask(request.body(Body::empty()).unwrap()).await
    };
    let source = String::from_utf8(get("text/markdown").await.bytes).unwrap();
    assert!(source.starts_with("# WebSocket protocol\n"), "{source}");
    assert!(source.contains("\n### `send`\n"), "{source}");
    let headings = source.lines().filter(|line| line.starts_with("## ")).count();
    for accept in ["text/html,application/xhtml+xml,*/*;q=0.8", "*/*", "image/png"] {
        let page = get(accept).await;
        assert_eq!(page.headers[header::CONTENT_TYPE], "text/html; charset=utf-8");
        let policy = page.headers[header::CONTENT_SECURITY_POLICY].to_str().unwrap();
        assert!(policy.starts_with("default-src 'none'"), "{policy}");
        let Value::String(html) = page.body else { panic!("a page") };
        assert!(headings > 3 && html.matches("<h2 id=\"").count() == headings, "{html}");
    }
    for kind in ["text/markdown", "text/plain"] {
        let page = get(&format!("{kind}, */*")).await;
        assert_eq!(page.headers[header::CONTENT_TYPE], format!("{kind}; charset=utf-8"));
        assert_eq!(page.bytes, source.as_bytes());
    }
    let style = stage.ask(Request::get("/v1/docs/protocol.css").body(Body::empty()).unwrap()).await;
    assert_eq!(
        (style.status, &style.headers[header::CONTENT_TYPE]),
        (200, &"text/css".parse().unwrap())
    );
    let api = stage.ask(Request::get("/v1/docs").body(Body::empty()).unwrap()).await;
    assert!(api.body.as_str().unwrap().contains("<a href=\"docs/protocol\">"));
}

#[tokio::test]
async fn the_asyncapi_document_names_the_address_of_the_request() {
    let stage = stage();
    let server = async |host: &str, scheme: &str| {
        let request = Request::get("/v1/asyncapi.json")
            .header(header::HOST, host)
            .header("x-forwarded-proto", scheme);
        stage.ask(request.body(Body::empty()).unwrap()).await.body["servers"]["node"].clone()
    };
    let plain = server("127.0.0.1:8080", "http").await;
    assert_eq!(plain, json!({"host": "127.0.0.1:8080", "protocol": "ws"}));
    let secure = server("chat.example.org", "https").await;
    assert_eq!(secure, json!({"host": "chat.example.org", "protocol": "wss"}));
}

#[test]
fn the_document_has_the_forms_that_generators_of_clients_need() {
    let document = crate::node::client_api();
    let lines = document["components"]["schemas"]["ExportLine"]["oneOf"].as_array().unwrap();
    assert!(lines.iter().all(|line| line["allOf"][0]["$ref"].is_null()));
    let paths = document["paths"].as_object().unwrap();
    assert!(paths["/v1/export"]["get"]["responses"]["200"]["content"]["text/plain"].is_object());
    let (_, upload) = paths.iter().find(|(path, _)| path.starts_with("/v1/uploads/")).unwrap();
    let bytes = &upload["patch"]["requestBody"]["content"]["application/octet-stream"];
    assert_eq!(bytes["schema"], json!({"type": "string", "format": "binary"}));
}
