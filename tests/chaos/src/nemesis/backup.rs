//! Backup fault: saves the cluster under traffic while a node dies, and restores it on an empty disk.
//!
//! The restored cluster runs beside the tested one and has none of its disks. It must have every
//! message and file that was confirmed before the backup began, once and in order. Both sides of a
//! conversation must also agree about the later messages.

use std::collections::{BTreeMap, BTreeSet, HashMap};
use std::fs;
use std::time::Duration;

use aws_lc_rs::digest::{SHA256, digest};
use bytes::Bytes;
use http_body_util::Full;
use hyper::{Method, Request};
use serde_json::Value;
use testkit::client::web::{self, Answer};
use testkit::deadline::PATIENCE;
use tokio::time::{Instant, sleep};

use super::Nemesis;
use crate::cluster::{Cluster, WHOLE_WITHIN};
use crate::history::{Event, Line, Occurrence};

/// Number of files that are uploaded before each backup.
const FILES: usize = 6;
/// Owner of these files.
const UPLOADER: &str = "user-0";

/// Ids of the messages that each user must have.
type ExpectedMessages = BTreeMap<String, BTreeSet<String>>;

impl Nemesis {
    /// Saves the running cluster, and kills one node after `span`. Then checks the backup.
    pub(super) async fn backup(
        &mut self,
        cluster: &mut Cluster,
        index: usize,
        span: Duration,
    ) -> Result<(), String> {
        for _ in 0..FILES {
            let (words, first) = (self.rng.below(200_000), self.rng.next());
            let content = (0..=words as u64).flat_map(|at| (first ^ at).to_le_bytes()).collect();
            self.files.push((upload(cluster, &content).await?, content));
        }
        let confirmed = self.recorder.lines()?.len();
        let mut save = cluster.command();
        save.args(["backup", "--keep", "2", "--to"]).arg(cluster.backups());
        save.arg("--config").arg(cluster.config(index));
        let (saved, ()) = tokio::join!(super::run(save), async {
            sleep(span / 3).await;
            cluster.kill(&[index]);
        });
        cluster.launch(index)?;
        saved?;
        let (expected, moved) = expected(&self.recorder.lines()?, confirmed);
        (0..moved).for_each(|_| self.recorder.excuse("former member unchecked in a backup"));
        let mut restored = cluster.beside().await?;
        let mut restore = restored.command();
        restore.arg("restore").arg(cluster.backups()).arg("--config").arg(restored.config(0));
        super::run(restore).await?;
        restored.launch(0)?;
        restored.whole().await?;
        self.check(&restored, &expected).await.map_err(|why| format!("after a restore: {why}"))?;
        restored.kill(&[0]);
        fs::remove_dir_all(restored.data(0)).map_err(|error| error.to_string())
    }

    async fn check(&self, restored: &Cluster, expected: &ExpectedMessages) -> Result<(), String> {
        for (id, content) in &self.files {
            let url = format!("http://{}/v1/media/{id}", restored.addresses(0).media);
            if get(&url, UPLOADER).await?.bytes != content {
                return Err(format!("file {id} has other content"));
            }
        }
        // Envelopes that were on their way during the backup arrive after the start.
        let until = Instant::now() + PATIENCE;
        loop {
            let mut found = BTreeMap::new();
            for user in expected.keys() {
                found.insert(user.as_str(), messages(restored, user).await?);
            }
            match compare(expected, &found) {
                Err(_) if Instant::now() < until => sleep(Duration::from_millis(500)).await,
                compared => return compared,
            }
        }
    }
}

/// Returns the messages that the first `confirmed` lines of a history promise to each user. Also
/// returns the number of memberships whose messages it leaves out.
fn expected(lines: &[Line], confirmed: usize) -> (ExpectedMessages, usize) {
    let (mut expected, mut targets, mut moved) =
        (ExpectedMessages::new(), HashMap::new(), BTreeSet::new());
    for line in lines {
        // Former members cannot read the messages of a large group.
        let Occurrence::Event { event, .. } = &line.what else { continue };
        if let Event::Group { conv, seq: 2.., by, change, users, .. } = event {
            let leaver = (change == "left").then_some(by);
            moved.extend(users.iter().chain(leaver).map(|user| (user, conv)));
        }
    }
    for line in &lines[..confirmed] {
        let mut expect = |user: &str, mid: &String| {
            expected.entry(user.to_owned()).or_default().insert(mid.clone());
        };
        match &line.what {
            Occurrence::Invoke { user, cid, to, .. } => drop(targets.insert((user, cid), to)),
            Occurrence::Ok { user, cid, mid, .. } => match targets[&(user, cid)].strip_prefix("u:")
            {
                Some(to) => [user, to].into_iter().for_each(|user| expect(user, mid)),
                None if moved.contains(&(user, targets[&(user, cid)])) => {}
                None => expect(user, mid),
            },
            Occurrence::Event {
                user, event: Event::Message { mid, conv: Some(conv), .. }, ..
            } if !moved.contains(&(user, conv)) => {
                expect(user, mid);
            }
            _ => {}
        }
    }
    (expected, moved.len())
}

/// Checks the messages of all users, oldest first.
fn compare(expected: &ExpectedMessages, found: &BTreeMap<&str, Vec<Value>>) -> Result<(), String> {
    let text = |value: &Value| value.as_str().unwrap_or_default().to_owned();
    let ids = |messages: &Vec<Value>| messages.iter().map(|it| text(&it["mid"])).collect();
    let ids: BTreeMap<&str, BTreeSet<String>> =
        found.iter().map(|(user, messages)| (*user, ids(messages))).collect();
    for (user, messages) in found {
        if let Some(mid) = expected[*user].difference(&ids[user]).next() {
            return Err(format!("{user} lacks the confirmed message {mid}"));
        }
        let mut newest: HashMap<(String, String), Option<u64>> = HashMap::new();
        for message in messages {
            let (conv, mid) = (text(&message["conv"]), text(&message["mid"]));
            let other = conv.strip_prefix("u:").and_then(|other| ids.get(other));
            if other.is_some_and(|ids| !ids.contains(&mid)) {
                return Err(format!("{user} has the message {mid}, and {conv} lacks it"));
            }
            let seq = message["seq"].as_u64();
            if newest.insert((conv, text(&message["from"])), seq).flatten() >= seq {
                return Err(format!("{user} has the message {mid} twice, or out of order"));
            }
        }
    }
    Ok(())
}

/// Uploads a file, and returns its id. Repeats the upload while storage nodes start.
async fn upload(cluster: &Cluster, content: &Bytes) -> Result<String, String> {
    let hash: String =
        digest(&SHA256, content).as_ref().iter().map(|b| format!("{b:02x}")).collect();
    let url = format!("http://{}/v1/media/{hash}", cluster.addresses(cluster.members()[0]).media);
    let until = Instant::now() + WHOLE_WITHIN;
    loop {
        let request = Request::put(&url).header("authorization", bearer(UPLOADER));
        let answer = web::send(request.body(Full::new(content.clone())).expect("valid")).await?;
        match answer.body["id"].as_str() {
            Some(id) => return Ok(id.to_owned()),
            None if answer.status == 503 && Instant::now() < until => {
                sleep(Duration::from_millis(500)).await;
            }
            None => return Err(format!("upload refused: {}", answer.text)),
        }
    }
}

/// Returns all messages of a user, oldest first.
async fn messages(cluster: &Cluster, user: &str) -> Result<Vec<Value>, String> {
    let (mut all, mut after) = (Vec::new(), Value::from(0));
    loop {
        let node = cluster.addresses(0).client;
        let url = format!("http://{node}/v1/messages?limit=200&after={after}");
        let mut page = get(&url, user).await?.body;
        all.append(page["messages"].as_array_mut().unwrap_or(&mut Vec::new()));
        if page["more"] != true {
            return Ok(all);
        }
        after = page["next"].take();
    }
}

async fn get(url: &str, user: &str) -> Result<Answer, String> {
    let answer = web::call(Method::GET, url, Some(&Cluster::token(user)), None).await?;
    if answer.status == 200 { Ok(answer) } else { Err(format!("{url}: {}", answer.text)) }
}

fn bearer(user: &str) -> String {
    format!("Bearer {}", Cluster::token(user))
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    /// Compares the messages from ann to bob that each of them has with the confirmed message 1.
    fn compared(ann: &[u64], bob: &[u64]) -> Result<(), String> {
        let of = |seqs: &[u64], conv: &str| -> Vec<Value> {
            let message =
                |seq| json!({"mid": format!("m{seq}"), "conv": conv, "from": "ann", "seq": seq});
            seqs.iter().map(message).collect()
        };
        let expected = ["ann", "bob"].map(|user| (user.to_owned(), ["m1".to_owned()].into()));
        compare(&expected.into(), &[("ann", of(ann, "u:bob")), ("bob", of(bob, "u:ann"))].into())
    }

    #[test]
    fn a_lost_doubled_reordered_or_one_sided_message_is_found() {
        assert_eq!(compared(&[1, 2], &[1, 2]), Ok(()));
        assert!(compared(&[], &[]).unwrap_err().contains("lacks the confirmed"));
        assert!(compared(&[1], &[1, 1]).unwrap_err().contains("twice"));
        assert!(compared(&[1, 2], &[2, 1]).unwrap_err().contains("out of order"));
        assert!(compared(&[1, 2], &[1]).unwrap_err().contains("u:bob lacks it"));
    }
}
