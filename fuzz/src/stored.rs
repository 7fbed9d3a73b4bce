//! Targets for what is read from disks.

pub(crate) mod blob_texts;
pub(crate) mod minio_volume;
pub(crate) mod s3_manifest;
pub(crate) mod segments;
