//! Place: the directory or bucket that an argument names for backups.

use std::path::{Path, PathBuf};

use crate::cli::Failure;

/// Schemes of buckets.
const SCHEMES: [&str; 3] = ["s3", "gs", "az"];

/// Place of backups.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) enum Place {
    Directory(PathBuf),
    /// URL of a bucket, as typed.
    Bucket(String),
}

impl Place {
    /// Refuses the address of another machine, which would become a local folder of that name.
    pub(crate) fn of(argument: &Path) -> Result<Self, Failure> {
        let text = argument.to_string_lossy();
        let first = text.trim().split('/').next().unwrap_or_default();
        if SCHEMES.iter().any(|scheme| first.eq_ignore_ascii_case(&format!("{scheme}:"))) {
            return Ok(Self::Bucket(text.trim().to_owned()));
        }
        // A folder such as `sftp:` can exist, because earlier versions have created it.
        let is_certain = first.ends_with(':') || first.contains('@');
        if first.contains(':') && (is_certain || !Path::new(first).is_dir()) {
            return Err(Failure::configuration(
                "this address is on another machine, and only buckets are supported\n  to do: use \
                 s3://BUCKET/FOLDER, gs://… or az://…, or mount that disk and name its directory. \
                 Begin a local name that has a colon with ./",
            ));
        }
        Ok(Self::Directory(argument.to_owned()))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn no_remote_address_is_a_directory() {
        let place = |text: &str| Place::of(text.as_ref()).ok();
        for text in [
            "sftp://host/x",
            "me@host:/x",
            "host:x",
            "10.0.0.5:/x",
            "https://b.s3.test",
            "[::1]:/x",
        ] {
            assert_eq!(place(text), None, "{text}");
        }
        for text in ["/var/a:b", "./s3:/x", "backups", "me@home/x"] {
            assert_eq!(place(text), Some(Place::Directory(text.into())));
        }
        assert_eq!(place(" S3://b/x"), Some(Place::Bucket("S3://b/x".into())));
    }
}
