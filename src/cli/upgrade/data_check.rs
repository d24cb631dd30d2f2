//! Data check: refuses a rollback whose configuration does not lead to the data of this node.
//!
//! An earlier program would create an empty server there, or serve an outdated copy.

use std::path::{Path, PathBuf};

use actors::store::Identity;
use serde::Deserialize;

use super::installation::Installation;
use super::saved_version::SavedVersion;
use crate::cli::{Failure, Outcome};

/// The keys of a configuration that identify the data. Other keys can belong to any version.
#[derive(Deserialize)]
struct DataKeys {
    cluster: ClusterKeys,
    node: Vec<NodeKeys>,
}

#[derive(Deserialize)]
struct ClusterKeys {
    name: String,
}

#[derive(Deserialize)]
struct NodeKeys {
    name: String,
    data: PathBuf,
}

/// Data directory that a configuration names for a node.
struct DataDirectory {
    path: PathBuf,
    /// Whether the directory belongs to that node of that cluster.
    has_data: bool,
}

/// Fails unless the present configuration names the data of this node.
pub(super) fn require_for_present(here: &Installation) -> Outcome {
    let directory = DataDirectory::of(&here.config_text()?, &here.config, &here.node.name);
    if directory.as_ref().is_some_and(|directory| directory.has_data) {
        return Ok(());
    }
    let path = directory.map_or("its directory".into(), |it| it.path.display().to_string());
    Err(Failure::configuration(format!(
        "the data of node {} is missing in {path}, so nothing was changed\n  to do: mount its disk, or \
         correct `data` in {}",
        here.node.name,
        here.config.display()
    )))
}

/// Fails unless the saved configuration names the data that this node uses today. `refusal` has the
/// errors that the earlier program finds in the present one.
pub(super) fn require_for_saved(
    here: &Installation,
    earlier: &SavedVersion,
    refusal: &str,
) -> Outcome {
    let directory_of = |text: String| DataDirectory::of(&text, &here.config, &here.node.name);
    let (saved, present) = (directory_of(earlier.config()?), directory_of(here.config_text()?));
    if saved.zip(present).is_some_and(|(saved, present)| saved.can_replace(&present)) {
        return Ok(());
    }
    Err(Failure::configuration(format!(
        "version {} refuses the present configuration, and the saved one does not name the present data \
         of node {}, so nothing was changed\n  {refusal}\n  to do: correct this in {}, and repeat the \
         command",
        earlier.version,
        here.node.name,
        here.config.display()
    )))
}

impl DataDirectory {
    /// Reads the text of a configuration as if it were in `file`. `None` if it names no directory.
    fn of(text: &str, file: &Path, node: &str) -> Option<Self> {
        let keys: DataKeys = toml::from_str(text).ok()?;
        let path = file.parent()?.join(&keys.node.iter().find(|it| it.name == node)?.data);
        let identity = Identity::read(&path).ok().flatten();
        let has_data =
            identity.is_some_and(|it| it.is.cluster == keys.cluster.name && it.is.node == node);
        Some(Self { path: path.canonicalize().unwrap_or(path), has_data })
    }

    /// Returns whether this directory has the current data. Another path can hold an outdated copy,
    /// even if the present one is empty: its disk may only be unmounted.
    fn can_replace(&self, present: &Self) -> bool {
        self.has_data && self.path == present.path
    }
}

#[cfg(test)]
mod tests {
    use actors::ids::NodeId;
    use actors::store::ExpectedIdentity;

    use super::*;

    #[test]
    fn only_the_current_data_of_this_node_can_replace_the_present_directory() {
        let folder = tempfile::tempdir().unwrap();
        let owners = [("ssd", "c", "a"), ("copy", "c", "a"), ("b", "c", "b"), ("other", "x", "a")];
        for (name, cluster, node) in owners {
            let (cluster, node, members) = (cluster.into(), node.into(), vec!["a".into()]);
            let is = ExpectedIdentity { cluster, node, node_id: NodeId(1), shards: 1, members };
            std::fs::create_dir(folder.path().join(name)).unwrap();
            Identity::draw(&is).unwrap().write(&folder.path().join(name)).unwrap();
        }
        let named = |data: &str| {
            let text = format!("cluster.name = 'c'\n[[node]]\nname = 'a'\ndata = '{data}'\n[new]");
            DataDirectory::of(&text, &folder.path().join("cluster.toml"), "a").unwrap()
        };
        assert!(named("copy/../ssd").can_replace(&named("ssd")));
        for (saved, present) in [("moved", "ssd"), ("copy", "ssd"), ("copy", "unmounted")] {
            assert!(!named(saved).can_replace(&named(present)), "{saved} for {present}");
        }
        for foreign in ["empty", "b", "other"] {
            assert!(!named(foreign).can_replace(&named(foreign)), "{foreign}");
        }
    }
}
