//! Promise: each request respects the relation of its caller to the user whom it concerns.
//!
//! `table.txt` has the expected results, and describes its own format.

mod scene;

use std::collections::BTreeSet;

use serde_json::Value;
use testkit::cluster::Cluster;
use testkit::cluster::config_edit::edited;

use self::scene::{PRIVATE, RELATIONS, Scene};
use crate::ROOKERY;

const TABLE: &str = "tests/operations/accounts/relations/table.txt";

/// Line of the table.
struct Row<'a> {
    /// Expected result for each of the `RELATIONS`, and then for the old token.
    cells: Vec<&'a str>,
    /// Name of a WebSocket request, or method and path as in the OpenAPI document.
    request: &'a str,
    /// Body or query.
    input: &'a str,
    /// Text that only some callers get in their reply.
    probe: Option<&'a str>,
}

impl<'a> Row<'a> {
    fn parse(line: &'a str) -> Self {
        let mut columns = line.split('|').map(str::trim);
        let request = columns.next().unwrap();
        let cells: Vec<&str> = columns.next().expect(line).split_whitespace().collect();
        assert_eq!(cells.len(), RELATIONS.len() + 1, "{line}");
        Self { cells, request, input: columns.next().unwrap_or_default(), probe: columns.next() }
    }

    /// Sends the request in each relation, and returns the wrong results.
    async fn check(&self, scene: &Scene<'_>) -> Vec<String> {
        let mut wrong = Vec::new();
        // Ann comes last, because her request can remove the object of the others.
        let (of_relations, of_thief) = self.cells.split_at(RELATIONS.len());
        let cells = if scene.is_stolen { of_thief } else { of_relations };
        for (caller, expected) in cells.iter().enumerate().rev() {
            let (code, reply) = scene.ask(caller, self.request, self.input).await;
            let result = match (&code, self.probe) {
                _ if caller > 0 && reply.contains(PRIVATE) => "private data",
                (Some(code), _) => short(code),
                (None, None) => "ok",
                (None, Some(probe)) if reply.contains(&scene.fill(caller, probe)) => "sees",
                (None, Some(_)) => "hidden",
            };
            if result != *expected {
                let relation = if scene.is_stolen { "old" } else { RELATIONS[caller] };
                let (request, input) = (self.request, self.input);
                wrong.push(format!("{request} {input}: {relation} gets {result}: {reply:.200}"));
            }
        }
        wrong
    }
}

/// Returns the name of an error code in the table.
fn short(code: &str) -> &str {
    match code {
        "forbidden" => "denied",
        "not_found" => "unknown",
        "bad_request" => "invalid",
        "unauthenticated" => "login",
        code => code,
    }
}

fn rows(text: &str) -> impl Iterator<Item = Row<'_>> {
    text.lines().filter(|line| !line.is_empty() && !line.starts_with('#')).map(Row::parse)
}

/// Returns the requests of the AsyncAPI and the OpenAPI document.
fn documented() -> BTreeSet<String> {
    let entries = |object: &Value| object.as_object().unwrap().clone().into_iter();
    let operations = entries(&rookery::gateway::asyncapi()["operations"]);
    let ops = operations.filter(|(_, op)| op["action"] == "receive").map(|(name, _)| name);
    let calls = entries(&rookery::node::client_api()["paths"]).flat_map(|(path, item)| {
        entries(&item).map(move |(method, _)| format!("{} {path}", method.to_uppercase()))
    });
    ops.chain(calls).collect()
}

#[test]
fn every_request_has_a_row() {
    let table = std::fs::read_to_string(TABLE).unwrap();
    let listed: BTreeSet<String> = rows(&table).map(|row| row.request.to_owned()).collect();
    let differing: Vec<String> = documented().symmetric_difference(&listed).cloned().collect();
    assert!(differing.is_empty(), "add or remove the rows of {differing:?} in {TABLE}");
}

#[tokio::test]
async fn every_request_has_the_result_of_the_table_in_every_relation() {
    let settings = "[limits]\nhttp_requests_per_second = 10000\n\
                    [turn]\nurls = [\"turn:127.0.0.1:3478\"]\nsecret = \"a-secret-for-tests\"";
    let cluster = Cluster::prepared(ROOKERY, 1, settings);
    for edit in ["directory = true", "invite = 'users'", "passkey_domain = 'localhost'"] {
        std::fs::write(cluster.config_file(), edited(&cluster, &format!("auth.{edit}"))).unwrap();
    }
    cluster.start_all();
    cluster.ready().await;
    let (table, mut wrong) = (std::fs::read_to_string(TABLE).unwrap(), Vec::new());
    for part in table.split("\n# NEW SCENE\n") {
        let (scene, stolen) =
            (Scene::new(&cluster).await, Scene::new(&cluster).await.stolen().await);
        for row in rows(part) {
            wrong.extend(row.check(&scene).await);
            wrong.extend(row.check(&stolen).await);
        }
        stolen.ann_gets_back_in().await;
    }
    assert!(wrong.is_empty(), "results that differ from {TABLE}:\n{}", wrong.join("\n"));
}
