//! Targets for the S3 protocol, its users and their tokens.

pub(crate) mod admin_body;
pub(crate) mod declared_file;
pub(crate) mod imported_settings;
pub(crate) mod s3_answers;
pub(crate) mod s3_chunked_body;
pub(crate) mod s3_documents;
pub(crate) mod s3_form;
pub(crate) mod s3_head;
pub(crate) mod s3_lifecycle;
pub(crate) mod s3_policy;
pub(crate) mod tokens;
