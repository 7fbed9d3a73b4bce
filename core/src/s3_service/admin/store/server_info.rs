//! Describes the store for `mc admin info`.
//!
//! MinIO divides its drives into pools and erasure sets. Lode appears as one server with one pool, whose only set has all disks.

use alloc::collections::BTreeMap;
use alloc::string::{String, ToString as _};
use alloc::vec::Vec;

use serde::Serialize;
use serde_json::Value;

use super::totals;
use crate::base::json::to_value;
use crate::base::time::Instant;
use crate::catalog::query;
use crate::cluster::wire::SoftwareVersion;
use crate::s3_service::admin::{Admin, Failure};
use crate::s3_service::{DiskFacts, StoreFacts};

#[derive(Serialize)]
struct StoreInfo<'a> {
    mode: &'static str,
    #[serde(rename = "deploymentID")]
    deployment_id: String,
    buckets: Count,
    objects: Count,
    versions: Count,
    deletemarkers: Count,
    usage: Usage,
    backend: Backend,
    servers: [Server<'a>; 1],
    /// The erasure sets, by the index of their pool and then by their own index.
    pools: BTreeMap<&'static str, BTreeMap<&'static str, ErasureSet>>,
}

#[derive(Serialize)]
struct Count {
    count: u64,
}

#[derive(Serialize)]
struct Usage {
    size: u64,
}

#[derive(Serialize)]
#[serde(rename_all = "camelCase")]
struct Backend {
    backend_type: &'static str,
    online_disks: usize,
    offline_disks: usize,
    #[serde(rename = "standardSCParity")]
    standard_parity: usize,
    total_sets: [usize; 1],
    total_drives_per_set: [usize; 1],
}

#[derive(Serialize)]
#[serde(rename_all = "camelCase")]
struct Server<'a> {
    state: &'static str,
    endpoint: &'a str,
    /// In seconds.
    uptime: u64,
    version: String,
    edition: &'static str,
    /// The state of each server, by its endpoint.
    network: BTreeMap<&'a str, &'static str>,
    pool_number: usize,
    pool_numbers: [usize; 1],
    drives: Vec<Drive<'a>>,
}

#[derive(Serialize)]
struct Drive<'a> {
    endpoint: &'a str,
    path: &'a str,
    uuid: &'a str,
    state: &'static str,
    totalspace: u64,
    usedspace: u64,
    availspace: u64,
    pool_index: usize,
    set_index: usize,
    disk_index: usize,
}

#[derive(Serialize)]
#[serde(rename_all = "camelCase")]
struct ErasureSet {
    id: usize,
    raw_usage: u64,
    raw_capacity: u64,
    usage: u64,
    objects_count: u64,
    versions_count: u64,
    delete_markers_count: u64,
}

impl Admin<'_> {
    pub(in crate::s3_service::admin) async fn describe_store(&self) -> Result<Value, Failure> {
        let sizes = self.service.bucket_usage().await?;
        let StoreFacts { parity, disks, .. } = self.service.host.store_facts();
        let endpoint = self.request.authority().unwrap_or_default();
        let deployment_id = self.service.query(query::catalog_status()).await?.id.to_string();

        let total = totals(&sizes);
        let capacity = disks.iter().map(|disk| disk.total_bytes).fold(0, u64::saturating_add);
        let free = disks.iter().map(|disk| disk.free_bytes).fold(0, u64::saturating_add);
        let online_disks = disks.iter().filter(|disk| disk.is_online).count();
        let backend = Backend {
            backend_type: "Erasure",
            online_disks,
            offline_disks: disks.len() - online_disks,
            standard_parity: parity,
            total_sets: [1],
            total_drives_per_set: [disks.len()],
        };
        let server = Server {
            state: "online",
            endpoint: &endpoint,
            uptime: (self.service.host.now() - Instant::START).as_secs(),
            version: SoftwareVersion::of_this_crate().to_string(),
            edition: "",
            network: BTreeMap::from([(endpoint.as_str(), "online")]),
            pool_number: 1,
            pool_numbers: [1],
            drives: disks.iter().enumerate().map(|(index, disk)| describe_drive(index, disk)).collect(),
        };
        let set = ErasureSet {
            id: 0,
            raw_usage: capacity.saturating_sub(free),
            raw_capacity: capacity,
            usage: total.bytes,
            objects_count: total.objects,
            versions_count: total.versions,
            delete_markers_count: total.delete_markers,
        };
        let pool = BTreeMap::from([("0", set)]);
        Ok(to_value(&StoreInfo {
            mode: "online",
            deployment_id,
            buckets: Count { count: sizes.len() as u64 },
            objects: Count { count: total.objects },
            versions: Count { count: total.versions },
            deletemarkers: Count { count: total.delete_markers },
            usage: Usage { size: total.bytes },
            backend,
            servers: [server],
            pools: BTreeMap::from([("0", pool)]),
        }))
    }
}

fn describe_drive(disk_index: usize, disk: &DiskFacts) -> Drive<'_> {
    Drive {
        endpoint: &disk.path,
        path: &disk.path,
        uuid: &disk.id,
        state: if disk.is_online { "ok" } else { "offline" },
        totalspace: disk.total_bytes,
        usedspace: disk.total_bytes.saturating_sub(disk.free_bytes),
        availspace: disk.free_bytes,
        pool_index: 0,
        set_index: 0,
        disk_index,
    }
}
