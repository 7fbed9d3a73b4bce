//! The paths and names of earlier releases, for the programs that use them. Our own code does not: `tests/tests/layout` checks that.
//!
//! Each module here has what has left one module of the crate, and that one re-exports it.

pub(crate) mod root {
    pub use crate::auth::fair_share;
    pub use crate::base::{address, checksum, id, machine, name, network, time};
    pub use crate::cluster::{bus, cluster_key, config, inventory, locate, membership, wire};
    pub use crate::data_server::{disk_set, segments};
    pub use crate::http::{conditions, content_range, digest, range, refusal, select, transfer};
    pub use crate::object::etag;
    pub use crate::redundancy::{copies, placement, space};
    pub use crate::s3::proxy;

    pub mod erasure {
        pub use crate::catalog::redundancy_change::{Change, ChangeRefusal};
        pub use crate::redundancy::erasure::*;
    }

    pub mod health {
        pub use crate::cluster::health::*;
        pub use crate::redundancy::copies::Trust;
    }

    pub mod heartbeat {
        pub use crate::api_server::polling;
        pub use crate::cluster::heartbeat::*;
    }

    pub mod resource {
        pub use crate::auth::failed_logins;
        pub use crate::routes::{registry as routes, *};

        pub mod data {
            pub use crate::cluster::inventory::InventoryQuery;
            pub use crate::routes::data::*;
        }
    }
}

pub(crate) mod catalog {
    pub use crate::object::{
        BlobId, Bucket, BucketError, BucketSize, ContentType, Described, Description, DescriptionError, Key, KeyError,
        MAX_BUCKET_BYTES, MAX_HEADER_PROPERTIES_BYTES, MAX_KEY_BYTES, MAX_METADATA_BYTES, MAX_PROPERTIES_BYTES,
        Metadata, MetadataError, OWN_PROPERTIES_BYTES, ObjectPath, ParseLabelError, ParseVersionError, Properties,
        PropertiesError, Retention, RetentionError, Version, VersionLabel,
    };
}

pub(crate) mod s3 {
    pub use crate::object::etag::s3 as etag;
    pub use crate::s3_service as service;
    pub use crate::s3_service::unused_bucket;
}

pub(crate) mod s3_access {
    pub use crate::auth::access_key::{AccessError, AccessKey, AccessKeyError, KeyId, MAX_KEY_NAME_CHARACTERS, Rights};
}

pub(crate) mod s3_signature {
    pub use crate::auth::access_key::SecretKey;
}
