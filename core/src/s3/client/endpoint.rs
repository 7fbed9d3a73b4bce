//! Where a store is, and under which host name it has a bucket.

use alloc::format;
use alloc::string::String;
use core::fmt;
use core::str::FromStr;

use crate::base::address::ServerAddress;

pub(super) const DEFAULT_REGION: &str = "us-east-1";

#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Endpoint {
    pub is_https: bool,
    /// In lower case, and with the port unless that is the default.
    pub host: String,
    /// The region to try first. A store that names another one is believed.
    pub region: Option<String>,
    pub addressing: Addressing,
}

/// Where a request names its bucket.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
#[non_exhaustive]
pub enum Addressing {
    /// In the host name at Amazon, if the name fits into its certificate. Elsewhere in the path.
    #[default]
    Auto,
    Path,
    Virtual,
}

impl Endpoint {
    /// Reads `http[s]://HOST[:PORT][/BUCKET]`, or Amazon's `https://BUCKET.s3.REGION.amazonaws.com`. Returns the bucket, too.
    ///
    /// # Errors
    /// What to write instead. The text does not repeat the URL, which may hold a secret.
    pub fn read(url: &str) -> Result<(Self, Option<String>), String> {
        let (scheme, rest) = url.split_once("://").unwrap_or_default();
        let (is_https, port) = match scheme.to_ascii_lowercase().as_str() {
            "https" => (true, ":443"),
            "http" => (false, ":80"),
            "s3" => return Err("the URL must name the host, such as https://s3.amazonaws.com/BUCKET".into()),
            _ => return Err("the URL must begin with https:// or http://".into()),
        };
        if rest.contains('@') {
            return Err("the URL must not contain credentials: put them in a key file".into());
        }
        let (host, path) = rest.split_once('/').unwrap_or((rest, ""));
        let host = host.strip_suffix(port).unwrap_or(host).to_ascii_lowercase();
        if Self::address(&host, is_https).is_none() {
            return Err("the URL has no valid host and port: write it like https://s3.example.com:9000".into());
        }
        let mut bucket = String::from(path.trim_end_matches('/'));
        let mut endpoint = Self { is_https, host, region: None, addressing: Addressing::Auto };
        if let Some(at) = endpoint.host.rfind(".s3").filter(|_| endpoint.is_amazon()) {
            let host = endpoint.host.split_off(at + 1);
            bucket = format!("{}/{bucket}", &endpoint.host[..at]).trim_end_matches('/').into();
            endpoint.host = host;
        }
        if !bucket.is_empty() && !is_bucket(&bucket) {
            return Err("the URL may name a bucket after the host, but not a prefix or a query; for a folder, use \
                --source-prefix (import) or --target-prefix (replicate)"
                .into());
        }
        Ok((endpoint, Some(bucket).filter(|bucket| !bucket.is_empty())))
    }

    /// Where to connect for this header `Host`.
    #[must_use]
    pub fn address(host: &str, is_https: bool) -> Option<ServerAddress> {
        let with_port = host.parse().ok().filter(|address: &ServerAddress| address.port() != 0);
        with_port.or_else(|| format!("{host}:{}", if is_https { 443 } else { 80 }).parse().ok())
    }

    /// Whether it is a public endpoint of Amazon S3. Private ones, and customers' machines, have names in that domain, too.
    pub(super) fn is_amazon(&self) -> bool {
        self.host.trim_end_matches(".cn").strip_suffix(".amazonaws.com").is_some_and(|start| {
            let service =
                start.rsplit('.').find(|label| label.starts_with("s3") || !(is_region(label) || *label == "dualstack"));
            service.is_some_and(|label| label == "s3" || label.starts_with("s3-"))
        })
    }

    /// Many providers have the region in the host name, as in `s3.eu-west-1.example.com`.
    pub(super) fn region_in_host(&self) -> Option<&str> {
        let labels = self.host.split('.').skip_while(|label| !label.starts_with("s3"));
        labels.map(|label| label.trim_start_matches("s3-")).find(|label| is_region(label))
    }

    /// The host for a request, and the beginning of its path.
    pub(super) fn place(&self, region: &str, bucket: &str) -> (String, String) {
        let host = match self.region_in_host() {
            Some(old) if self.is_amazon() => {
                self.host.replace(&format!("-{old}"), &format!(".{old}")).replace(old, region)
            }
            None if self.host == "s3.amazonaws.com" && region != DEFAULT_REGION => format!("s3.{region}.amazonaws.com"),
            Some(_) | None => self.host.clone(),
        };
        let is_label = bucket.len() < 64 && bucket.bytes().all(|byte| matches!(byte, b'a'..=b'z' | b'0'..=b'9' | b'-'));
        match self.addressing {
            _ if bucket.is_empty() => (host, String::new()),
            Addressing::Virtual => (format!("{bucket}.{host}"), String::new()),
            Addressing::Auto if is_label && self.is_amazon() => (format!("{bucket}.{host}"), String::new()),
            Addressing::Auto | Addressing::Path => (host, format!("/{bucket}")),
        }
    }
}

fn is_region(label: &str) -> bool {
    label.split('-').count() >= 3 && label.ends_with(|last: char| last.is_ascii_digit())
}

/// Old buckets may have capitals and underscores.
pub(super) fn is_bucket(name: &str) -> bool {
    let is_plain = name.bytes().all(|byte| byte.is_ascii_alphanumeric() || b"-_.".contains(&byte));
    is_plain && (1..=255).contains(&name.len()) && !name.starts_with('.')
}

impl fmt::Display for Endpoint {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{}://{}", if self.is_https { "https" } else { "http" }, self.host)
    }
}

impl Addressing {
    #[must_use]
    pub const fn as_str(self) -> &'static str {
        match self {
            Self::Auto => "auto",
            Self::Path => "path",
            Self::Virtual => "virtual",
        }
    }
}

impl FromStr for Addressing {
    type Err = &'static str;

    fn from_str(text: &str) -> Result<Self, Self::Err> {
        let all = [Self::Auto, Self::Path, Self::Virtual];
        all.into_iter().find(|way| way.as_str() == text).ok_or("write auto, path or virtual")
    }
}
