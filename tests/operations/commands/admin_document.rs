//! Document of the admin API: it has each call of the manual, and nodes answer as it says.

use std::collections::BTreeSet;

use hyper::Method;
use testkit::client::schema_check::{ApiDocument, HttpAnswer};
use testkit::client::web::{self, call};

use crate::shared;

const MANUAL: &str = include_str!("../../../docs/reference/admin-api.md");

#[tokio::test]
async fn the_document_has_the_calls_of_the_manual_and_describes_their_answers() {
    let cluster = shared().await;
    let (url, token) = (cluster.admin_url("a"), cluster.admin_token());
    let get = async |path: &str| {
        call(Method::GET, &format!("{url}{path}"), Some(&token), None).await.unwrap()
    };
    let document = web::ok(get("/admin/openapi.json").await);
    let paths = document["paths"].as_object().unwrap();
    // The marks of the generated tables have patterns instead of paths.
    let lines = MANUAL.lines().filter(|line| !line.starts_with("<!--"));
    let words = lines.flat_map(|line| line.split(['`', ' ', '?']));
    let named: BTreeSet<&str> = words.filter(|word| word.starts_with("/admin/")).collect();
    let missing: Vec<_> = named.into_iter().filter(|path| !paths.contains_key(*path)).collect();
    assert!(missing.is_empty(), "missing in the document: {missing:?}");

    let user = cluster.user("ann").await.name;
    let api = ApiDocument::new(document.clone());
    for (path, calls) in paths.iter().filter(|(_, calls)| calls["get"].is_object()) {
        let takes_user = calls["get"]["parameters"][0]["in"] == "query"
            && calls["get"]["parameters"][0]["name"] == "user";
        let query = if takes_user { format!("?user={user}") } else { String::new() };
        let target = path.replace("{user}", &user).replace(['{', '}'], "") + &query;
        let answer = get(&target).await;
        assert!(!answer.text.contains("no resource has this path"), "{path}");
        let kind = answer.headers.get("content-type").and_then(|kind| kind.to_str().ok());
        let (status, body) = (answer.status, answer.text.as_bytes());
        let said = HttpAnswer { method: "GET", target: &target, status, kind, body };
        api.wrong_with(&said).unwrap_or_else(|wrong| panic!("{wrong}"));
    }
}
