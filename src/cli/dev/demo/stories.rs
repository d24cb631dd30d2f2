//! Stories of the demonstration. A story lasts a day, so each start of `dev` renews the old ones.

use std::time::Duration;

use hyper::Method;
use rookery::client::media::Media;
use rookery::client::{Letter, http};
use serde_json::Value;

use super::{ANA, LEO, MIA, NotWritten, PASSWORD, PEOPLE, TOM, picture, upload_picture};

/// Author, reader and caption of each story. The authors have no keys, so these conversations are
/// not encrypted.
const STORIES: [(usize, usize, &str); 2] = [
    (ANA, MIA, "Six in the morning, and the lake is all mine"),
    (TOM, LEO, "Worth every metre of the climb 🚲"),
];

/// Kind of the message of a story.
const KIND: &str = ".story";

/// Time for which a story is shown, in seconds.
const STORY_S: u32 = 86_400;

/// Age of a story from which another one is sent.
const RENEW_AFTER: Duration = Duration::from_secs(20 * 3_600);

/// Sends each story, unless its reader has a recent one.
pub(super) async fn renew(url: &str) -> Result<(), NotWritten> {
    let now_ms = actors::clock::wall().0;
    let since_ms = now_ms.saturating_sub(RENEW_AFTER.as_millis() as u64);
    let mut uploaded = None;
    for (author, reader, caption) in STORIES {
        let token = http::login(url, PEOPLE[author].0, PASSWORD).await?.token;
        let to = format!("u:{}", PEOPLE[reader].0);
        if !has_story(url, &token, &to, since_ms).await? {
            let mut file = match uploaded.take() {
                Some(file) => file,
                None => {
                    upload_picture(&Media::new(&[url.to_owned()], &token), &picture::MORNING)
                        .await?
                }
            };
            file.text = Some(caption.to_owned());
            let letter = Letter {
                kind: KIND.to_owned(),
                ttl_s: Some(STORY_S),
                ..Letter::text(&to, format!("demo-{now_ms}-story-0"), &file.body())
            };
            http::send(url, &token, &letter).await?;
            uploaded = Some(file);
        }
        http::logout(url, &token, false).await?;
    }
    Ok(())
}

/// Whether the owner of the token has sent a story into a conversation since a time.
async fn has_story(url: &str, token: &str, to: &str, since_ms: u64) -> Result<bool, http::Failed> {
    let path = format!("/v1/conversations/{to}/messages?since_ms={since_ms}&limit=200");
    let page: Value = http::call(url, Method::GET, &path, Some(token), None).await?;
    // Only own messages have a `cid`.
    let is_own_story = |message: &Value| message["kind"] == KIND && message["cid"].is_string();
    Ok(page["messages"].as_array().is_some_and(|messages| messages.iter().any(is_own_story)))
}
