//! Tells a client that may read an object which data servers hold it. Clients at the S3 address cannot ask this.

use alloc::collections::{BTreeMap, BTreeSet};
use alloc::string::{String, ToString};
use alloc::vec::Vec;

use futures_util::StreamExt as _;
use futures_util::future::join_all;
use serde::Serialize;

use super::{Head, Reply, Request, Response, Service, answer};
use crate::api_server::messages::ApiResponse;
use crate::api_server::messages::versions::VersionOperation;
use crate::base::json;
use crate::catalog::interface::{Answer, BucketAnswer, BucketRequest, Request as CatalogAsk};
use crate::catalog::{Found, query};
use crate::cluster::inventory::CommittedBlob;
use crate::cluster::locate::Collect;
use crate::http::refusal::Refusal;
use crate::object::{ObjectPath, Properties};
use crate::redundancy::erasure::{Code, Holder};
use crate::routes::s3_passage::{wanted_holders, wants_holders_of_parts, wants_redundancy};
use crate::s3::call::VersionId;
use crate::s3::error::{ErrorCode, S3Error};
use crate::s3::manifest::Manifest;
use crate::s3::origin::VersionRedundancy;

/// Each part takes a locate query to the whole cluster. So at most this many parts are searched, evenly spaced over the object.
const MAX_SEARCHED: usize = 400;

const CONCURRENT_SEARCHES: usize = 64;

/// The JSON response that says where an object's parts are.
#[derive(Serialize)]
struct PartsReport {
    parts: usize,
    searched: usize,
    /// The lowest redundancy among the searched parts, as [a number of copies](equivalent_copies).
    fewest_copies: Option<usize>,
    holders: Vec<HolderReport>,
    /// The data servers that have not answered.
    unanswered: BTreeSet<String>,
    /// The erasure coding settings of the shards that were found.
    #[serde(skip_serializing_if = "BTreeSet::is_empty")]
    codes: BTreeSet<String>,
}

/// How many of the searched parts one data server holds.
#[derive(Serialize)]
struct HolderReport {
    address: String,
    parts: usize,
}

/// What a request asks for in place of the content.
#[derive(Debug, Clone, Copy)]
pub(super) enum Wanted {
    /// The holders of the object's own blob. For a large object, that blob is only the manifest that lists its extents.
    Blob(Collect),
    /// The holders of the parts that contain the object's data.
    Parts,
    /// Whether a version has all its copies or shards.
    Redundancy,
}

impl Wanted {
    pub(super) fn by(request: &Request<'_>) -> Option<Self> {
        if request.is_at_s3_address() {
            return None;
        }
        let target = request.head.target;
        if wants_redundancy(target) {
            return Some(Self::Redundancy);
        }
        wanted_holders(target).map(Self::Blob).or_else(|| wants_holders_of_parts(target).then_some(Self::Parts))
    }
}

impl Service {
    pub(super) async fn locate(
        &self,
        path: ObjectPath,
        version: Option<VersionId>,
        wanted: Wanted,
    ) -> Result<Response, S3Error> {
        self.require_bucket(&path.bucket).await?;
        match wanted {
            Wanted::Blob(collect) => Ok(Response::Located(self.search(path, collect).await)),
            Wanted::Parts => self.holders_of_parts(path).await.map(Response::Reply),
            Wanted::Redundancy => self.redundancy_of(path, version).await.map(Response::Reply),
        }
    }

    /// Unlike a locate query, this works for old versions and delete markers, and covers every part.
    async fn redundancy_of(&self, path: ObjectPath, id: Option<VersionId>) -> Result<Reply, S3Error> {
        let number = self.number_of(&path, id.as_ref()).await?;
        let found = self.query(query::version(path.clone(), number)).await?;
        let found = found.ok_or_else(|| S3Error::new(ErrorCode::NoSuchKey))?;
        let mut copies = self.confirmed_copies(&found).await;
        if found.record.stored().is_some() {
            let (head, _) = self.look_at_version(&path, id.as_ref()).await?;
            for part in self.manifest(&path, &head).await?.as_deref().map(paths_of_parts).unwrap_or_default() {
                copies = match self.query(query::version(part, None)).await? {
                    Some(found) => copies.min(self.confirmed_copies(&found).await),
                    None => 0,
                };
            }
        }
        let Answer::Bucket(BucketAnswer::Redundancy(settings)) =
            self.ask_machine(CatalogAsk::Bucket(BucketRequest::Redundancy)).await?
        else {
            return Err(answer::unexpected());
        };
        let facts = self.host.store_facts();
        let setting = settings.for_blob(&path, &Properties::default(), facts.copies);
        let wanted_copies = setting.map_or(facts.copies, |setting| facts.copies.with_number(setting.copies()));
        Ok(json_reply(&VersionRedundancy {
            copies,
            wanted_copies: wanted_copies.among(facts.disks.len()),
            are_all_disks_online: facts.disks.iter().all(|disk| disk.is_online),
        }))
    }

    /// Counts the holders in the catalog that confirm that they have their copy or shard, and know of no damage to it.
    async fn confirmed_copies(&self, found: &Found) -> usize {
        let confirm = |holder: Holder| async move {
            let stored = [CommittedBlob { blob: holder.stored_id(found.record.blob), ..found.record.label() }];
            let held = self.host.ask_held(&holder.server, &stored).await?;
            held.contains(&stored[0].blob).then_some(holder)
        };
        let questions: Vec<_> = found.holders.iter().map(Holder::from_entry).map(confirm).collect();
        let confirmed: Vec<_> = join_all(questions).await.into_iter().flatten().collect();
        equivalent_copies(&confirmed)
    }

    async fn search(&self, path: ObjectPath, collect: Collect) -> ApiResponse {
        self.host.ask(VersionOperation::Locate { path, collect }).await
    }

    /// An object without a manifest is its only part.
    async fn holders_of_parts(&self, path: ObjectPath) -> Result<Reply, S3Error> {
        let (head, _) = self.look_at_version(&path, None).await?;
        let parts = self.manifest(&path, &head).await?.as_deref().map_or_else(|| [path].into(), paths_of_parts);
        let count = parts.len();
        let searched = parts.into_iter().step_by(count.div_ceil(MAX_SEARCHED).max(1));
        let searches: Vec<_> = searched.map(|part| self.search(part, Collect::All)).collect();
        let found: Vec<_> = futures_util::stream::iter(searches).buffer_unordered(CONCURRENT_SEARCHES).collect().await;
        let mut parts_by_server = BTreeMap::<String, usize>::new();
        let mut silent = BTreeSet::new();
        let mut copies = Vec::new();
        let mut codes = BTreeSet::new();
        for response in found {
            let (holders, unanswered) = match response {
                ApiResponse::AllLocated { holders, unanswered } => (holders, unanswered),
                ApiResponse::Refused(Refusal::NoCopy { failing }) => (Vec::new(), failing),
                ApiResponse::Refused(refusal) => return Err(S3Error::from(&refusal)),
                ApiResponse::Stored { .. }
                | ApiResponse::Removed
                | ApiResponse::Located(_)
                | ApiResponse::Version(_) => {
                    return Err(answer::unexpected());
                }
            };
            let holders: Vec<_> = holders.iter().map(|holder| Holder::from_entry(&holder.address)).collect();
            copies.push(equivalent_copies(&holders));
            codes.extend(holders.iter().filter_map(|holder| Some(holder.shard?.code().to_string())));
            let servers: BTreeSet<_> = holders.iter().map(|holder| holder.server.to_string()).collect();
            for server in servers {
                *parts_by_server.entry(server).or_default() += 1;
            }
            silent.extend(unanswered.iter().map(ToString::to_string));
        }
        Ok(json_reply(&PartsReport {
            parts: count,
            searched: copies.len(),
            fewest_copies: copies.iter().min().copied(),
            holders: parts_by_server.into_iter().map(|(address, parts)| HolderReport { address, parts }).collect(),
            unanswered: silent,
            codes,
        }))
    }
}

fn paths_of_parts(manifest: &Manifest) -> BTreeSet<ObjectPath> {
    let extents = manifest.parts().iter().flat_map(|part| &part.pieces);
    extents.filter_map(|extent| extent.name.path(&manifest.uploads().get(extent.upload)?.id)).collect()
}

fn json_reply(report: &impl Serialize) -> Reply {
    let head = Head::new(200).header("content-type", "application/json").header("cache-control", "no-store");
    Reply { head, body: json::to_bytes(report) }
}

/// The number of full copies that would survive as many disk failures as these holders do. If they have the blob in several forms,
/// the best form counts.
fn equivalent_copies(holders: &[Holder]) -> usize {
    let shards: BTreeSet<_> = holders.iter().filter_map(|holder| holder.shard).collect();
    let copies_for_code = |code: Code| {
        let present = code.shards().filter(|shard| shards.contains(shard)).count();
        // The minimum number of shards is worth one copy, and each further shard is worth one more.
        (present + 1).saturating_sub(code.data())
    };
    let copies = holders.iter().filter(|holder| holder.shard.is_none()).count();
    shards.iter().map(|shard| copies_for_code(shard.code())).fold(copies, usize::max)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn shards_count_as_the_copies_that_survive_as_much() {
        for (holders, copies) in [
            ("a:1 b:1", 2),
            ("a:1/2+1.0 b:1/2+1.0 c:1/2+2.1", 0),
            ("a:1/2+1.0 b:1/2+1.2", 1),
            ("a:1 a:1/2+1.0 b:1/2+1.1 c:1/2+1.2", 2),
        ] {
            let holders: Vec<Holder> = holders.split(' ').map(|holder| holder.parse().unwrap()).collect();
            assert_eq!(equivalent_copies(&holders), copies, "{holders:?}");
        }
    }
}
