//! Writes and signs the benchmark's requests to a bucket of any S3 store.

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
use crate::cli::client_key;
use crate::startup::args::{BenchArgs, ObjectsUrl};
use crate::startup::failure::Failure;

const KEY_VARIABLE: &str = "AWS_ACCESS_KEY_ID";
const SECRET_VARIABLE: &str = "AWS_SECRET_ACCESS_KEY";

/// A bucket, and the access key for it.
#[derive(Debug)]
pub(super) struct S3 {
    bucket: String,
    signer: Signer,
    /// The part size for multipart uploads. With `None`, each object is stored with a single PUT.
    pub(super) part_bytes: Option<u64>,
}

impl S3 {
    /// Takes the key from `--profile`, `--key-file` or the environment, and the region from the environment.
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
        let has_option = args.cluster.profile.is_some() || args.cluster.key_file.is_some();
        let (key, secret) = if has_option && let Some(key) = client_key::find(&args.cluster)? {
            (key.access_key().to_owned(), key.secret().clone())
        } else if let (Some(key), Some(secret)) = (variable(KEY_VARIABLE), variable(SECRET_VARIABLE)) {
            (key, SecretKey::new(secret))
        } else {
            return Err(Failure::Usage(format!(
                "--s3 needs an access key: set {KEY_VARIABLE} and {SECRET_VARIABLE}, or use --key-file or --profile"
            )));
        };
        let region = variable("AWS_REGION").or_else(|| variable("AWS_DEFAULT_REGION"));
        let region = region.as_deref().unwrap_or(REGION);
        let part_bytes = args.part_size.map(|size| size.as_u64());
        if part_bytes == Some(0) {
            return Err(Failure::Usage("--part-size must be at least one byte".to_owned()));
        }
        let signer = Signer::new(&key, secret, region, wall_time());
        Ok(Self { bucket: bucket.to_owned(), signer, part_bytes })
    }

    pub(super) fn object_path(&self, objects: &Objects, number: u32) -> String {
        format!("/{}/{}{number:08}", self.bucket, objects.prefix())
    }

    /// Writes the head of a request for an object or a listing.
    pub(super) fn write_step(&self, head: &mut Vec<u8>, step: Step, objects: &Objects, server: &ServerAddress) {
        let path = self.object_path(objects, step.number);
        match step.operation {
            Operation::Get => self.write_head(head, "GET", &path, None, server),
            Operation::Put => {
                self.write_head(head, "PUT", &path, Some(objects.content(step.number).size_bytes()), server);
            }
            Operation::Delete => self.write_head(head, "DELETE", &path, None, server),
            Operation::List => {
                let bucket = &self.bucket;
                let prefix = objects.prefix();
                let number = step.number;
                let max_keys = page::MAX_NAMES;
                let page = format!(
                    "/{bucket}?list-type=2&max-keys={max_keys}&prefix={prefix}&start-after={prefix}{number:08}"
                );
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
        let signature = self.signer.sign(method, target, server.as_str(), wall_time()).unwrap_or_default();
        let _written = write!(head, "{method} {target} HTTP/1.1\r\nhost: {server}\r\n{signature}");
        if let Some(length) = body_bytes {
            let _written = write!(head, "content-length: {length}\r\n");
        }
        head.extend_from_slice(b"\r\n");
    }
}

fn wall_time() -> WallTime {
    let since_1970 = SystemTime::now().duration_since(SystemTime::UNIX_EPOCH).unwrap_or_default();
    WallTime::EPOCH + since_1970
}
