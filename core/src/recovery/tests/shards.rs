//! Recoveries of coded blobs.

use super::*;
use crate::catalog::history::HistoryRequest;
use crate::catalog::interface::{
    Answer, BlobAnswer, BlobRequest, BucketAnswer, BucketRequest, Request, VersionRequest,
};
use crate::redundancy::erasure::{Holder, Settings, ShardNote};

const CODED: &str = "1/2+1.0 2/2+1.1 3/2+1.2";

/// Each word is the number of a server, with or without a shard. A recovery reads the servers 1 to 6.
fn entries(holders: &str) -> Vec<ServerAddress> {
    let entry = |word: &str| Holder::parse_entry(&format!("10.0.0.{}:22345{}", &word[..1], &word[1..])).unwrap();
    holders.split(' ').map(entry).collect()
}

/// What this holder stores of a blob.
fn stored_by(entry: &ServerAddress, whole: FoundCopy) -> FoundCopy {
    let Holder { server: on, shard } = Holder::from_entry(entry);
    let Some(shard) = shard else { return FoundCopy { on, ..whole } };
    let note = ShardNote { shard, size_bytes: whole.size_bytes, checksum: whole.checksum };
    let mut properties = whole.description.properties().clone();
    note.add_to(&mut properties).unwrap();
    let (blob, size_bytes, checksum) =
        (whole.blob.of_shard(shard), note.layout().shard_bytes(), Checksum::new([9; 32]));
    ShardNote::set_own_checksum(&mut properties, checksum).unwrap();
    FoundCopy { on, blob, size_bytes, checksum, description: whole.description.with_properties(properties), ..whole }
}

impl Store {
    fn with_object(holders: &str) -> Self {
        let store = Self::with_bucket();
        store.put(path(), "body".into());
        store.convert(holders);
        store
    }

    /// Gives the object these holders, on the data servers and in the catalog.
    fn convert(&self, holders: &str) {
        let Found { record, holders: former } = self.found(path());
        self.move_blob(record.blob, former, holders);
    }

    fn move_blob(&self, blob: BlobId, gone: Vec<ServerAddress>, holders: &str) {
        let (whole, held) = (self.blobs.lock().unwrap()[&blob].0.clone(), entries(holders));
        self.converted.lock().unwrap().insert(blob, held.iter().map(|entry| stored_by(entry, whole.clone())).collect());
        self.answer(Request::Blob(BlobRequest::NoteHolders { blob, held: Vec::new(), gone }));
        self.answer(Request::Blob(BlobRequest::NoteHolders { blob, held, gone: Vec::new() }));
    }

    /// Changes what the data servers hold of the object, which was converted.
    fn change_disks(&self, change: impl FnOnce(&mut [FoundCopy])) {
        change(self.converted.lock().unwrap().get_mut(&self.found(path()).record.blob).unwrap());
    }
}

#[test]
fn a_catalog_gets_the_holders_of_any_form_after_any_other() {
    let forms = ["1 2", "2 3", CODED, "1/2+1.1 2/2+1.0 4/2+1.2", "1/2+1.2 1/3+1.0 4 4/3+1.3"];
    for (from, to) in forms.into_iter().flat_map(|from| forms.map(|to| (from, to))) {
        for way in ["lost", "restored", "accepted"] {
            let store = Store::with_object(from);
            let record = store.found(path()).record;
            store.set_back(|| store.convert(to));
            if way == "lost" {
                store.lose_catalog();
            }
            match way {
                "accepted" => at_once(store.survey(false).unwrap().accept(CatalogId::new(98))).unwrap(),
                _ => store.recover(),
            }
            assert_eq!(store.found(path()), Found { record, holders: entries(to) }, "{way}: {from} to {to}");
            assert_eq!(*store.without_copy.lock().unwrap(), []);
        }
    }
}

#[test]
fn a_catalog_gets_the_holders_of_a_kept_version() {
    for to in ["2 3", CODED] {
        for way in ["restored", "accepted"] {
            let store = Store::with_bucket();
            let length = Duration::from_secs(86_400);
            store.logged(HistoryRequest::SetWindow { bucket: bucket(), length, at_once: false }.into());
            store.put(path(), "kept".into());
            store.convert("1 2");
            let blob = store.found(path()).record.blob;
            store.put(path(), "live".into());
            store.set_back(|| store.move_blob(blob, entries("1 2"), to));
            match way {
                "accepted" => at_once(store.survey(false).unwrap().accept(CatalogId::new(98))).unwrap(),
                _ => store.recover(),
            }
            let kept = store.fetch(query::history::find_kept(vec![blob])).unwrap();
            assert_eq!(kept[0].row.held.holders, entries(to), "{way}");
        }
    }
}

#[test]
fn a_backup_from_the_middle_of_a_move_loses_the_old_holder() {
    for (during, after) in [("1 2 3", "2 3"), ("1/2+1.0 2/2+1.1 3/2+1.2 4/2+1.1", "1/2+1.0 3/2+1.2 4/2+1.1")] {
        let store = Store::with_object(during);
        store.set_back(|| store.convert(after));
        store.recover();
        assert_eq!(store.found(path()).holders, entries(after));
    }
}

#[test]
fn a_catalog_in_use_only_gains_holders() {
    let store = Store::with_object("4");
    store.set_back(|| store.convert(CODED));
    let both = format!("{CODED} 4");
    for (is_dry_run, moved, holders) in [(true, 1, "4"), (false, 1, &both), (false, 0, &both)] {
        assert_eq!(at_once(store.begin(false).unwrap().add_holders(is_dry_run)), Ok(moved));
        assert_eq!(store.found(path()).holders, entries(holders));
    }
}

#[test]
fn a_retired_copy_counts_again_if_its_successors_are_gone_and_unread_servers_stay_listed() {
    let store = Store::with_object("1 2/2+1.0 3/2+1.1 7/2+1.2");
    let (blob, by) = (store.found(path()).record.blob, Incarnation::new(7));
    store.answer(Request::Blob(BlobRequest::ClaimRepair { blob, by, lasting: Duration::ZERO }));
    let retire = Request::Blob(BlobRequest::Retire { blob, by, server: server(), keep: entries("2/2+1.0 3/2+1.1") });
    assert_eq!(store.answer(retire), Answer::Blob(BlobAnswer::Retired(true)));
    store.set_back(|| store.convert("1"));
    store.recover();
    assert_eq!(store.found(path()).holders, entries("1 7/2+1.2"));
}

#[test]
fn an_upload_without_a_label_replaces_an_object_only_if_it_can_be_read() {
    for (holders, is_readable) in
        [("1/2+1.0 3/2+1.2", true), ("1/2+1.0", false), ("1/2+1.0 2/2+1.0", false), ("1/2+1.0 2/2+2.1", false)]
    {
        let store = Store::with_object(CODED);
        store.set_back(|| {
            store.put(path(), "longer".into());
            store.convert(holders);
            store.change_disks(|shards| shards.iter_mut().for_each(|shard| shard.label = None));
        });
        for _ in 0..2 {
            store.recover();
            assert_eq!(store.object().size_bytes, if is_readable { 6 } else { 4 }, "{holders}");
            store.lose_catalog();
        }
    }
}

#[test]
fn an_upload_whose_other_shards_may_be_on_unread_servers_comes_back_unless_that_costs_a_version() {
    for (older, size_bytes) in [("deleted", 6), ("versioned", 6), ("found", 4), ("unread", 4)] {
        let store = Store::with_object(if older == "unread" { "7" } else { CODED });
        if older == "versioned" {
            store.logged(Request::Bucket(BucketRequest::SetVersioning {
                bucket: bucket(),
                versioning: Versioning::Enabled,
            }));
        } else if older != "found" {
            store.converted.lock().unwrap().values_mut().for_each(Vec::clear);
        }
        store.set_back(|| {
            store.put(path(), "longer".into());
            store.convert("1/2+1.0");
            store.change_disks(|shards| shards[0].label = None);
        });
        let mut survey = store.survey(false).unwrap();
        survey.options.lacks_servers = true;
        mend(survey);
        assert_eq!(store.object().size_bytes, size_bytes, "{older}");
    }
}

#[test]
fn what_was_overwritten_since_a_backup_goes_although_one_of_its_disks_is_lost() {
    let store = Store::with_object("1 2 7");
    store.set_back(|| {
        store.put(path(), "later".into());
        store.logged(Request::Bucket(BucketRequest::List));
        store.collect();
    });
    let mut survey = store.survey(false).unwrap();
    survey.options.lacks_servers = true;
    mend(survey);
    assert_eq!((store.versions_of(path()).len(), store.object().size_bytes), (1, 5));
}

#[test]
fn a_version_with_too_few_shards_keeps_them_and_is_reported() {
    let store = Store::with_object("2/2+1.1");
    let before = store.found(path());
    for _ in 0..2 {
        store.recover();
        assert_eq!((store.found(path()), store.without_copy.lock().unwrap().pop()), (before.clone(), Some(path())));
        store.lose_catalog();
    }
}

#[test]
fn shards_that_do_not_fit_their_notes_or_their_blob_are_no_holders() {
    let store = Store::with_object("1");
    let whole = store.blobs.lock().unwrap()[&store.found(path()).record.blob].0.clone();
    store.set_back(|| store.convert("1/2+4.0 2/2+4.1 3/2+4.2 4/2+4.3 5/2+4.4 6/2+4.5"));
    store.change_disks(|shards| {
        shards[2].size_bytes += 64;
        shards[3].description = shards[0].description.clone();
        shards[4].description = whole.description.clone();
        shards[5] = stored_by(&entries("6/2+4.5")[0], FoundCopy { checksum: Checksum::new([3; 32]), ..whole });
    });
    for _ in 0..2 {
        store.recover();
        assert_eq!(store.found(path()).holders, entries("1/2+4.0 2/2+4.1"));
        store.lose_catalog();
    }
}

#[test]
fn a_coded_blob_comes_back_shared_and_locked() {
    let (store, mut expected) = (Store::with_object("1"), Vec::new());
    store.set_back(|| {
        store.convert(CODED);
        store.logged(lock(LockChange::LegalHold(true)));
        let part = store.share();
        store.convert("4/2+1.0 5/2+1.1 6/2+1.2");
        expected.extend([path(), part].map(|path| (path.clone(), store.found(path))));
    });
    for _ in 0..2 {
        store.recover();
        expected.iter().for_each(|(path, found)| assert_eq!(store.found(path.clone()), *found));
        let remove = Request::Version(VersionRequest::Remove { path: path(), version: Version::FIRST });
        assert_eq!(store.answer(remove), Answer::Locked);
        store.lose_catalog();
    }
}

#[test]
fn the_log_has_both_settings_of_redundancy() {
    let store = Store::with_bucket();
    store.set_back(|| {
        let (name, value) = (Settings::OF_CLUSTER.parse().unwrap(), "4+2".parse().ok());
        store.logged(Request::Bucket(BucketRequest::SetSetting { bucket: Bucket::objects(), name, value }));
        store.logged(set(Settings::OF_BUCKET, Some("3")));
    });
    for _ in 0..2 {
        store.recover();
        let answer = store.answer(Request::Bucket(BucketRequest::Redundancy));
        let Answer::Bucket(BucketAnswer::Redundancy(settings)) = answer else { panic!("{answer:?}") };
        assert_eq!(
            (settings.cluster, settings.buckets.get(&bucket()).copied()),
            ("4+2".parse().ok(), "3".parse().ok())
        );
        store.lose_catalog();
    }
}
