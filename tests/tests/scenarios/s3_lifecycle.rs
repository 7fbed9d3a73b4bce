//! Lifecycle rules of S3 buckets, in a cluster where a day takes two seconds.

use lode_tests::base::wait;
use lode_tests::http;
use lode_tests::peers::python::python;

use crate::s3_clients::Store;

#[test]
#[ignore = "needs Python"]
fn boto3_sets_rules_and_sees_what_they_remove() {
    let store = Store::start_with(&["--lifecycle-day", "2s", "--log-level", "info"]);
    let said = store.run(python("s3_lifecycle.py").args([store.endpoint(0), store.endpoint(1)]));
    assert!(said.contains("\nOK"), "{said}");
    let removed = || {
        let metrics: Vec<String> =
            store.dev.apis.iter().map(|api| http::get(*api, "/metrics").expect(200).text()).collect();
        ["objects", "versions", "uploads"].map(|what| {
            let name = format!("lode_lifecycle_{what}_total ");
            let lines = metrics.iter().flat_map(|metrics| metrics.lines());
            lines.filter_map(|line| line.strip_prefix(&name)?.trim().parse::<u64>().ok()).sum::<u64>()
        })
    };
    // The other upload has ended with its bucket, and not by a rule.
    wait::until_true(wait::LIMIT, "the removals are counted", || removed().iter().sum::<u64>() >= 11);
    assert_eq!(removed(), [6, 4, 1]);
    // A pass is logged some time after it has ended.
    wait::until_true(wait::LIMIT, "the log tells of a pass", || {
        store.dev.process.stderr().contains("lifecycle rules removed expired data")
    });
    assert!(store.dev.process.is_alive(), "{}", store.dev.process.stderr());
}
