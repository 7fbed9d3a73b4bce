//! Turns the XML settings of another store into those that Lode stores. A rule that cannot come does not stop the others.

use alloc::format;
use alloc::string::String;
use alloc::vec::Vec;

use roxmltree::{Document, Node};

use super::{Notes, State, unusable};
use crate::auth::target::TargetId;
use crate::catalog::outbox::Rule;
use crate::s3::body::MAX_XML_BYTES;
use crate::s3::call::BucketSetting;
use crate::s3::client::Error;
use crate::s3::notification;

/// Actions of lifecycle rules that Lode lacks. Without them, a rule removes no more than before.
const LACKING: [&str; 5] = [
    "Transition",
    "NoncurrentVersionTransition",
    "DelMarkerExpiration",
    "AllVersionsExpiration",
    "ExpiredObjectAllVersions",
];

/// The root element of the public access block in Ceph 16.
const CEPH_BLOCK: &str = "BlockPublicAccessBlockConfiguration";

const ENABLED: &str = "<Status>Enabled</Status>";

/// No setting has nearly as many levels of elements.
const MAX_DEPTH: usize = 16;

fn parse<'a>(text: &'a str, root: &str) -> Result<Document<'a>, Error> {
    (text.len() <= MAX_XML_BYTES)
        .then(|| Document::parse(text.trim_start()).ok())
        .flatten()
        .filter(|document| name(document.root_element()).ends_with(root))
        .filter(|document| document.descendants().all(|node| node.ancestors().nth(MAX_DEPTH).is_none()))
        .ok_or_else(|| unusable(format!("the source has sent no valid {root}")))
}

fn name<'a>(node: Node<'a, '_>) -> &'a str {
    node.tag_name().name()
}

fn child<'a, 'b>(node: Node<'a, 'b>, wanted: &str) -> Option<Node<'a, 'b>> {
    node.children().find(|child| name(*child) == wanted)
}

/// The node as XML, without what is [`LACKING`].
fn written(node: Node<'_, '_>) -> String {
    if node.is_element() && !LACKING.contains(&name(node)) {
        return format!("<{0}>{1}</{0}>", name(node), node.children().map(written).collect::<String>());
    }
    let text = node.text().filter(|_| node.is_text()).unwrap_or_default();
    text.replace('&', "&amp;").replace('<', "&lt;").replace('>', "&gt;").replace('\r', "&#13;")
}

/// The texts of all elements with this name.
pub(super) fn texts(text: &str, element: &str) -> Vec<String> {
    let Ok(document) = parse(text, "") else { return Vec::new() };
    document
        .descendants()
        .filter(|node| name(*node) == element)
        .map(|node| node.text().unwrap_or_default().into())
        .collect()
}

/// A setting that comes whole or not at all.
///
/// # Errors
/// If Lode refuses it.
pub fn plain(setting: BucketSetting, text: &str, notes: &mut Notes) -> Result<Option<String>, Error> {
    if setting == BucketSetting::ObjectLock
        && parse(text, "ObjectLockConfiguration")?.root_element().first_element_child().is_none()
    {
        return Ok(None);
    }
    let mut text = String::from(text);
    if setting == BucketSetting::PublicAccessBlock && parse(&text, CEPH_BLOCK).is_ok() {
        // Ceph sends this document even if the bucket has no such setting.
        if !text.contains("true") {
            return Ok(None);
        }
        text = text.replace(CEPH_BLOCK, "PublicAccessBlockConfiguration");
    }
    if texts(&text, "SSEAlgorithm").iter().any(|algorithm| algorithm.starts_with("aws:kms")) {
        notes.add(State::Lacking, "there is no KMS, so the bucket encrypts with this store's encryption key (AES256)");
        let document = parse(&text, "ServerSideEncryptionConfiguration")?;
        let blocked: String =
            document.descendants().filter(|node| name(*node) == "BlockedEncryptionTypes").map(written).collect();
        text = format!("<ServerSideEncryptionConfiguration><Rule>{blocked}</Rule></ServerSideEncryptionConfiguration>");
    }
    setting.accept(text.as_bytes()).map_err(|error| unusable(error.message()))
}

/// The lifecycle rules that can come, if any.
///
/// # Errors
/// If this is no such document, or its rules do not go together.
pub fn lifecycle(text: &str, notes: &mut Notes) -> Result<Option<String>, Error> {
    let accept = |rules: &str| {
        BucketSetting::Lifecycle.accept(format!("<LifecycleConfiguration>{rules}</LifecycleConfiguration>").as_bytes())
    };
    let (document, mut kept) = (parse(text, "LifecycleConfiguration")?, String::new());
    for rule in document.root_element().children().filter(|node| name(*node) == "Rule") {
        let id = child(rule, "ID").and_then(|id| id.text()).unwrap_or("without an ID");
        let lacking = rule.descendants().filter(|node| LACKING.contains(&name(*node)) && node.text() != Some("false"));
        let lacking = lacking.map(name).collect::<Vec<_>>().join(" and ");
        let rest = rule.children().filter(|node| !matches!(name(*node), "Filter" | "Prefix"));
        let mut new = format!("<Rule>{}{}</Rule>", filter_of(rule), rest.map(written).collect::<String>());
        if new.contains("<NewerNoncurrentVersions>") && !new.contains("<NoncurrentDays>") {
            notes.add(State::Remark, format!("the rule {id} removes surplus versions after a day, not at once"));
            new = new.replace("<NewerNon", "<NoncurrentDays>1</NoncurrentDays><NewerNon");
        }
        match (accept(&new).map(|_| kept.push_str(&new)), lacking.is_empty()) {
            (Ok(()), true) => {}
            (Ok(()), false) => notes.add(State::Lacking, format!("the rule {id} is imported without {lacking}")),
            (Err(_), false) => notes.add(State::Lacking, format!("the rule {id} is left out: it has {lacking}")),
            (Err(error), true) => notes.add(State::Differs, format!("the rule {id} is left out: {}", error.message())),
        }
    }
    if kept.is_empty() { Ok(None) } else { accept(&kept).map_err(|error| unusable(error.message())) }
}

/// MinIO also writes rules without a filter, with a prefix beside it, and with several conditions outside of `And`.
fn filter_of(rule: Node<'_, '_>) -> String {
    let prefix = child(rule, "Prefix");
    let Some(filter) = child(rule, "Filter") else { return prefix.map_or_else(|| "<Filter/>".into(), written) };
    let inner = filter.children().filter(|node| name(*node) == "And").flat_map(|and| and.children());
    let all = filter.children().filter(|node| name(*node) != "And").chain(inner).chain(prefix);
    let conditions = all.filter(|node| prefix.is_none() || name(*node) != "Prefix" || node.has_children());
    format!("<Filter><And>{}</And></Filter>", conditions.map(written).collect::<String>())
}

/// Disables each rule, unless the one with its ID is enabled `here`. Both documents are as Lode writes them.
#[must_use]
pub fn held_back(rules: &str, here: &str) -> String {
    fn id(rule: &str) -> Option<&str> {
        rule.split("</ID>").next()
    }
    let enabled: Vec<_> = here.split("<Rule>").filter(|rule| rule.contains(ENABLED)).map(id).collect();
    let hold = |rule: &str| {
        if enabled.contains(&id(rule)) { rule.into() } else { rule.replace(ENABLED, "<Status>Disabled</Status>") }
    };
    rules.split_inclusive("<Rule>").map(hold).collect::<Vec<String>>().concat()
}

/// The rules for events that Lode could follow.
///
/// # Errors
/// If this is no such document.
pub fn events(text: &str, notes: &mut Notes) -> Result<Vec<Rule>, Error> {
    let (document, mut kept) = (parse(text, "NotificationConfiguration")?, Vec::new());
    for (number, rule) in (1..).zip(document.root_element().children().filter(Node::is_element)) {
        let arn = ["Queue", "Topic", "CloudFunction"].into_iter().find_map(|element| child(rule, element)?.text());
        if let Some(arn) = arn.filter(|arn| TargetId::of_arn(arn).is_none()) {
            notes.add(State::Lacking, format!("rule {number} is left out: {arn} is neither a webhook nor AMQP"));
            continue;
        }
        match notification::read(
            format!("<NotificationConfiguration>{}</NotificationConfiguration>", written(rule)).as_bytes(),
        ) {
            Ok(rules) => kept.extend(rules),
            Err(error) => notes.add(State::Lacking, format!("rule {number} is left out: {}", error.message())),
        }
    }
    Ok(kept)
}
