//! Adds settings to a catalog, or replaces its own.

use std::collections::BTreeMap;

use lode_core::catalog::history::{self, Window};
use lode_core::catalog::interface::{Answer, BucketRequest, RecoveryRequest, Request};
use lode_core::catalog::{BucketRecord, BucketSettings, KeyAnswer, KeyRequest, SettingName, SettingValue, query};

use super::{Settings, SettingsError};
use crate::catalog::Catalog;

/// What an import has changed.
#[derive(Debug, Default, PartialEq, Eq)]
pub struct Imported {
    /// The number of keys that were added.
    pub keys: usize,
    /// Keys that are there with another secret or other rights, and stay as they are.
    pub other_keys: Vec<String>,
    /// The number of buckets that were added or changed.
    pub buckets: usize,
    /// Buckets that keep more old versions than the settings say.
    pub keep_more: Vec<String>,
    /// Buckets that keep fewer old versions than before, so that some are deleted.
    pub lowered: Vec<String>,
    /// Buckets that have no Object Lock, although the settings say so, because their versioning is suspended.
    pub unlocked: Vec<String>,
}

/// What happens to a bucket that keeps more old versions than the settings say.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Surplus {
    Stays,
    Goes,
}

/// Adds what is missing. It removes nothing, unless surplus old versions are to go.
///
/// # Errors
/// If the catalog fails.
pub async fn import(catalog: &dyn Catalog, settings: &Settings, surplus: Surplus) -> Result<Imported, SettingsError> {
    let mut imported = Imported::default();
    for key in &settings.keys {
        match catalog.query(query::access_keys(Some(key.id.clone()))).await?.first() {
            Some(there) if there.is_same(key) => {}
            Some(_) => imported.other_keys.push(key.id.to_string()),
            None => {
                change(catalog, Request::AccessKey(KeyRequest::Add(key.clone()))).await?;
                imported.keys += 1;
            }
        }
    }
    for wanted in &settings.buckets {
        let BucketRecord { bucket, retention, .. } = &wanted.record;
        let before = catalog.query(query::bucket_settings(bucket.clone())).await?;
        // A client of S3 may have enabled versioning after the export. Its versions are not surplus.
        let is_newer =
            |before: &BucketSettings| before.record.versioning.is_some() && wanted.record.versioning.is_none();
        let keeps_surplus = before.as_ref().is_some_and(|before| surplus == Surplus::Stays || is_newer(before));
        add_to_bucket(catalog, wanted, keeps_surplus).await?;
        let after = catalog.query(query::bucket_settings(bucket.clone())).await?;
        if before
            .as_ref()
            .zip(after.as_ref())
            .is_some_and(|(before, after)| after.record.retention < before.record.retention)
        {
            imported.lowered.push(bucket.to_string());
        }
        if after.as_ref().is_some_and(|after| after.record.retention > *retention) {
            imported.keep_more.push(bucket.to_string());
        }
        if wanted.record.lock.is_some() && after.as_ref().is_some_and(|after| after.record.lock.is_none()) {
            imported.unlocked.push(bucket.to_string());
        }
        imported.buckets += usize::from(before != after);
    }
    Ok(imported)
}

/// Gives a catalog that was restored from a backup these later settings: its other keys, and other settings of these buckets,
/// are removed. No bucket is deleted, none keeps fewer old versions, and none loses its locks or a part of its undo window.
///
/// # Errors
/// If the catalog fails.
pub async fn replace(catalog: &dyn Catalog, settings: &Settings) -> Result<(), SettingsError> {
    let wanted: BTreeMap<_, _> = settings.keys.iter().map(|key| (&key.id, key)).collect();
    for key in catalog.query(query::access_keys(None)).await? {
        let request = match wanted.get(&key.id).filter(|wanted| wanted.is_equivalent(&key)) {
            Some(wanted) if wanted.is_enabled == key.is_enabled => continue,
            Some(wanted) => KeyRequest::Enable { id: key.id, is_enabled: wanted.is_enabled },
            None => KeyRequest::Remove { id: key.id },
        };
        change(catalog, Request::AccessKey(request)).await?;
    }
    for wanted @ BucketSettings { record, values, .. } in &settings.buckets {
        let Some(there) = catalog.query(query::bucket_settings(record.bucket.clone())).await? else { continue };
        let mode = |record: &BucketRecord| record.versioning.map(|versioning| versioning.mode);
        if let Some((_, versioning)) = mode(&there.record).zip(mode(record)).filter(|(there, wanted)| there != wanted) {
            change_bucket(
                catalog,
                Request::Bucket(BucketRequest::SetVersioning { bucket: record.bucket.clone(), versioning }),
            )
            .await?;
        }
        lengthen_window(catalog, &there, wanted).await?;
        for (name, _) in plain_values(&there).filter(|(name, value)| values.get(*name) != Some(*value)) {
            let (bucket, name, value) = (record.bucket.clone(), name.clone(), values.get(name).cloned());
            change_bucket(catalog, Request::Bucket(BucketRequest::SetSetting { bucket, name, value })).await?;
        }
    }
    import(catalog, settings, Surplus::Stays).await.map(drop)
}

/// Adds what the bucket lacks. `keeps_surplus` says whether it goes on to keep more old versions than wanted.
async fn add_to_bucket(
    catalog: &dyn Catalog,
    wanted: &BucketSettings,
    keeps_surplus: bool,
) -> Result<(), SettingsError> {
    let BucketRecord { bucket, created, versioning, retention, .. } = wanted.record.clone();
    // If the bucket was created again since the export, it keeps its own time, which is later.
    // A bucket with a window always keeps its time, because that names its history.
    let has_window =
        catalog.query(query::bucket_settings(bucket.clone())).await?.as_ref().and_then(Window::from_settings).is_some();
    let created = created.filter(|_| !has_window);
    change(catalog, Request::Recovery(RecoveryRequest::RestoreBucket { bucket: bucket.clone(), created })).await?;
    if let Some(versioning) = versioning {
        change(catalog, Request::Recovery(RecoveryRequest::RestoreVersioning { bucket: bucket.clone(), versioning }))
            .await?;
    }
    let now = catalog.query(query::bucket_settings(bucket.clone())).await?.ok_or(SettingsError::Changed)?;
    if !has_window {
        lengthen_window(catalog, &now, wanted).await?;
    }
    let retention = if keeps_surplus { retention.max(now.record.retention) } else { retention };
    if retention != now.record.retention {
        change_bucket(catalog, Request::Bucket(BucketRequest::SetRetention { bucket: bucket.clone(), retention }))
            .await?;
    }
    for (name, value) in plain_values(wanted).filter(|(name, _)| !now.values.contains_key(*name)) {
        let (bucket, name, value) = (bucket.clone(), name.clone(), Some(value.clone()));
        change_bucket(catalog, Request::Bucket(BucketRequest::SetSetting { bucket, name, value })).await?;
    }
    Ok(())
}

/// All settings but the window. That also says since when the history is whole, which is not true of another catalog.
fn plain_values(settings: &BucketSettings) -> impl Iterator<Item = (&SettingName, &SettingValue)> {
    settings.values.iter().filter(|(name, _)| name.as_str() != history::SETTING)
}

async fn lengthen_window(
    catalog: &dyn Catalog,
    there: &BucketSettings,
    wanted: &BucketSettings,
) -> Result<(), SettingsError> {
    let length_of = |settings| Window::from_settings(settings).map(|window| window.length);
    let Some(length) = length_of(wanted).filter(|length| Some(*length) > length_of(there)) else { return Ok(()) };
    let set = catalog.query(query::history::set_window(there.record.bucket.clone(), length, false)).await?;
    set.map_err(|_| SettingsError::Changed)
}

async fn change(catalog: &dyn Catalog, request: Request) -> Result<(), SettingsError> {
    let changed = catalog.execute(request).await?;
    let is_done = matches!(changed, Answer::Done | Answer::AccessKey(KeyAnswer::Done));
    if is_done { Ok(()) } else { Err(SettingsError::Changed) }
}

/// Changes a bucket, unless Object Lock forbids it: a bucket with locks keeps old versions, and needs versioning.
async fn change_bucket(catalog: &dyn Catalog, request: Request) -> Result<(), SettingsError> {
    let changed = catalog.execute(request).await?;
    if matches!(changed, Answer::Done | Answer::Locked) { Ok(()) } else { Err(SettingsError::Changed) }
}

#[cfg(test)]
mod tests {
    use lode_core::auth::access_key::{AccessKey, SecretKey};
    use lode_core::base::time::WallTime;
    use lode_core::catalog::Versioning;
    use lode_core::catalog::interface::{BucketRequest, Request};
    use lode_core::object::{Bucket, Retention};

    use super::*;
    use crate::catalog::MemoryCatalog;

    fn photos() -> Bucket {
        "photos".parse().unwrap()
    }

    fn set(catalog: &MemoryCatalog, requests: Vec<Request>) {
        for request in requests {
            smol::block_on(catalog.execute(request)).unwrap();
        }
    }

    fn setting(name: &str, value: &str) -> Request {
        let (name, value) = (name.parse().unwrap(), Some(value.parse().unwrap()));
        Request::Bucket(BucketRequest::SetSetting { bucket: photos(), name, value })
    }

    /// A catalog with a key and a bucket that have something to lose.
    fn full() -> MemoryCatalog {
        let catalog = MemoryCatalog::new();
        let access = "rights=read-only&bucket=photos".parse().unwrap();
        let key = AccessKey::new("LODE1".parse().unwrap(), SecretKey::new("a-secret\"".into()), "é".into(), access);
        let (bucket, id) = (photos(), "LODE1".parse().unwrap());
        set(
            &catalog,
            vec![
                Request::AccessKey(KeyRequest::Add(key.unwrap())),
                Request::AccessKey(KeyRequest::Enable { id, is_enabled: false }),
                Request::Bucket(BucketRequest::Create { bucket: bucket.clone() }),
                Request::Bucket(BucketRequest::SetVersioning {
                    bucket: bucket.clone(),
                    versioning: Versioning::Suspended,
                }),
                Request::Bucket(BucketRequest::SetRetention { bucket, retention: Retention::Old(7) }),
                setting("cors", "<a/>\n"),
                setting("quota", "1024"),
            ],
        );
        catalog
    }

    #[test]
    fn an_empty_catalog_gets_all_back() {
        let settings = smol::block_on(Settings::read(&full())).unwrap();
        let text = settings.to_text();
        let new = MemoryCatalog::new();
        let add = || smol::block_on(import(&new, &Settings::of_text(&text).unwrap(), Surplus::Stays)).unwrap();
        assert_eq!(add(), Imported { keys: 1, buckets: 1, ..Imported::default() });
        let back = smol::block_on(Settings::read(&new)).unwrap();
        assert_eq!(back.buckets, settings.buckets);
        assert!(back.keys.len() == 1 && back.keys[0].is_same(&settings.keys[0]) && !back.keys[0].is_enabled);
        assert_eq!(add(), Imported::default(), "nothing is missing any more");
    }

    #[test]
    fn an_export_has_the_redundancy_of_the_cluster_and_of_buckets() {
        let (old, new) = (full(), MemoryCatalog::new());
        let (bucket, name, value) = (Bucket::objects(), "cluster-redundancy".parse().unwrap(), "4+2".parse().ok());
        set(&old, vec![Request::Bucket(BucketRequest::SetSetting { bucket, name, value }), setting("redundancy", "3")]);
        let read = |of: &MemoryCatalog| smol::block_on(of.execute(Request::Bucket(BucketRequest::Redundancy))).unwrap();
        assert_ne!(read(&new), read(&old));
        let text = smol::block_on(Settings::read(&old)).unwrap().to_text();
        smol::block_on(import(&new, &Settings::of_text(&text).unwrap(), Surplus::Stays)).unwrap();
        assert_eq!(read(&new), read(&old));
    }

    #[test]
    fn later_settings_replace_those_of_a_backup() {
        let (backup, later) = (full(), full());
        let key = |id: &str| {
            let (secret, access) = (SecretKey::new("a-secret".into()), "rights=read-write".parse().unwrap());
            Request::AccessKey(KeyRequest::Add(AccessKey::new(id.parse().unwrap(), secret, "".into(), access).unwrap()))
        };
        set(&backup, vec![key("REVOKED"), setting("lifecycle", "<a/>")]);
        let enable = KeyRequest::Enable { id: "LODE1".parse().unwrap(), is_enabled: true };
        let versioning =
            Request::Bucket(BucketRequest::SetVersioning { bucket: photos(), versioning: Versioning::Enabled });
        let retention = Request::Bucket(BucketRequest::SetRetention { bucket: photos(), retention: Retention::Old(9) });
        set(&later, vec![key("NEW"), Request::AccessKey(enable), setting("quota", "7"), versioning, retention]);
        let mut settings = smol::block_on(Settings::read(&later)).unwrap();
        // The clock has run between the two catalogs.
        for (wanted, there) in settings.buckets.iter_mut().zip(smol::block_on(Settings::read(&backup)).unwrap().buckets)
        {
            wanted.record.created = there.record.created;
            wanted
                .record
                .versioning
                .iter_mut()
                .zip(there.record.versioning)
                .for_each(|(one, other)| one.since = other.since);
        }
        smol::block_on(replace(&backup, &settings)).unwrap();
        assert_eq!(smol::block_on(Settings::read(&backup)).unwrap().to_text(), settings.to_text());
    }

    #[test]
    fn what_is_there_stays() {
        let text = smol::block_on(Settings::read(&full())).unwrap().to_text();
        let other = MemoryCatalog::new();
        let access = "rights=read-write".parse().unwrap();
        let key = AccessKey::new("LODE1".parse().unwrap(), SecretKey::new("another-secret".into()), "".into(), access);
        let retention = Retention::Old(9);
        let requests = vec![
            Request::AccessKey(KeyRequest::Add(key.unwrap())),
            Request::Bucket(BucketRequest::CreateOrUpdate { bucket: photos(), retention }),
            setting("quota", "7"),
        ];
        set(&other, requests);
        let add = |surplus| smol::block_on(import(&other, &Settings::of_text(&text).unwrap(), surplus)).unwrap();
        let now = || smol::block_on(<dyn Catalog>::query(&other, query::bucket_settings(photos()))).unwrap().unwrap();
        let (other_keys, keep_more) = (vec!["LODE1".to_owned()], vec!["photos".to_owned()]);
        let imported =
            Imported { keys: 0, other_keys: other_keys.clone(), buckets: 1, keep_more, ..Imported::default() };
        assert_eq!(add(Surplus::Stays), imported);
        assert_eq!(
            (now().get("quota"), now().get("cors"), now().record.retention),
            (Some("7"), Some("<a/>\n"), retention)
        );
        let lowered = vec!["photos".to_owned()];
        let imported = Imported { other_keys, buckets: 1, lowered, ..Imported::default() };
        assert_eq!(add(Surplus::Goes), imported);
        assert_eq!((now().get("quota"), now().record.retention), (Some("7"), Retention::Old(7)));
    }

    #[test]
    fn versions_that_a_client_has_enabled_since_the_export_are_not_surplus() {
        let (exported, now) = (MemoryCatalog::new(), MemoryCatalog::new());
        let create = || Request::Bucket(BucketRequest::Create { bucket: photos() });
        set(&exported, vec![create()]);
        let text = smol::block_on(Settings::read(&exported)).unwrap().to_text();
        set(
            &now,
            vec![
                create(),
                Request::Bucket(BucketRequest::SetVersioning { bucket: photos(), versioning: Versioning::Enabled }),
            ],
        );
        let imported = smol::block_on(import(&now, &Settings::of_text(&text).unwrap(), Surplus::Goes)).unwrap();
        assert_eq!((imported.keep_more, imported.lowered), (vec!["photos".to_owned()], Vec::new()));
    }

    #[test]
    fn locks_do_not_stop_an_import() {
        let versioning = |versioning| Request::Bucket(BucketRequest::SetVersioning { bucket: photos(), versioning });
        let create = || Request::Bucket(BucketRequest::Create { bucket: photos() });
        let locks = || setting("object-lock", "<ObjectLockConfiguration/>");
        let (suspended, locked) = (MemoryCatalog::new(), MemoryCatalog::new());
        let none = Request::Bucket(BucketRequest::SetRetention { bucket: photos(), retention: Retention::Old(0) });
        set(&suspended, vec![create(), versioning(Versioning::Suspended), none, setting("cors", "<a/>")]);
        set(&locked, vec![create(), versioning(Versioning::Enabled), locks(), setting("quota", "7")]);
        let text = |catalog| smol::block_on(Settings::read(catalog)).unwrap().to_text();
        let (of_suspended, of_locked) = (text(&suspended), text(&locked));
        let add =
            |into, text: &str| smol::block_on(import(into, &Settings::of_text(text).unwrap(), Surplus::Goes)).unwrap();
        let photos = vec!["photos".to_owned()];
        let imported = add(&locked, &of_suspended);
        assert_eq!((imported.keep_more, imported.buckets), (photos.clone(), 1), "the other settings are imported");
        let imported = add(&suspended, &of_locked);
        assert_eq!((imported.unlocked, imported.buckets), (photos, 1));
    }

    #[test]
    fn a_window_begins_at_the_import_and_never_gets_shorter() {
        let exported = |seconds: u64, created: u64| {
            let catalog = full();
            set(&catalog, vec![setting("undo", &format!(r#"{{"length":{seconds}000,"since":5,"purged":{{}}}}"#))]);
            let mut settings = smol::block_on(Settings::read(&catalog)).unwrap();
            settings.buckets[1].record.created = Some(WallTime::from_millis(created));
            settings
        };
        let new = MemoryCatalog::new();
        let now = || smol::block_on(Settings::read(&new)).unwrap().buckets.remove(1);
        smol::block_on(import(&new, &exported(60, 1), Surplus::Goes)).unwrap();
        let (first, window) = (now(), Window::from_settings(&now()).unwrap());
        assert!(window.length.as_secs() == 60 && window.since.as_millis() > 5, "{window:?}");
        for other in [exported(30, 2), smol::block_on(Settings::read(&full())).unwrap()] {
            smol::block_on(replace(&new, &other)).unwrap();
            assert_eq!((now().record.created, now().values), (first.record.created, first.values.clone()));
        }
        smol::block_on(replace(&new, &exported(90, 1))).unwrap();
        assert_eq!(Window::from_settings(&now()), Some(Window { length: window.length * 3 / 2, ..window }));
    }

    #[test]
    fn other_texts_are_refused() {
        for text in [
            "",
            "{}",
            r#"{"lode_settings":2,"keys":[],"buckets":[]}"#,
            r#"{"lode_settings":1,"keys":[{"id":"LODE1","secret":"short","name":"","access":"rights=read-only","enabled":true}],"buckets":[]}"#,
            r#"{"lode_settings":1,"keys":[],"buckets":[{"name":"X","created":null,"old_versions":"0","versioning":null,"settings":{}}]}"#,
        ] {
            assert!(Settings::of_text(text).is_err(), "{text}");
        }
    }
}
