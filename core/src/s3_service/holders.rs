//! Tells a client that may read an object which data servers hold it. Clients at the S3 address cannot ask this.

use alloc::collections::{BTreeMap, BTreeSet};
use alloc::string::{String, ToString};
use alloc::vec::Vec;

use futures_util::StreamExt as _;
use serde_json::json;

use super::{Head, Reply, Request, Response, Service, answer};
use crate::api_server::messages::ApiResponse;
use crate::api_server::messages::versions::VersionOperation;
use crate::cluster::locate::Collect;
use crate::http::refusal::Refusal;
use crate::object::ObjectPath;
use crate::redundancy::erasure::{Code, Holder};
use crate::routes::s3_passage::{wanted_holders, wants_holders_of_parts};
use crate::s3::error::S3Error;

/// Each part is a search in the whole cluster. Of an object with more parts, at most so many are searched, evenly spaced.
const MAX_SEARCHED: usize = 400;
const AT_A_TIME: usize = 64;

/// What a request asks for in place of the content.
#[derive(Debug, Clone, Copy)]
pub(super) enum Wanted {
    /// The holders of the object's own blob. That of an object of extents only lists them.
    Blob(Collect),
    Parts,
}

impl Wanted {
    pub(super) fn by(request: &Request<'_>) -> Option<Self> {
        let target = (!request.is_at_s3_address()).then_some(request.head.target)?;
        wanted_holders(target).map(Self::Blob).or_else(|| wants_holders_of_parts(target).then_some(Self::Parts))
    }
}

impl Service {
    pub(super) async fn locate(&self, path: ObjectPath, wanted: Wanted) -> Result<Response, S3Error> {
        self.require_bucket(&path.bucket).await?;
        match wanted {
            Wanted::Blob(collect) => Ok(Response::Located(self.search(path, collect).await)),
            Wanted::Parts => self.holders_of_parts(path).await.map(Response::Reply),
        }
    }

    async fn search(&self, path: ObjectPath, collect: Collect) -> ApiResponse {
        self.host.ask(VersionOperation::Locate { path, collect }).await
    }

    /// An object without a manifest is its only part.
    async fn holders_of_parts(&self, path: ObjectPath) -> Result<Reply, S3Error> {
        let (head, _) = self.look_at_version(&path, None).await?;
        let parts: BTreeSet<ObjectPath> = match self.manifest(&path, &head).await? {
            Some(manifest) => {
                let extents = manifest.parts().iter().flat_map(|part| &part.pieces);
                extents.filter_map(|extent| extent.name.path(&manifest.uploads().get(extent.upload)?.id)).collect()
            }
            None => [path].into(),
        };
        let count = parts.len();
        let searched = parts.into_iter().step_by(count.div_ceil(MAX_SEARCHED).max(1));
        let searches: Vec<_> = searched.map(|part| self.search(part, Collect::All)).collect();
        let found: Vec<_> = futures_util::stream::iter(searches).buffer_unordered(AT_A_TIME).collect().await;
        let (mut held, mut silent, mut copies) = (BTreeMap::<String, usize>::new(), BTreeSet::new(), Vec::new());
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
            let holders: Vec<_> = holders.iter().map(|holder| Holder::of(&holder.address)).collect();
            copies.push(as_copies(&holders));
            codes.extend(holders.iter().filter_map(|holder| Some(holder.shard?.code().to_string())));
            let servers: BTreeSet<_> = holders.iter().map(|holder| holder.server.to_string()).collect();
            servers.into_iter().for_each(|server| *held.entry(server).or_default() += 1);
            silent.extend(unanswered.iter().map(ToString::to_string));
        }
        let holders: Vec<_> =
            held.iter().map(|(address, parts)| json!({ "address": address, "parts": parts })).collect();
        let mut report = json!({
            "parts": count, "searched": copies.len(), "fewest_copies": copies.iter().min(), "holders": holders,
            "unanswered": silent,
        });
        if !codes.is_empty() {
            report["codes"] = json!(codes);
        }
        let head = Head::new(200).header("content-type", "application/json").header("cache-control", "no-store");
        Ok(Reply { head, body: report.to_string().into_bytes() })
    }
}

/// How many copies survive as much as the best form that these holders have.
fn as_copies(holders: &[Holder]) -> usize {
    let shards: BTreeSet<_> = holders.iter().filter_map(|holder| holder.shard).collect();
    let of_code =
        |code: Code| (code.shards().filter(|shard| shards.contains(shard)).count() + 1).saturating_sub(code.data());
    let copies = holders.iter().filter(|holder| holder.shard.is_none()).count();
    shards.iter().map(|shard| of_code(shard.code())).fold(copies, usize::max)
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
            assert_eq!(as_copies(&holders), copies, "{holders:?}");
        }
    }
}
