//! The paths and names of earlier releases, for the programs that use them. Our own code does not: `tests/tests/layout` checks that.
//!
//! Each module here has what has left one module of the crate, and that one re-exports it.

pub(crate) mod root {
    pub use crate::base::{liveness, shutdown, workers};
    pub use crate::catalog::settings;
    pub use crate::http::cluster_key;
    pub use crate::node::{audit, start};

    pub mod rebuild {
        pub use crate::recovery::stepwise::*;
        pub use crate::recovery::{
            AskError, Lineage, PutBackError, ReadSettingsError, ReconcileError, accept, assert_new,
            catalog_status as standing, declare_stale, former_ids, is_any_unread, known_peers as recollection,
            known_servers, later_settings, lineage, memory, memory_of_some, note_reading, read_settings,
            read_settings_with, set_may_lack_objects as hold_pieces, start_afresh, tell_former, tell_successor,
        };
    }

    pub mod s3 {
        pub use crate::api::s3::*;
        pub use crate::catalog::root_key::{RootKey, RootKeyError};
    }
}

impl crate::node::start::ReservedPort {
    #[doc(hidden)]
    pub async fn put_off(&self, reason: &'static str, tls: Option<crate::tls::ServerTls>) {
        self.serve_unavailable(reason, tls).await;
    }
}
