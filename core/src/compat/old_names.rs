//! Released functions that were called `of`, and now have a name that says what they do.

impl crate::api_server::messages::UploadTerms {
    /// The former name of [`for_body`](Self::for_body).
    #[must_use]
    #[deprecated(note = "use `for_body`")]
    pub fn of(declared_bytes: Option<u64>, config: &crate::cluster::config::ApiConfig) -> Self {
        Self::for_body(declared_bytes, config)
    }
}

impl crate::catalog::Lock {
    /// The former name of [`from_properties`](Self::from_properties).
    #[must_use]
    #[deprecated(note = "use `from_properties`")]
    pub fn of(properties: &crate::object::Properties) -> Self {
        Self::from_properties(properties)
    }
}

impl crate::catalog::settings_copy::Series {
    /// The former name of [`from_metadata`](Self::from_metadata).
    #[must_use]
    #[deprecated(note = "use `from_metadata`")]
    pub fn of(metadata: &crate::object::Metadata) -> Option<Self> {
        Self::from_metadata(metadata)
    }
}

impl crate::catalog::uploads::NeededUpload {
    /// The former name of [`for_write`](Self::for_write).
    #[must_use]
    #[deprecated(note = "use `for_write`")]
    pub fn of(path: &crate::object::ObjectPath, state: &crate::catalog::State) -> alloc::vec::Vec<Self> {
        Self::for_write(path, state)
    }
}

impl crate::catalog::uploads::of_bucket::BucketOfUpload {
    /// The former name of [`from_record`](Self::from_record).
    #[must_use]
    #[deprecated(note = "use `from_record`")]
    pub fn of(record: &crate::catalog::BucketRecord) -> Option<Self> {
        Self::from_record(record)
    }
}

impl crate::data_server::disk_set::Plan {
    /// The former name of [`decide`](Self::decide).
    #[deprecated(note = "use `decide`")]
    pub fn of(
        folders: &[crate::data_server::disk_set::Folder],
        is_shared: bool,
        random: impl FnMut() -> u64,
    ) -> Result<Self, crate::data_server::disk_set::Objection> {
        Self::decide(folders, is_shared, random)
    }
}

impl crate::data_server::disk_set::Attendance {
    /// The former name of [`new`](Self::new).
    #[must_use]
    #[deprecated(note = "use `new`")]
    pub const fn of(working: alloc::collections::BTreeSet<crate::base::address::DiskId>) -> Self {
        Self::new(working)
    }
}

impl crate::data_server::disk_set::Devices {
    /// The former name of [`from_ids`](Self::from_ids).
    #[must_use]
    #[deprecated(note = "use `from_ids`")]
    pub fn of<Id: Ord>(devices: impl IntoIterator<Item = Id>) -> Self {
        Self::from_ids(devices)
    }
}

impl crate::http::select::Selection {
    /// The former name of [`select`](Self::select).
    #[must_use]
    #[deprecated(note = "use `select`")]
    pub fn of(&self, size_bytes: u64, etag: Option<crate::object::etag::ETag>) -> crate::http::select::Content {
        self.select(size_bytes, etag)
    }
}

impl crate::redundancy::copies::CopyRead {
    /// The former name of [`select`](Self::select).
    #[deprecated(note = "use `select`")]
    pub fn of(&mut self, server: &crate::base::address::ServerAddress) -> &mut Self {
        self.select(server)
    }
}

impl crate::redundancy::erasure::Holder {
    /// The former name of [`from_entry`](Self::from_entry).
    #[must_use]
    #[deprecated(note = "use `from_entry`")]
    pub fn of(entry: &crate::base::address::ServerAddress) -> Self {
        Self::from_entry(entry)
    }
}

impl crate::redundancy::erasure::ShardNote {
    /// The former name of [`from_properties`](Self::from_properties).
    #[must_use]
    #[deprecated(note = "use `from_properties`")]
    pub fn of(properties: &crate::object::Properties) -> Option<Self> {
        Self::from_properties(properties)
    }
}

impl crate::redundancy::erasure::Settings {
    /// The former name of [`for_blob`](Self::for_blob).
    #[must_use]
    #[deprecated(note = "use `for_blob`")]
    pub fn of(
        &self,
        path: &crate::object::ObjectPath,
        properties: &crate::object::Properties,
        configured: crate::redundancy::copies::Copies,
    ) -> Option<crate::redundancy::erasure::Redundancy> {
        self.for_blob(path, properties, configured)
    }
}

impl crate::redundancy::placement::Weight {
    /// The former name of [`from_space`](Self::from_space).
    #[must_use]
    #[deprecated(note = "use `from_space`")]
    pub fn of(space: Option<crate::redundancy::space::Space>) -> Self {
        Self::from_space(space)
    }
}

impl crate::redundancy::space::Capacity {
    /// The former name of [`with_copies`](Self::with_copies).
    #[must_use]
    #[deprecated(note = "use `with_copies`")]
    pub fn of<Id: Ord>(
        folders: impl IntoIterator<Item = (Id, crate::redundancy::space::Space)>,
        copies: usize,
    ) -> Self {
        Self::with_copies(folders, copies)
    }
}

impl crate::routes::access::Need {
    /// The former name of [`for_request`](Self::for_request).
    #[must_use]
    #[deprecated(note = "use `for_request`")]
    pub fn of(method: &str, target: &[u8]) -> Self {
        Self::for_request(method, target)
    }
}

impl crate::routes::operation::Operation {
    /// The former name of [`from_target`](Self::from_target).
    #[must_use]
    #[deprecated(note = "use `from_target`")]
    pub fn of(target: &[u8]) -> Self {
        Self::from_target(target)
    }
}

impl crate::s3::access::BucketGuard {
    /// The former name of [`from_settings`](Self::from_settings).
    #[must_use]
    #[deprecated(note = "use `from_settings`")]
    pub fn of(settings: &crate::catalog::BucketSettings) -> Self {
        Self::from_settings(settings)
    }
}

impl crate::s3::call::VersionId {
    /// The former name of [`from_version`](Self::from_version).
    #[must_use]
    #[deprecated(note = "use `from_version`")]
    pub fn of(version: crate::object::Version, is_null: bool) -> Self {
        Self::from_version(version, is_null)
    }
}

impl crate::s3::encryption::Encryption {
    /// The former name of [`from_properties`](Self::from_properties).
    #[deprecated(note = "use `from_properties`")]
    pub fn of(properties: &crate::object::Properties) -> Result<Option<Self>, crate::s3::error::S3Error> {
        Self::from_properties(properties)
    }
}

impl crate::s3::encryption::frames::Frames {
    /// The former name of [`for_range`](Self::for_range).
    #[must_use]
    #[deprecated(note = "use `for_range`")]
    pub fn of(content_bytes: u64, first: u64, length_bytes: u64) -> Option<Self> {
        Self::for_range(content_bytes, first, length_bytes)
    }
}

impl crate::s3::error::ErrorSubject {
    /// The former name of [`from_head`](Self::from_head).
    #[must_use]
    #[deprecated(note = "use `from_head`")]
    pub fn of(head: &crate::s3::request::RequestHead<'_>, domains: &[&str]) -> Self {
        Self::from_head(head, domains)
    }
}

impl crate::s3::form::Success {
    /// The former name of [`from_form`](Self::from_form).
    #[must_use]
    #[deprecated(note = "use `from_form`")]
    pub fn of(form: &crate::s3::form::Form) -> Self {
        Self::from_form(form)
    }
}
