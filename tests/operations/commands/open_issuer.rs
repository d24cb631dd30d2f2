//! Open issuer: no node starts with an issuer that lacks `admit` or `audience`.

use std::fs;

use testkit::cluster::Cluster;
use testkit::cluster::commands::done;
use testkit::cluster::config_edit::edited;
use testkit::cluster::versions::start_all;

use crate::ROOKERY;

const SIGN_ON: &str = "issuer = 'URL'\nclient_id = 'chat'";
const TOKENS: &str = "jwks_url = 'URL/keys'";

/// Adds lines to `[auth.issuer]`. No test needs the issuer's answers, so `URL` is the node itself.
fn set_issuer(cluster: &Cluster, lines: &str) {
    let lines = lines.replace("URL", &cluster.first_url());
    fs::write(cluster.config_file(), edited(cluster, &format!("[auth.issuer]\n{lines}"))).unwrap();
}

#[tokio::test]
async fn the_refusal_names_a_line_that_makes_the_configuration_valid() {
    for (issuer, line) in [(SIGN_ON, "admit.everybody = true"), (TOKENS, "audience = \"chat\"")] {
        let cluster = Cluster::prepared(ROOKERY, 1, "");
        set_issuer(&cluster, issuer);
        for command in [&["check"][..], &["node", "--name", "a"]] {
            let (code, errors) = cluster.run(command);
            assert!(code == Some(2) && errors.contains(&format!("`{line}`")), "{errors}");
        }
        set_issuer(&cluster, line);
        done(&cluster, &["check"]).await;
    }
}

#[tokio::test]
async fn only_the_nodes_need_the_variable_for_tokens_without_an_audience() {
    let (cluster, saved) = (Cluster::prepared(ROOKERY, 1, ""), ROOKERY.scratch());
    set_issuer(&cluster, TOKENS);
    start_all(&cluster, || {
        let mut command = ROOKERY.command();
        command.env("ROOKERY_ANY_AUDIENCE", "1");
        command
    })
    .await;
    let saved = saved.path().to_str().unwrap();
    done(&cluster, &["backup", "--to", saved]).await;
    cluster.kill9_all();
    fs::remove_dir_all(cluster.data("a")).unwrap();
    fs::remove_file(cluster.config_file()).unwrap();
    done(&cluster, &["restore", saved]).await;
}
