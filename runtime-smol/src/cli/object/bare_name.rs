//! Refuses a name without `s3://` in a store with buckets, and shows the corrected command.
//!
//! A user who types `photos/a.jpg` means the bucket `photos`. Only a store without a catalog has objects outside of buckets.

use std::ffi::{OsStr, OsString};

use http_types::Method;
use lode_core::object::Bucket;
use lode_smol::http::client::Request;

use crate::cli::api_servers::ApiServers;
use crate::cli::cluster::{list_body, refusal};
use crate::cli::list::bucket_names;
use crate::startup::failure::Failure;
use crate::startup::name::{for_people, quote_for_shell};
use crate::startup::s3_url::is_s3_url;

/// Succeeds if the name begins with `s3://`, or if the store has no buckets.
///
/// # Errors
/// If the store has buckets, or cannot be asked.
pub(in crate::cli) async fn check(servers: &ApiServers, typed: &OsStr) -> Result<(), Failure> {
    if is_s3_url(typed) {
        return Ok(());
    }
    let name = typed.to_string_lossy();
    let first_part = name.split('/').next().and_then(|part| part.parse::<Bucket>().ok());
    let response = servers.read(&Request::new(Method::Get, "/buckets")).await?;
    let begins_with_bucket = match response.status() {
        200 => {
            let buckets = bucket_names(&list_body(response).await?)?;
            first_part.is_some_and(|bucket| buckets.contains(&bucket))
        }
        // Only a catalog has access keys with limited permissions. This one may not list the buckets, so we have to guess.
        403 => first_part.is_some(),
        // Reading the body lets the next request reuse the connection.
        400 | 404 | 405 => {
            let _unknown_path = refusal(response).await;
            return Ok(());
        }
        _ => return Err(refusal(response).await),
    };
    let shown = for_people(&name);
    let arguments = std::env::args_os().skip(1);
    Err(Failure::Usage(if begins_with_bucket {
        let command = corrected_command(arguments, typed, &format!("s3://{name}"));
        format!("{shown} does not begin with s3://. Run: {command}")
    } else {
        let command = corrected_command(arguments, typed, &format!("s3://objects/{name}"));
        format!("{shown} names no bucket: write s3://BUCKET/KEY. For the bucket `objects`, run: {command}")
    }))
}

/// Writes the command line with `url` in the place of the name, so that the user can paste it into a shell.
fn corrected_command(arguments: impl Iterator<Item = OsString>, name: &OsStr, url: &str) -> String {
    let mut words: Vec<_> = arguments.collect();
    // The first word is the command. The name comes before a file that is called the same.
    if let Some(word) = words.iter_mut().skip(1).find(|word| *word == name) {
        *word = url.into();
    }
    let words: Vec<_> = words.iter().map(|word| quote_for_shell(&word.to_string_lossy())).collect();
    format!("lode {}", words.join(" "))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_the_name_is_corrected() {
        let words = ["put", "put", "put", "-s", ":9001"].map(OsString::from).into_iter();
        assert_eq!(corrected_command(words, "put".as_ref(), "s3://a/b c"), "lode put 's3://a/b c' put -s :9001");
    }
}
