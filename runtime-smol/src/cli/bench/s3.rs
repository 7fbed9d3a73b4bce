//! An S3 store: how its requests are written and signed.

use std::io::Write as _;
use std::time::SystemTime;

use lode_core::auth::access_key::SecretKey;
use lode_core::base::address::ServerAddress;
use lode_core::base::time::WallTime;
use lode_core::s3::signature::Signer;
use lode_smol::api::s3::REGION;

use super::objects::Objects;
use super::page;
use super::work::{Operation, Step};
use crate::cli::profile;
use crate::startup::args::{BenchArgs, ObjectsUrl};
use crate::startup::failure::Failure;

const KEY: &str = "AWS_ACCESS_KEY_ID";
const SECRET: &str = "AWS_SECRET_ACCESS_KEY";

/// A bucket, and the key for it.
#[derive(Debug)]
pub(super) struct S3 {
    bucket: String,
    signer: Signer,
    /// The size of the parts in which objects are stored, if they are.
    pub(super) part_bytes: Option<u64>,
}

impl S3 {
    /// Takes the key from the profile or the environment, and the region from the environment.
    ///
    /// # Errors
    /// If there is no key, or the URL is not that of a bucket.
    pub(super) fn new(args: &BenchArgs, url: &ObjectsUrl) -> Result<Self, Failure> {
        let bucket = url.path.trim_matches('/');
        if bucket.is_empty() || bucket.contains('/') || !url.query.is_empty() {
            return Err(Failure::Usage(
                "--s3 needs the URL of a bucket: http://host:port/bucket or https://…".to_owned(),
            ));
        }
        let variable = |name| std::env::var(name).ok().filter(|value| !value.is_empty());
        let (key, secret) = if let Some(profile) = &args.cluster.profile {
            let (key, _) = profile::key_of(profile)?;
            (key.access_key().to_owned(), key.secret().clone())
        } else if let (Some(key), Some(secret)) = (variable(KEY), variable(SECRET)) {
            (key, SecretKey::new(secret))
        } else {
            return Err(Failure::Usage(format!("--s3 needs an access key: set {KEY} and {SECRET}, or use --profile")));
        };
        let region = variable("AWS_REGION").or_else(|| variable("AWS_DEFAULT_REGION"));
        let region = region.as_deref().unwrap_or(REGION);
        let part_bytes = args.part_size.map(|size| size.as_u64());
        if part_bytes == Some(0) {
            return Err(Failure::Usage("--part-size must be at least one byte".to_owned()));
        }
        let signer = Signer::new(&key, secret, region, time_of_day());
        Ok(Self { bucket: bucket.to_owned(), signer, part_bytes })
    }

    /// The path of an object.
    pub(super) fn path_of(&self, objects: &Objects, number: u32) -> String {
        format!("/{}/{}{number:08}", self.bucket, objects.prefix())
    }

    /// Writes the head of a request for an object or a listing.
    pub(super) fn write_step(&self, head: &mut Vec<u8>, step: Step, objects: &Objects, server: &ServerAddress) {
        let (prefix, path) = (objects.prefix(), self.path_of(objects, step.number));
        match step.operation {
            Operation::Get => self.write_head(head, "GET", &path, None, server),
            Operation::Put => {
                self.write_head(head, "PUT", &path, Some(objects.content(step.number).size_bytes()), server);
            }
            Operation::Delete => self.write_head(head, "DELETE", &path, None, server),
            Operation::List => {
                let (bucket, number, most) = (&self.bucket, step.number, page::MOST);
                let page =
                    format!("/{bucket}?list-type=2&max-keys={most}&prefix={prefix}&start-after={prefix}{number:08}");
                self.write_head(head, "GET", &page, None, server);
            }
        }
    }

    /// Writes the head of a request with a body of this length.
    pub(super) fn write_head(
        &self,
        head: &mut Vec<u8>,
        method: &str,
        target: &str,
        body_bytes: Option<u64>,
        server: &ServerAddress,
    ) {
        head.clear();
        // The targets are escaped correctly, and writing to a vector cannot fail.
        let signed = self.signer.sign(method, target, server.as_str(), time_of_day()).unwrap_or_default();
        let _written = write!(head, "{method} {target} HTTP/1.1\r\nhost: {server}\r\n{signed}");
        if let Some(length) = body_bytes {
            let _written = write!(head, "content-length: {length}\r\n");
        }
        head.extend_from_slice(b"\r\n");
    }
}

fn time_of_day() -> WallTime {
    let since_1970 = SystemTime::now().duration_since(SystemTime::UNIX_EPOCH).unwrap_or_default();
    WallTime::EPOCH + since_1970
}
