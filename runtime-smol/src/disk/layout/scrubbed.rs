//! The progress of a scrub, or when the last one ended. It is kept in a file, so that the scrub continues after a
//! restart.

use std::fs;
use std::path::Path;
use std::time::{Duration, SystemTime, UNIX_EPOCH};

use lode_core::data_server::scrub::{ScrubPlace, ScrubRecord};
use serde::{Deserialize, Serialize};

use super::super::error::{Doing, StoreError};

const FILE: &str = "scrub.json";

#[derive(Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
enum Kept {
    /// Earlier releases neither write nor read `began_ms`.
    UnderWay {
        after: Option<Place>,
        began_ms: Option<u64>,
    },
    Ended {
        at_ms: u64,
    },
}

#[derive(Serialize, Deserialize)]
struct Place {
    folder: u16,
    file: String,
}

/// Reads the saved state. If there is none that can be read, we assume that the store was scrubbed when it was created.
pub(super) fn record(root: &Path) -> ScrubRecord {
    match read(root) {
        Some(Kept::UnderWay { after, .. }) => {
            ScrubRecord::UnderWay { after: after.map(|Place { folder, file }| ScrubPlace { folder, file }) }
        }
        Some(Kept::Ended { at_ms }) => ScrubRecord::Ended { ago: since(UNIX_EPOCH + Duration::from_millis(at_ms)) },
        None => {
            let made = fs::metadata(root.join("lode.json")).and_then(|metadata| metadata.modified());
            ScrubRecord::Ended { ago: made.map_or(Duration::ZERO, since) }
        }
    }
}

/// How long ago the unfinished scrub began. Zero if there is none.
pub(super) fn age(root: &Path) -> Duration {
    began_ms(root).map_or(Duration::ZERO, |at_ms| since(UNIX_EPOCH + Duration::from_millis(at_ms)))
}

fn began_ms(root: &Path) -> Option<u64> {
    match read(root)? {
        Kept::UnderWay { began_ms, .. } => began_ms,
        Kept::Ended { .. } => None,
    }
}

fn read(root: &Path) -> Option<Kept> {
    serde_json::from_slice(&fs::read(root.join(FILE)).ok()?).ok()
}

/// Saves the state in one step, but without a sync: if it is lost, the scrub is repeated.
pub(super) fn keep(root: &Path, record: &ScrubRecord) -> Result<(), StoreError> {
    let time_ms = |ago| u64::try_from(since(UNIX_EPOCH).saturating_sub(ago).as_millis()).unwrap_or(0);
    let kept = match record {
        ScrubRecord::UnderWay { after } => {
            let place = |ScrubPlace { folder, file }: &ScrubPlace| Place { folder: *folder, file: file.clone() };
            let began_ms = began_ms(root).unwrap_or_else(|| time_ms(Duration::ZERO));
            Kept::UnderWay { after: after.as_ref().map(place), began_ms: Some(began_ms) }
        }
        ScrubRecord::Ended { ago } => Kept::Ended { at_ms: time_ms(*ago) },
    };
    let (path, temp) = (root.join(FILE), root.join("scrub.json.new"));
    let text = serde_json::to_vec(&kept).unwrap_or_default();
    let written = fs::write(&temp, text).and_then(|()| fs::rename(&temp, &path));
    written.map_err(|error| StoreError::from_io(Doing::Writing, &path, &error))
}

fn since(time: SystemTime) -> Duration {
    SystemTime::now().duration_since(time).unwrap_or_default()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_scrub_keeps_its_age_until_it_ends() {
        let (dir, under_way) = (tempfile::tempdir().unwrap(), ScrubRecord::UnderWay { after: None });
        fs::write(dir.path().join(FILE), r#"{"under_way":{"after":null}}"#).unwrap();
        assert_eq!((record(dir.path()), age(dir.path())), (under_way.clone(), Duration::ZERO));
        fs::write(dir.path().join(FILE), r#"{"under_way":{"after":null,"began_ms":7}}"#).unwrap();
        keep(dir.path(), &under_way).unwrap();
        assert_eq!(began_ms(dir.path()), Some(7));
        keep(dir.path(), &ScrubRecord::default()).unwrap();
        assert_eq!(age(dir.path()), Duration::ZERO);
    }

    #[test]
    fn what_was_kept_is_found_again() {
        let dir = tempfile::tempdir().unwrap();
        assert_eq!(record(dir.path()), ScrubRecord::Ended { ago: Duration::ZERO });
        let after = Some(ScrubPlace { folder: 300, file: "a".to_owned() });
        for under_way in [ScrubRecord::UnderWay { after: None }, ScrubRecord::UnderWay { after }] {
            keep(dir.path(), &under_way).unwrap();
            assert_eq!(record(dir.path()), under_way);
        }
        keep(dir.path(), &ScrubRecord::Ended { ago: Duration::from_secs(3600) }).unwrap();
        let ScrubRecord::Ended { ago } = record(dir.path()) else { panic!("it has ended") };
        assert!((3599..3660).contains(&ago.as_secs()), "{ago:?}");
        fs::write(dir.path().join(FILE), "nonsense").unwrap();
        assert_eq!(record(dir.path()), ScrubRecord::Ended { ago: Duration::ZERO });
    }
}
