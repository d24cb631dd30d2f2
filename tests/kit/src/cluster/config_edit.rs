//! Configuration edits: other values for settings in the file of a cluster.

use std::fs;
use std::path::PathBuf;

use toml::{Table, Value};

use super::Cluster;

/// Setting with which a node accepts no copies.
pub const FULL_DISK: &str = "media.free_min_mib = 1073741824";

/// Returns the configuration of a cluster with some settings replaced, such as
/// `cluster.replicas = 1`. `node.a` is the section of the node `a`.
pub fn edited(cluster: &Cluster, edit: &str) -> String {
    let text = fs::read_to_string(cluster.config_file()).unwrap();
    let mut config: Table = text.parse().unwrap();
    merge(&mut config, edit.parse().unwrap());
    config.to_string()
}

/// Writes an edited copy of the configuration for a single node.
pub fn edited_copy(cluster: &Cluster, edit: &str) -> PathBuf {
    let file = cluster.config_file().with_file_name("edited.toml");
    fs::write(&file, edited(cluster, edit)).unwrap();
    file
}

/// Merges an edit into a configuration. A node is found by its name.
fn merge(config: &mut Table, edit: Table) {
    for (key, value) in edit {
        match (config.get_mut(&key), value) {
            (Some(Value::Table(old)), Value::Table(new)) => merge(old, new),
            (Some(Value::Array(nodes)), Value::Table(new)) => {
                for (name, new) in new {
                    let is_wanted = |node: &&mut Value| node["name"].as_str() == Some(&name);
                    let node = nodes.iter_mut().find(is_wanted).and_then(Value::as_table_mut);
                    merge(node.unwrap(), new.as_table().unwrap().clone());
                }
            }
            (_, value) => drop(config.insert(key, value)),
        }
    }
}
