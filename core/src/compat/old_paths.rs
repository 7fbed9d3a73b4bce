//! The paths and names of earlier releases, for the programs that use them. Our own code does not: `tests/tests/layout` checks that.
//!
//! Each module here has what has left one module of the crate, and that one re-exports it.

pub(crate) mod root {
    pub use crate::auth::fair_share;
    pub use crate::base::{address, checksum, id, machine, name, network, time};
    pub use crate::cluster::{bus, cluster_key, config, inventory, locate};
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

    pub mod membership {
        pub use crate::cluster::membership::*;

        pub mod former {
            pub use crate::cluster::membership::former::{KnownPeers as Recollection, *};
        }
    }

    pub mod resource {
        pub use crate::auth::failed_logins;
        pub use crate::routes::{registry as routes, *};

        pub mod data {
            pub use crate::cluster::inventory::InventoryQuery;
            pub use crate::routes::data::*;
        }
    }

    pub mod wire {
        pub use crate::cluster::wire::{DiskFault as DiskTrouble, *};
    }
}

pub(crate) mod api_server_messages_versions {
    pub use crate::api_server::messages::versions::ObjectInExtents as ObjectInPieces;
}

pub(crate) mod api_server_upkeep_report {
    pub use crate::api_server::upkeep::report::CheckReport as Audited;
}

pub(crate) mod catalog {
    pub use crate::catalog::BlobOutcome as Fate;
    pub use crate::object::{
        BlobId, Bucket, BucketError, BucketSize, ContentType, Described, Description, DescriptionError, Key, KeyError,
        MAX_BUCKET_BYTES, MAX_HEADER_PROPERTIES_BYTES, MAX_KEY_BYTES, MAX_METADATA_BYTES, MAX_PROPERTIES_BYTES,
        Metadata, MetadataError, OWN_PROPERTIES_BYTES, ObjectPath, ParseLabelError, ParseVersionError, Properties,
        PropertiesError, Retention, RetentionError, Version, VersionLabel,
    };

    pub mod pieces {
        pub use crate::catalog::extents::{
            Extents as Pieces, ExtentsError as PiecesError, MAX_EXTENT_UPLOADS as MAX_PIECE_UPLOADS, *,
        };
    }
}

pub(crate) mod catalog_clearing {
    pub use crate::catalog::clearing::Status as Standing;
}

pub(crate) mod catalog_extents {
    pub use crate::catalog::uploads::{NeededUpload, OfUpload, parts_prefix, retention_of, upload_path};
}

pub(crate) mod catalog_stale {
    pub use crate::catalog::stale::CatalogStatus as CatalogStanding;
}

pub(crate) mod routes_console {
    pub use crate::compat::s3_calls::is_safe_to_open;
}

pub(crate) mod routes_s3_call {
    pub use crate::compat::s3_calls::s3_call;
}

pub(crate) mod catalog_uploads_single {
    #[allow(deprecated, reason = "deprecated items keep their paths too")]
    pub use crate::catalog::uploads::waiting::{MayBeDead, UNFINISHED, first_recent_note, note_of};
}

pub(crate) mod s3 {
    pub use crate::object::etag::s3 as etag;
    pub use crate::s3_service as service;
    pub use crate::s3_service::unused_bucket;
}

pub(crate) mod s3_access {
    pub use crate::auth::access_key::{AccessError, AccessKey, AccessKeyError, KeyId, MAX_KEY_NAME_CHARACTERS, Rights};
}

pub(crate) mod s3_call {
    pub use crate::compat::s3_calls::{BucketCall, ObjectCall, S3Call};
}

pub(crate) mod s3_encryption {

    pub mod segments {
        pub use crate::s3::encryption::frames::{
            FRAME_BYTES as SEGMENT_BYTES, Frame as Segment, Frames as Segments, *,
        };
    }
}

pub(crate) mod s3_manifest {
    pub use crate::s3::manifest::{Extent as Piece, MAX_EXTENTS as MAX_PIECES};
}

pub(crate) mod s3_signature {
    pub use crate::auth::access_key::SecretKey;
}

impl crate::api_server::ApiServer {
    #[doc(hidden)]
    #[must_use]
    pub fn obstacle(&self, now: crate::base::time::Instant) -> Option<crate::http::refusal::Refusal> {
        self.unready_reason(now)
    }

    #[doc(hidden)]
    #[must_use]
    pub fn catalog_standing(&self) -> Option<crate::catalog::stale::CatalogStatus> {
        self.catalog_status()
    }
}

impl crate::data_server::DataServer {
    #[doc(hidden)]
    #[must_use]
    pub fn obstacle(&self) -> Option<alloc::string::String> {
        self.unready_reason()
    }
}
