//! Greed: one account floods all nodes and the mailbox of an offline user.
//!
//! Both accounts are outside the history. The checker sees what the flood does to all other users.

use std::time::Duration;

use serde_json::json;
use testkit::client::greedy_account::GreedyAccount;
use testkit::client::socket::Socket;
use testkit::deadline::eventually;

use super::Nemesis;
use crate::cluster::Cluster;

impl Nemesis {
    /// Floods for `span`, and goes on until another account has written to the victim.
    pub(super) async fn greed(&self, cluster: &Cluster, span: Duration) -> Result<(), String> {
        let url = |index| format!("http://{}", cluster.addresses(index).client);
        let urls: Vec<String> = cluster.members().into_iter().map(url).collect();
        let [user, victim, other] =
            ["greedy", "victim", "other"].map(|role| format!("{role}-{}", self.done));
        eventually("the victim has a mailbox", || login(&urls[0], &victim)).await.leave().await;
        let message =
            json!({"to": format!("u:{victim}"), "cid": "1", "kind": "text", "body": "hi"});
        let write = async || {
            let reply = login(&urls[0], &other).await?.request("send", message.clone()).await;
            // An election causes a temporary refusal.
            Some(reply).filter(|reply| !reply.as_ref().is_err_and(|err| err["retry"] == true))
        };
        let later = async {
            tokio::time::sleep(span).await;
            eventually("the victim gets another message", &write).await
        };
        let greedy = GreedyAccount { user: &user, token: &Cluster::token(&user), victim: &victim };
        let (reply, _) = greedy.beside(&urls, later).await;
        reply.map(drop).map_err(|err| format!("beside a greedy account, another one got {err}"))
    }
}

async fn login(url: &str, user: &str) -> Option<Socket> {
    let mut socket = Socket::open(url, None).await.ok()?;
    socket.request("auth", json!({"token": Cluster::token(user), "device": "phone"})).await.ok()?;
    Some(socket)
}
