//! The option for web pages that use S3 from a browser.

use clap::Args;
use lode_core::s3::cors::CorsOrigin;

use super::values::listed;

#[derive(Debug, Args)]
pub(crate) struct CorsArgs {
    /// Allowed CORS origin for buckets that have no CORS rules [default: none]
    ///
    /// For example https://app.example.org, 'https://*.example.org', or '*' for every page. Repeat the option, or separate
    /// several with commas. This grants no permissions: requests still need an access key, a presigned URL or a public bucket.
    #[arg(
        long = "cors-origin",
        value_name = "ORIGIN",
        env = "LODE_CORS_ORIGIN",
        value_delimiter = ',',
        value_parser = listed::<CorsOrigin>,
        help_heading = "S3"
    )]
    #[allow(rustdoc::bare_urls, reason = "the comment is the help text")]
    pub(crate) origins: Vec<CorsOrigin>,
}
