//! Translates the XML documents of another store's bucket settings into those that Lode stores.
//!
//! A rule that Lode cannot follow is left out with a note, and the other rules are still imported.

use alloc::format;
use alloc::string::String;
use alloc::vec::Vec;

use roxmltree::{Document, Node};

use super::{Notes, State};
use crate::catalog::outbox::Rule;
use crate::catalog::target::TargetId;
use crate::replication::admin::unusable_document;
use crate::s3::body::MAX_XML_BYTES;
use crate::s3::call::BucketSetting;
use crate::s3::client::Error;
use crate::s3::notification;

/// A volume adds this element to a versioning setting that it has inferred from the bucket's versions.
pub(crate) const INFERRED: &str = "LodeInferred";

pub(crate) const LOCK_ENABLED: &str =
    "<ObjectLockConfiguration><ObjectLockEnabled>Enabled</ObjectLockEnabled></ObjectLockConfiguration>";

/// Actions of lifecycle rules that Lode lacks. Without them, a rule removes no more than before.
const LACKING: [&str; 4] =
    ["Transition", "NoncurrentVersionTransition", "DelMarkerExpiration", "AllVersionsExpiration"];

/// The root element of the public access block in Ceph 16.
const CEPH_BLOCK: &str = "BlockPublicAccessBlockConfiguration";

const ALL_VERSIONS: &str = "<ExpiredObjectAllVersions>true</ExpiredObjectAllVersions>";

const ENABLED: &str = "<Status>Enabled</Status>";

/// No valid setting is nested nearly this deeply. The limit bounds the recursion of [`to_xml`].
const MAX_DEPTH: usize = 16;

/// Parses a document whose root element has a name that ends with `root`.
fn parse<'a>(text: &'a str, root: &str) -> Result<Document<'a>, Error> {
    let invalid = || unusable_document(format!("the source has sent no valid {root}"));
    if text.len() > MAX_XML_BYTES {
        return Err(invalid());
    }
    let document = Document::parse(text.trim_start()).map_err(|_| invalid())?;
    if !name(document.root_element()).ends_with(root) {
        return Err(invalid());
    }
    let is_too_deep = document.descendants().any(|node| node.ancestors().nth(MAX_DEPTH).is_some());
    if is_too_deep { Err(invalid()) } else { Ok(document) }
}

fn name<'a>(node: Node<'a, '_>) -> &'a str {
    node.tag_name().name()
}

fn child<'a, 'b>(node: Node<'a, 'b>, wanted: &str) -> Option<Node<'a, 'b>> {
    node.children().find(|child| name(*child) == wanted)
}

/// Writes the node as XML, without attributes, comments and the [`LACKING`] actions.
fn to_xml(node: Node<'_, '_>) -> String {
    if node.is_element() && !LACKING.contains(&name(node)) {
        return format!("<{0}>{1}</{0}>", name(node), node.children().map(to_xml).collect::<String>());
    }
    if !node.is_text() {
        return String::new();
    }
    let text = node.text().unwrap_or_default();
    text.replace('&', "&amp;").replace('<', "&lt;").replace('>', "&gt;").replace('\r', "&#13;")
}

/// Returns the text of each element with this name. An invalid document has none.
pub(super) fn element_texts(text: &str, element: &str) -> Vec<String> {
    let Ok(document) = parse(text, "") else { return Vec::new() };
    document
        .descendants()
        .filter(|node| name(*node) == element)
        .map(|node| node.text().unwrap_or_default().into())
        .collect()
}

/// Translates a setting that is imported as a whole or not at all. Returns `None` if the document means that it is not set.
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
    if element_texts(&text, "SSEAlgorithm").iter().any(|algorithm| algorithm.starts_with("aws:kms")) {
        notes.add(State::Lacking, "there is no KMS, so the bucket encrypts with this store's encryption key (AES256)");
        let document = parse(&text, "ServerSideEncryptionConfiguration")?;
        // A rule without an algorithm means AES256. Only the list of blocked encryption types is worth keeping.
        let blocked: String =
            document.descendants().filter(|node| name(*node) == "BlockedEncryptionTypes").map(to_xml).collect();
        text = format!("<ServerSideEncryptionConfiguration><Rule>{blocked}</Rule></ServerSideEncryptionConfiguration>");
    }
    // This checks the document as a PUT of the setting would, and returns the text that Lode would store.
    setting.accept(text.as_bytes()).map_err(|error| unusable_document(error.message()))
}

/// Translates lifecycle rules. Returns `None` if no rule is left.
///
/// # Errors
/// If the text is not a lifecycle configuration, or its rules conflict with each other.
pub fn lifecycle(text: &str, notes: &mut Notes) -> Result<Option<String>, Error> {
    let accept = |rules: &str| {
        BucketSetting::Lifecycle.accept(format!("<LifecycleConfiguration>{rules}</LifecycleConfiguration>").as_bytes())
    };
    let document = parse(text, "LifecycleConfiguration")?;
    let mut kept = String::new();
    for rule in document.root_element().children().filter(|node| name(*node) == "Rule") {
        let id = child(rule, "ID").and_then(|id| id.text()).unwrap_or("without an ID");
        let lacking = rule.descendants().filter(|node| LACKING.contains(&name(*node)) && node.text() != Some("false"));
        let mut lacking: Vec<&str> = lacking.map(name).collect();
        let without_filter = rule.children().filter(|node| !matches!(name(*node), "Filter" | "Prefix"));
        let mut new =
            format!("<Rule>{}{}</Rule>", normalized_filter(rule), without_filter.map(to_xml).collect::<String>());
        // Unlike MinIO, Lode does not expire all versions by their tags or sizes. The rest of such a rule is still of use.
        if new.contains(ALL_VERSIONS) && accept(&new).is_err() {
            new = new.replace(ALL_VERSIONS, "");
            lacking.push("ExpiredObjectAllVersions");
        }
        let lacking = lacking.join(" and ");
        match accept(&new) {
            Ok(_) => {
                kept.push_str(&new);
                if !lacking.is_empty() {
                    notes.add(State::Lacking, format!("the rule {id} is imported without {lacking}"));
                }
            }
            Err(error) if lacking.is_empty() => {
                notes.add(State::Differs, format!("the rule {id} is left out: {}", error.message()));
            }
            Err(_) => notes.add(State::Lacking, format!("the rule {id} is left out: it has {lacking}")),
        }
    }
    if kept.is_empty() { Ok(None) } else { accept(&kept).map_err(|error| unusable_document(error.message())) }
}

/// Writes a rule's filter in a form that Lode accepts. MinIO also writes rules without a filter, with a prefix beside the filter, and
/// with several conditions outside of `And`.
fn normalized_filter(rule: Node<'_, '_>) -> String {
    let outer_prefix = child(rule, "Prefix");
    let Some(filter) = child(rule, "Filter") else { return outer_prefix.map_or_else(|| "<Filter/>".into(), to_xml) };
    let outside_and = filter.children().filter(|node| name(*node) != "And");
    let inside_and = filter.children().filter(|node| name(*node) == "And").flat_map(|and| and.children());
    // With a prefix beside the filter, there may be two prefixes. Empty ones are then dropped.
    let is_redundant = |node: Node<'_, '_>| outer_prefix.is_some() && name(node) == "Prefix" && !node.has_children();
    let conditions = outside_and.chain(inside_and).chain(outer_prefix).filter(|node| !is_redundant(*node));
    format!("<Filter><And>{}</And></Filter>", conditions.map(to_xml).collect::<String>())
}

/// Disables each lifecycle rule, so that it removes nothing while the import runs. A rule stays enabled if the rule with its ID is
/// enabled `here`, in this store, already.
///
/// Both documents must be as Lode writes them, with the ID at the beginning of each rule, because this works on their text.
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

/// Translates the rules for event notifications, and leaves out those that Lode cannot follow.
///
/// # Errors
/// If the text is not a notification configuration.
pub fn events(text: &str, notes: &mut Notes) -> Result<Vec<Rule>, Error> {
    let document = parse(text, "NotificationConfiguration")?;
    let mut kept = Vec::new();
    for (number, rule) in (1..).zip(document.root_element().children().filter(Node::is_element)) {
        let arn = ["Queue", "Topic", "CloudFunction"].into_iter().find_map(|element| child(rule, element)?.text());
        if let Some(arn) = arn.filter(|arn| TargetId::of_arn(arn).is_none()) {
            notes.add(State::Lacking, format!("rule {number} is left out: {arn} is neither a webhook nor AMQP"));
            continue;
        }
        let single_rule = format!("<NotificationConfiguration>{}</NotificationConfiguration>", to_xml(rule));
        match notification::read(single_rule.as_bytes()) {
            Ok(rules) => kept.extend(rules),
            Err(error) => notes.add(State::Lacking, format!("rule {number} is left out: {}", error.message())),
        }
    }
    Ok(kept)
}
