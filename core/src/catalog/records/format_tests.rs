//! The exact bytes of each kind of record, and the unusual records that must stay readable.

use alloc::collections::{BTreeMap, BTreeSet};
use alloc::format;
use alloc::string::String;
use core::time::Duration;

use super::{CourierRequest, CourierStep, Procedure};
use crate::base::id::Incarnation;
use crate::base::time::WallTime;
use crate::catalog::CatalogRequest;
use crate::catalog::interface::{Request, ServerRequest, TaskRequest};
use crate::catalog::runs::{BlobRange, RunRequest};
use crate::catalog::stale::CatalogId;
use crate::catalog::target::TargetId;
use crate::catalog::upkeep::UpkeepRequest;
use crate::catalog::upkeep::{MoveProgress, Owners, PassResult};
use crate::catalog::{KeyRequest, records};

const SECOND: Duration = Duration::from_secs(1);
const RUN: &str = "0000000000000001";

/// Runs the procedure at the time 5000, and returns the record that it writes or else the reason why it writes none.
fn written<T>(procedure: Procedure<'_, T>, stored: Option<&str>) -> String {
    let key = procedure.key.unwrap_or(RUN);
    let found: BTreeMap<String, String> = stored.map(|text| (key.into(), text.into())).into_iter().collect();
    let Ok((mut writes, _)) = procedure.decide(WallTime::from_millis(5000), found) else { return "damaged".into() };
    writes.pop().map_or("unchanged".into(), |write| write.new.unwrap_or("removed".into()))
}

/// Goes through the released types, as the catalog of another program does.
fn after(request: &Request, stored: Option<&str>) -> String {
    let CatalogRequest::Upkeep(UpkeepRequest::Lease(released)) = request.clone().into() else { panic!("{request:?}") };
    written(records::leases(&released), stored)
}

#[test]
fn access_keys_keep_their_bytes() {
    let enable = KeyRequest::Enable { id: "lode".parse().unwrap(), is_enabled: true };
    let key = |is_enabled: bool, metrics: &str| {
        let access = crate::auth::access_key::Access::FULL;
        format!(
            r#"{{"access":"{access}","created":7,"is_enabled":{is_enabled},{metrics}"name":"n","secret":"a-secret"}}"#
        )
    };
    let enabled = |metrics| written(records::manage_access_keys(&enable), Some(&key(false, metrics)));
    let own_buckets = format!(r#""metrics":"{}","#, crate::auth::access_key::MetricsScope::OwnBuckets.as_str());
    assert_eq!(enabled(""), key(true, ""));
    assert_eq!(enabled(&own_buckets), key(true, &own_buckets));
    assert_eq!(enabled(r#""metrics":"all","later":1,"#), key(true, ""));
    assert_eq!(enabled(r#""metrics":null,"#), "damaged");
}

#[test]
fn small_records_keep_their_bytes() {
    let by = Incarnation::new(1);
    let servers = BTreeSet::from(["10.0.0.1:7501".parse().unwrap()]);
    let report = r#"{"servers":["10.0.0.1:7501"],"until":6000}"#;
    assert_eq!(written(records::exchange_sick_reports(by, &servers, SECOND), None), report);
    assert_eq!(written(records::exchange_sick_reports(by, &servers, SECOND), Some(report)), "unchanged");

    let turn = r#"{"holder":"0000000000000001","until":6000}"#;
    assert_eq!(written(records::take_lifecycle_turn(by, SECOND), None), turn);
    assert_eq!(written(records::take_lifecycle_turn(by, SECOND), Some("{}")), "damaged");

    let recovery = r#"{"at":3,"former_ids":[],"servers":["10.0.0.1:7501"]}"#;
    let with_id = recovery.replace("[]", r#"["0000000000000002"]"#);
    assert_eq!(written(records::add_former_id(CatalogId::new(2)), Some(recovery)), with_id);

    let owners = r#"{"for_new_disks":null,"ids":["0000000000000002"],"shares_all":true}"#;
    let share = Request::Server(ServerRequest::AddOwners(Owners::ALL));
    for for_new_disks in ["", r#""for_new_disks":5,"#, r#""for_new_disks":"x","#] {
        let stored = format!(r#"{{{for_new_disks}"ids":["0000000000000002"],"shares_all":false}}"#);
        assert_eq!(after(&share, Some(&stored)), owners);
    }
    assert_eq!(after(&share, Some(&owners.replace("null", r#""0000000000000002""#))), "unchanged");

    let blob = "0000000000000001-0000000000000007";
    let renew = Request::Run(RunRequest::Renew { by, ids: Some(BlobRange::single(blob.parse().unwrap())) });
    let run =
        |renewals: u64| format!(r#"{{"first":"{blob}","is_closed":false,"last":"{blob}","renewals":{renewals}}}"#);
    assert_eq!(after(&renew, None), run(0));
    assert_eq!(after(&renew, Some(&run(0))), run(1));
}

#[test]
fn leases_of_tasks_keep_their_bytes_and_unknown_fields() {
    let by = Incarnation::new(1);
    let take =
        Request::Task(TaskRequest::TakeLease { task: "scan".into(), by, lasting: SECOND, view: 7, max_age: SECOND });
    let taken = r#"{"lease":{"holder":"0000000000000001","until":6000,"view":7}}"#;
    assert_eq!(after(&take, None), taken);
    assert_eq!(after(&take, Some(r#"{"lease":["0000000000000002",6000,7]}"#)), taken);
    assert_eq!(after(&take, Some(r#"{"lease":{"holder":"0000000000000002","until":6000,"view":"x"}}"#)), "unchanged");
    assert_eq!(
        after(&take, Some(r#"{"a":[1],"result":5}"#)),
        format!(r#"{{"a":[1],{},"result":5}}"#, &taken[1..taken.len() - 1])
    );
    assert_eq!(after(&take, Some("null")), "damaged");

    let release = |result| Request::Task(TaskRequest::ReleaseLease { task: "scan".into(), by, result });
    let result = PassResult { view: 7, took: Duration::from_millis(3), findings: "none".into() };
    let released = r#"{"result":{"at":5000,"by":"0000000000000001","findings":"none","took":3,"view":7}}"#;
    assert_eq!(after(&release(Some(result)), Some(taken)), released);
    assert_eq!(after(&release(None), Some(taken)), r#"{"result":null}"#);
    assert_eq!(after(&take, Some(&released.replace(RUN, "0000000000000002"))), "unchanged");

    let rebalance = |progress| Request::Task(TaskRequest::Rebalance { by, lasting: SECOND, progress });
    let moving = r#"{"lease":{"holder":"0000000000000001","left":2,"moved":1,"until":6000}}"#;
    assert_eq!(after(&rebalance(Some(MoveProgress { moved_bytes: 1, left_bytes: 2 })), None), moving);
    assert_eq!(after(&rebalance(None), Some(moving)), r#"{"lease":null}"#);
    assert_eq!(after(&rebalance(None), None), "unchanged");
    assert_eq!(after(&rebalance(None), Some(&taken.replace(RUN, "0000000000000002"))), "damaged");
    let pause = Request::Task(TaskRequest::PauseRebalancing(false));
    assert_eq!(after(&pause, Some(r#"{"lease":null}"#)), r#"{"is_paused":false,"lease":null}"#);
}

#[test]
fn leases_of_couriers_keep_their_bytes() {
    let target = TargetId::read("a:webhook").unwrap();
    let step = |step| Request::Courier(CourierRequest::step(&target, 1, step).into());
    let taken = r#"{"error":null,"holder":1,"until":15000}"#;
    for stored in [None, Some("5"), Some(r#"{"error":5,"until":"x"}"#)] {
        assert_eq!(after(&step(CourierStep::Take), stored), taken);
    }
    assert_eq!(after(&step(CourierStep::Take), Some(r#"{"until":6000}"#)), "unchanged");
    assert_eq!(after(&step(CourierStep::Take), Some(r#"{"error":"down"}"#)), taken.replace("null", r#""down""#));
    assert_eq!(after(&step(CourierStep::Release(Some("down".into()))), Some(taken)), r#"{"error":"down"}"#);
    assert_eq!(after(&step(CourierStep::Release(None)), Some(taken)), "removed");
}
