//! Finds the objects for an archive that a user downloads from the console, one at a time. The user's access key must be allowed
//! to list each folder and to read each object, as if it sent these S3 calls itself.

use alloc::collections::VecDeque;
use alloc::format;
use alloc::string::String;
use alloc::sync::Arc;
use alloc::vec;
use alloc::vec::Vec;
use core::time::Duration;

use super::auth::Client;
use super::buckets::no_such_bucket;
use super::copy::head_only;
use super::list::{listing_of, with_prefix};
use super::objects::{get_of, size_of};
use super::policy::replaced;
use super::sources::gone_or;
use super::{Permit, Reply, Request, Service, Source, answer, is_reserved};
use crate::auth::access_key::AccessKey;
use crate::base::time::WallTime;
use crate::catalog::listing::{ListQuery, MAX_PAGE};
use crate::http::refusal::Refusal;
use crate::object::{Bucket, Key, ObjectPath};
use crate::routes::console::archive::{Names, Selection, is_folder};
use crate::s3::call::Call;
use crate::s3::error::{ErrorCode, S3Error};
use crate::s3::request::RequestHead;

/// The time limit of a check. It is short, because the user waits for it.
const CHECK_TIME: Duration = Duration::from_secs(3);

/// How often to look up an object that keeps being replaced before it can be read.
const ATTEMPTS: usize = 8;

/// The objects of a [`Selection`] that are still to come.
pub struct Archive<'a> {
    service: &'a Service,
    request: &'a Request<'a>,
    key: &'a Arc<AccessKey>,
    selection: &'a Selection,
    selected: core::slice::Iter<'a, String>,
    /// The rest of the last page of a listing.
    listed: VecDeque<Key>,
    next_page: Option<ListQuery>,
    /// Turns object keys into paths that are safe to unpack.
    names: Names,
    has_entries: bool,
}

/// A file or an empty folder.
pub struct ArchiveEntry<T> {
    /// The path in the archive, which is safe to unpack. A folder's path ends with a slash.
    pub path: String,
    pub written: WallTime,
    pub size_bytes: u64,
    /// What the caller's function `open` has returned for the object.
    pub content: T,
}

struct NextKey {
    key: Key,
    /// Whether the key comes from the listing of a folder, and was not selected by name.
    is_listed: bool,
}

struct OpenedObject<T> {
    written: WallTime,
    size_bytes: u64,
    content: T,
}

/// What a check has found.
#[derive(Debug, Default)]
pub struct ArchiveCheck {
    pub files: u64,
    pub bytes: u64,
    /// Whether the check has seen all objects within its time limit.
    pub is_complete: bool,
}

impl Service {
    /// The objects that the session with this key has selected.
    #[doc(hidden)]
    #[must_use]
    pub fn archive<'a>(
        &'a self,
        request: &'a Request<'a>,
        key: &'a Arc<AccessKey>,
        selection: &'a Selection,
    ) -> Archive<'a> {
        Archive {
            service: self,
            request,
            key,
            selection,
            selected: selection.names.iter(),
            listed: VecDeque::new(),
            next_page: None,
            names: Names::default(),
            has_entries: false,
        }
    }

    /// The answer to a request for an archive that has failed before its first byte.
    #[doc(hidden)]
    #[must_use]
    pub fn refuse_archive(&self, request: &Request<'_>, error: S3Error) -> Reply {
        // Its own path would be taken for a bucket and a key, and a POST for a call of STS.
        self.refusal(&Request { head: RequestHead { method: "GET", target: b"/", ..request.head }, ..*request }, error)
    }
}

impl Archive<'_> {
    /// Whether the request only asks for a [check](Self::check).
    #[must_use]
    pub fn is_check(&self) -> bool {
        matches!(self.request.head.parameter("check"), Ok(Some(_)))
    }

    /// Checks as many objects as the time limit allows, without reading their content. The console does this first, because a
    /// browser cannot say why a download has failed.
    ///
    /// # Errors
    /// The same as for [`next`](Self::next).
    pub async fn check(mut self) -> Result<ArchiveCheck, S3Error> {
        let end = self.service.host.now() + CHECK_TIME;
        let mut found = ArchiveCheck::default();
        while self.service.host.now() < end {
            let Some(entry) = self.next(&|_| core::future::ready(Ok(()))).await? else {
                return Ok(ArchiveCheck { is_complete: true, ..found });
            };
            found.files += u64::from(!is_folder(&entry.path));
            found.bytes = found.bytes.saturating_add(entry.size_bytes);
        }
        Ok(found)
    }

    /// The next entry, or `None` at the end. `open` begins to read sources, and fails as [`Host::read`](super::Host::read) does.
    ///
    /// # Errors
    /// If something that is selected is missing, or if an object may not or cannot be read. The message names it.
    pub async fn next<T, F: Future<Output = Result<T, Refusal>>>(
        &mut self,
        open: &impl Fn(Vec<Source>) -> F,
    ) -> Result<Option<ArchiveEntry<T>>, S3Error> {
        while let Some(NextKey { key, is_listed }) = self.next_key().await? {
            // A catalog and disks that answer from memory would never let another request run.
            self.service.host.yield_now().await;
            let path = ObjectPath { bucket: self.selection.bucket.clone(), key };
            let OpenedObject { written, size_bytes, content } = match self.open_current(&path, open).await {
                // It was deleted after the listing, so the folder no longer has it.
                Err(error) if is_listed && error.code() == ErrorCode::NoSuchKey => continue,
                opened => opened.map_err(|error| self.naming_object(path.key.as_str(), error))?,
            };
            let name = path.key.as_str().strip_prefix(&self.selection.folder).unwrap_or_default();
            let path = self.names.path_of(name, size_bytes == 0);
            // The marker of the folder itself has no name within it.
            if !path.is_empty() {
                self.has_entries = true;
                return Ok(Some(ArchiveEntry { path, written, size_bytes, content }));
            }
        }
        if self.has_entries { Ok(None) } else { Err(self.naming_object(&self.selection.folder, empty_folder())) }
    }

    async fn next_key(&mut self) -> Result<Option<NextKey>, S3Error> {
        loop {
            if let Some(key) = self.listed.pop_front() {
                return Ok(Some(NextKey { key, is_listed: true }));
            }
            if let Some(query) = self.next_page.take() {
                self.list(&query).await.map_err(|error| self.naming_object(&query.prefix, error))?;
                continue;
            }
            let Some(name) = self.selected.next() else { return Ok(None) };
            let bucket = self.selection.bucket.clone();
            let prefix = format!("{}{name}", self.selection.folder);
            if !is_folder(name) {
                let key = prefix.parse().map_err(|_| Selection::malformed())?;
                return Ok(Some(NextKey { key, is_listed: false }));
            }
            self.next_page = Some(ListQuery { bucket, prefix, delimiter: None, after: None, limit: MAX_PAGE });
        }
    }

    async fn list(&mut self, query: &ListQuery) -> Result<(), S3Error> {
        let (bucket, _) = self.authorize(listing_of(&query.bucket, &query.prefix)).await?;
        let listed = self.service.list(ListQuery { bucket, ..query.clone() }).await?;
        let page = listed.ok_or_else(|| no_such_bucket(&query.bucket))?.page;
        if page.objects.is_empty() && page.next.is_none() && query.after.is_none() {
            return Err(empty_folder());
        }
        self.listed.extend(page.objects.into_iter().map(|object| object.key));
        self.next_page = page.next.map(|after| ListQuery { after: Some(after), ..query.clone() });
        Ok(())
    }

    async fn open_current<T, F: Future<Output = Result<T, Refusal>>>(
        &self,
        path: &ObjectPath,
        open: &impl Fn(Vec<Source>) -> F,
    ) -> Result<OpenedObject<T>, S3Error> {
        let service = self.service;
        let attempt = || async {
            let (bucket, permit) = self.authorize(get_of(path)).await?;
            let path = &ObjectPath { bucket, key: path.key.clone() };
            let head = service.read_head(path.clone(), permit.version, head_only()).await?;
            let size_bytes = size_of(&head.object.content);
            let properties = head.metadata.properties();
            // This finds the encryption key of an encrypted object. It fails for SSE-C, because no customer key is given.
            let key = service.open(properties, None)?;
            let sources = if key.is_some() || properties.pieces().is_some() {
                service
                    .sources_of(path, &head, (0, size_bytes), key.as_ref())
                    .await
                    .map_err(|refusal| gone_or(&refusal))?
            } else {
                vec![Source::version(path.clone(), head.version, size_bytes)]
            };
            let written = properties.modified(head.written);
            let content = open(sources).await.map_err(|refusal| gone_or(&refusal))?;
            Ok::<_, S3Error>(OpenedObject { written, size_bytes, content })
        };
        for _ in 0..ATTEMPTS {
            match attempt().await {
                // Both codes mean that the object was replaced after its lookup. `NoSuchUpload` says that its parts are gone.
                Err(error) if matches!(error.code(), ErrorCode::NoSuchVersion | ErrorCode::NoSuchUpload) => {}
                opened => return opened,
            }
        }
        Err(replaced(ErrorCode::NoSuchVersion.into()))
    }

    /// Authorizes a call with the access key's current permissions, because a download may take hours. Also returns the bucket or
    /// view to read.
    async fn authorize(&self, mut call: Call) -> Result<(Bucket, Permit), S3Error> {
        if is_reserved(&self.selection.bucket) {
            return Err(ErrorCode::AccessDenied.into());
        }
        let login = self.service.login_with(self.key).await?;
        let permit = self.service.authorize_named(&with_prefix(self.request), Client(Some(&login)), &mut call).await?;
        Ok((call.bucket().ok_or_else(answer::unexpected)?.clone(), permit))
    }

    /// Prefixes the error's message with the object or folder that it concerns.
    fn naming_object(&self, name: &str, error: S3Error) -> S3Error {
        // XML cannot have most control characters.
        let message = format!("{}/{}: {}", self.selection.bucket, name.replace(char::is_control, "?"), error.message());
        error.with_message(message)
    }
}

fn empty_folder() -> S3Error {
    S3Error::new(ErrorCode::NoSuchKey).with_message("This folder has no objects.")
}
