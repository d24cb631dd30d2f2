//! Tests: limits of link previews. No request has a link, so nothing is fetched.

use actors::ids::UserId;

use super::{FakeBackend, Reply, Stage, stage_with};

fn stage() -> Stage {
    stage_with(FakeBackend::default(), |config| config.http.previews = true)
}

async fn ask(stage: &Stage) -> Reply {
    stage.post("/v1/previews", r#"{"url": ""}"#).await
}

#[tokio::test]
async fn a_user_has_twenty_previews_a_minute() {
    let stage = stage();
    for count in 0..40 {
        let reply = ask(&stage).await;
        if count >= 20 && reply.body["limit"] == "previews" {
            reply.refuses(429, "rate_limited", "try again later");
            return;
        }
        reply.refuses(400, "bad_request", "must be an https link");
    }
    panic!("previews have no limit");
}

#[tokio::test]
async fn a_user_and_a_node_have_few_previews_at_the_same_time() {
    let stage = stage();
    let previews = stage.rest.previews.as_ref().unwrap();
    let admit = |user: &String| previews.admit(UserId::parse(user).unwrap()).ok().unwrap();
    for users in [vec!["alice".to_owned(); 2], (0..16).map(|n| format!("user{n}")).collect()] {
        let mut running: Vec<_> = users.iter().map(admit).collect();
        ask(&stage).await.refuses(429, "rate_limited", "at the same time");
        running.pop();
        assert_eq!(ask(&stage).await.status, 400);
    }
}
