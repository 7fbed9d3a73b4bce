//! Objects in a cluster with short upkeep intervals, and checks of their copies.

use std::collections::{BTreeMap, BTreeSet};

use lode_tests::base::{content, wait};
use lode_tests::cluster::Cluster;
use lode_tests::http::{self, Request};
use lode_tests::peers::broker::Broker;
use lode_tests::upkeep::{LIMIT, held, hurried};

/// Two API servers that share a catalog, and six data servers. Objects have three copies.
pub(crate) struct Stage {
    pub(crate) cluster: Cluster,
    /// The body of each object, by key.
    pub(crate) objects: BTreeMap<String, Vec<u8>>,
}

impl Stage {
    pub(crate) fn new() -> Self {
        let cluster = hurried(&Broker::shared().vhost(), None, 6);
        Self { cluster, objects: BTreeMap::new() }
    }

    /// Stores this many objects of 1 byte to 256 KiB.
    pub(crate) fn put(&mut self, objects: usize) {
        self.put_of_sizes(objects, |number| 1 << (number % 19));
    }

    pub(crate) fn put_of_sizes(&mut self, objects: usize, size_bytes: fn(usize) -> usize) {
        for number in 0..objects {
            let key = format!("object-{number}");
            let body = content::bytes(&key, size_bytes(number));
            let api = self.cluster.apis[number % 2].address;
            let _ = http::put(api, &format!("/objects/{key}"), &body).expect(200);
            self.objects.insert(key, body);
        }
    }

    /// Checks that both API servers return each object as it was stored.
    pub(crate) fn assert_readable(&self) {
        for (key, body) in &self.objects {
            for api in &self.cluster.apis {
                let got = http::get(api.address, &format!("/objects/{key}")).expect(200).body;
                content::assert_same(&got, body, key);
            }
        }
    }

    /// Maps each blob's id to the indexes of the data servers that hold it.
    pub(crate) fn held(&self) -> BTreeMap<String, BTreeSet<usize>> {
        held(&self.cluster)
    }

    /// Waits until each object has three copies on live servers and the data servers hold nothing else.
    pub(crate) fn wait_until_whole(&self, live: &[usize]) {
        let live: BTreeSet<usize> = live.iter().copied().collect();
        let told = || {
            self.held().values().map(BTreeSet::len).fold(BTreeMap::<usize, usize>::new(), |mut by, copies| {
                *by.entry(copies).or_default() += 1;
                by
            })
        };
        let what = format!("{} blobs have three copies each", self.objects.len());
        wait::until_true(LIMIT, &what, || {
            let held = self.held();
            let is_whole = held.len() == self.objects.len()
                && held.values().all(|on| on.intersection(&live).count() == 3 && on.len() == 3)
                && self.copies_are_sound();
            if !is_whole {
                println!("blobs by copies: {:?}", told());
            }
            is_whole
        });
    }

    /// Reads each copy from its data server and checks that it has the content of an object. Returns false if a copy
    /// cannot be served, because it is damaged and not yet removed.
    fn copies_are_sound(&self) -> bool {
        let contents: BTreeSet<&Vec<u8>> = self.objects.values().collect();
        let copies =
            self.held().into_iter().flat_map(|(blob, on)| on.into_iter().map(move |index| (blob.clone(), index)));
        copies.into_iter().all(|(blob, index)| {
            let got = self.cluster.datas[index].get(&format!("/objects/{blob}"));
            let is_sound = got.status() == 200;
            let is_right = !is_sound || contents.contains(&got.body);
            assert!(is_right, "what data server {index} holds as {blob} is none of the objects");
            is_sound
        })
    }

    /// What an API server reports about the upkeep.
    pub(crate) fn upkeep(&self, api: usize) -> serde_json::Value {
        http::get(self.cluster.apis[api].address, "/cluster").expect(200).json()["upkeep"].clone()
    }

    /// Sends a request without a body through an API server. Returns the status.
    pub(crate) fn send(&self, method: &str, target: &str) -> u16 {
        let request = Request { method, target, ..Request::default() };
        http::request(self.cluster.apis[0].address, &request).expect("an answer").status()
    }
}
