//! Access: address, credentials and key of a bucket, from the URL, the environment or the terminal.
//!
//! No secret is an argument: other users of the machine could read it.

use std::io::IsTerminal as _;

use rookery::admin::BackupBucket;
use url::Url;

use crate::cli::Failure;

/// Environment variable with the key that encrypts the backups.
const KEY: &str = "ROOKERY_BACKUP_KEY";
const KEY_ID: &str = "ROOKERY_BUCKET_KEY_ID";
const SECRET: &str = "ROOKERY_BUCKET_SECRET";

/// Returns the access to the bucket at an address. Missing credentials come from `known` if that is the
/// same bucket. `key` counts unless the environment has one.
pub(crate) fn resolve(
    address: &str,
    known: Option<&BackupBucket>,
    key: Option<String>,
) -> Result<BackupBucket, Failure> {
    let (url, mut endpoint, region) = parse(address)?;
    let is_s3 = url.starts_with("s3:");
    let of_aws = |name: &str| variable(name).filter(|_| is_s3);
    let is_same =
        |it: &&BackupBucket| it.url == url && (endpoint.is_none() || endpoint == it.endpoint);
    let known = known.filter(is_same);
    endpoint = endpoint.or_else(|| match known {
        Some(known) => known.endpoint.clone(),
        None => of_aws("AWS_ENDPOINT_URL"),
    });
    let region = region.or_else(|| known?.region.clone()).or_else(|| of_aws("AWS_REGION"));
    let key_id = variable(KEY_ID)
        .or_else(|| Some(known?.key_id.clone()))
        .or_else(|| of_aws("AWS_ACCESS_KEY_ID"));
    let secret = variable(SECRET).or_else(|| Some(known?.secret.clone()));
    let key_id = match key_id {
        // The file of a Google service account names its key.
        None if !url.starts_with("gs:") => ask("the name of the bucket's access key", KEY_ID)?,
        given => given.unwrap_or_default(),
    };
    let secret = secret.or_else(|| of_aws("AWS_SECRET_ACCESS_KEY"));
    let secret = secret.map_or_else(|| ask("the bucket's secret access key", SECRET), Ok)?;
    let key = variable(KEY).or(key).or_else(|| Some(known?.key.clone()));
    let key = key.map_or_else(|| ask("the backup key", KEY), Ok)?;
    let key = key.replace(|c: char| c.is_whitespace() || c == '-', "").to_ascii_lowercase();
    if key.len() != 64 || !key.bytes().all(|byte| byte.is_ascii_hexdigit()) {
        return Err(Failure::configuration(
            "the backup key must be 64 characters of 0-9 a-f\n  to do: take the key that `rookery \
             setup --backup-to` has shown. For a new bucket, `openssl rand -hex 32` makes one",
        ));
    }
    let is_web =
        |text: &String| Url::parse(text).is_ok_and(|it| matches!(it.scheme(), "http" | "https"));
    let is_plain = |text: &String| text.bytes().all(|byte| byte.is_ascii_graphic());
    if !endpoint.iter().all(is_web)
        || !endpoint.iter().chain(&region).chain([&key_id]).all(is_plain)
    {
        return Err(wrong("the endpoint, the region or the name of the access key is malformed"));
    }
    Ok(BackupBucket { url, endpoint, region, key_id, secret, key })
}

/// Returns the address with which another machine finds a bucket.
pub(crate) fn address(BackupBucket { url, endpoint, region, .. }: &BackupBucket) -> String {
    let named = [("endpoint", endpoint), ("region", region)].into_iter();
    let query: Vec<String> =
        named.filter_map(|(name, it)| Some(format!("{name}={}", it.as_ref()?))).collect();
    if query.is_empty() { url.clone() } else { format!("{url}?{}", query.join("&")) }
}

/// Returns URL, endpoint and region of an address.
fn parse(address: &str) -> Result<(String, Option<String>, Option<String>), Failure> {
    let url = Url::parse(address).map_err(|error| wrong(&error.to_string()))?;
    if !url.username().is_empty() || url.password().is_some() {
        return Err(wrong(&format!("it has credentials, which belong in {KEY_ID} and {SECRET}")));
    }
    let bucket = url.host_str().filter(|name| !name.is_empty() && url.port().is_none());
    let bucket = bucket.ok_or_else(|| wrong("it must begin with the name of the bucket"))?;
    let (mut endpoint, mut region) = (None, None);
    for (name, value) in url.query_pairs() {
        match &*name {
            "endpoint" if value.contains("://") => {
                endpoint = Some(value.trim_end_matches('/').into())
            }
            "endpoint" => endpoint = Some(format!("https://{}", value.trim_end_matches('/'))),
            "region" => region = Some(value.into_owned()),
            _ => return Err(wrong(&format!("`{name}` is no setting"))),
        }
    }
    Ok((
        format!("{}://{bucket}{}", url.scheme(), url.path().trim_end_matches('/')),
        endpoint,
        region,
    ))
}

fn wrong(why: &str) -> Failure {
    Failure::configuration(format!(
        "wrong address of a bucket: {why}\n  to do: write it like \
         's3://BUCKET/FOLDER?endpoint=https://s3.example.org&region=eu-1'"
    ))
}

fn variable(name: &str) -> Option<String> {
    std::env::var(name).ok().map(|value| value.trim().to_owned()).filter(|value| !value.is_empty())
}

fn ask(what: &str, variable: &str) -> Result<String, Failure> {
    let typed = std::io::stdin()
        .is_terminal()
        .then(|| rpassword::prompt_password(format!("Enter {what}: ")));
    let typed = typed.and_then(Result::ok).map(|text| text.trim().to_owned());
    typed.filter(|text| !text.is_empty()).ok_or_else(|| {
        Failure::configuration(format!(
            "{what} is missing\n  to do: set the environment variable {variable}, or use a terminal"
        ))
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn pasted_addresses_are_accepted_and_others_refused() {
        let (url, endpoint, region) = parse("S3://b/chat/?region=r&endpoint=s3.test/").unwrap();
        assert_eq!(
            [url, endpoint.unwrap(), region.unwrap()],
            ["s3://b/chat", "https://s3.test", "r"]
        );
        for address in
            ["s3:/b", "s3://", "s3://host:9000/b", "s3://id:hidden@b", "s3://b?secret=hidden"]
        {
            assert!(!parse(address).unwrap_err().message.contains("hidden"), "{address}");
        }
    }
}
