//! Targets for the S3 protocol.

pub(crate) mod s3_chunked_body;
pub(crate) mod s3_documents;
pub(crate) mod s3_form;
pub(crate) mod s3_head;
pub(crate) mod s3_lifecycle;
pub(crate) mod s3_policy;
