//! Caches recently used manifests, so that a client that reads many ranges of a large object does not load its manifest each time.

use alloc::collections::VecDeque;
use alloc::sync::Arc;

use crate::base::checksum::Checksum;
use crate::s3::manifest::Manifest;

/// The most memory for all kept manifests together, in bytes. An object with 10,000 parts takes about 1 MB.
const MAX_KEPT_BYTES: usize = 16 << 20;

/// The most manifests that are kept. They are searched one after the other.
const MAX_KEPT: usize = 128;

/// The cached manifests, with the most recently used one first.
#[derive(Debug, Default)]
pub(in crate::s3_service) struct Manifests(VecDeque<CachedManifest>);

#[derive(Debug)]
pub(super) struct CachedManifest {
    /// The checksum of the manifest's text.
    checksum: Checksum,
    manifest: Arc<Manifest>,
    bytes: usize,
}

impl CachedManifest {
    pub(super) fn new(checksum: Checksum, manifest: Arc<Manifest>) -> Self {
        let extents: usize = manifest.parts().iter().map(|part| size_of_val(&*part.pieces)).sum();
        let uploads: usize =
            manifest.uploads().iter().map(|upload| size_of_val(upload) + upload.id.as_str().len()).sum();
        Self { checksum, bytes: size_of_val(manifest.parts()) + extents + uploads, manifest }
    }
}

impl Manifests {
    pub(super) fn find(&mut self, checksum: Checksum) -> Option<Arc<Manifest>> {
        let at = self.0.iter().position(|kept| kept.checksum == checksum)?;
        let found = self.0.remove(at)?;
        let manifest = Arc::clone(&found.manifest);
        self.0.push_front(found);
        Some(manifest)
    }

    pub(super) fn keep(&mut self, new: CachedManifest) {
        self.0.retain(|kept| kept.checksum != new.checksum);
        self.0.push_front(new);
        while self.0.len() > MAX_KEPT || self.0.iter().map(|kept| kept.bytes).sum::<usize>() > MAX_KEPT_BYTES {
            self.0.pop_back();
        }
    }
}

#[cfg(test)]
mod tests {
    use alloc::format;
    use alloc::string::String;

    use super::*;

    fn manifest(parts: usize) -> Arc<Manifest> {
        let upload = format!("upload {:048x} 1\n", 7);
        let parts = (1..=parts).map(|number| format!("part {number}\npiece 0 {number:05}/{number:016x} 0 1\n"));
        Arc::new(format!("lode-pieces 1\n{upload}{}", parts.collect::<String>()).parse().unwrap())
    }

    #[test]
    fn the_manifests_that_were_used_last_are_kept() {
        let mut manifests = Manifests::default();
        let small = manifest(1);
        let number = |number: usize| Checksum::new([u8::try_from(number).unwrap(); 32]);
        for at in 0..=MAX_KEPT {
            manifests.keep(CachedManifest::new(number(at), Arc::clone(&small)));
            assert!(manifests.find(number(0)).is_some(), "{at}");
        }
        assert_eq!(manifests.find(number(1)), None);
        assert_eq!(manifests.find(number(MAX_KEPT)), Some(small));
        let large = manifest(10_000);
        for at in 0..40 {
            manifests.keep(CachedManifest::new(number(at), Arc::clone(&large)));
        }
        assert!((8..40).contains(&manifests.0.len()), "{}", manifests.0.len());
        assert_eq!(manifests.0.front().unwrap().checksum, number(39));
    }
}
