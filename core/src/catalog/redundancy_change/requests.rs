//! The catalog requests that carry out a [`Change`].

use alloc::string::ToString as _;
use core::time::Duration;

use super::Change;
use crate::base::id::Incarnation;
use crate::catalog::interface::{BucketRequest, Request, TaskRequest};
use crate::object::Bucket;

impl Change {
    /// The request that takes the right to change the redundancy, and the one that releases it. Without this lease, two changes
    /// could be checked against the same settings, and weaken each other. `by` must be new for each change.
    #[must_use]
    #[doc(hidden)]
    pub fn lease_requests(by: Incarnation, lasting: Duration) -> [Request; 2] {
        let task = || "redundancy".to_string();
        // With one `view` for all, a second change is told to wait. With no `max_age`, no earlier result can stand in for the
        // lease.
        let take =
            Request::Task(TaskRequest::TakeLease { task: task(), by, lasting, view: 0, max_age: Duration::ZERO });
        let release = Request::Task(TaskRequest::ReleaseLease { task: task(), by, result: None });
        [take, release]
    }

    /// The request that stores the setting, without regard to undo windows.
    /// [Check the change](crate::api_server::ApiServer::check_change) first, unless the store is new. For a client's change, use
    /// [`change_request`](crate::api_server::ApiServer::change_request) instead.
    #[must_use]
    #[doc(hidden)]
    pub fn storing_request(&self) -> Request {
        let name = self.setting_name();
        let Ok(value) = self.to.map(|to| to.to_string().parse()).transpose() else {
            unreachable!("our values are short")
        };
        // The cluster's setting is stored with the built-in bucket, which cannot be deleted.
        let bucket = self.bucket.clone().unwrap_or_else(Bucket::objects);
        Request::Bucket(BucketRequest::SetSetting { bucket, name, value })
    }
}
