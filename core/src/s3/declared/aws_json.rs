//! Translates the JSON for a bucket's settings, as the AWS CLI, Amazon's console and `mc` write it, into the XML of the S3 API.
//!
//! Only the shape is checked here. The values are checked when the XML is read.

use alloc::format;
use alloc::string::String;
use alloc::vec::Vec;

use super::node::{Mistake, Node, Object};
use crate::s3::call::BucketSetting;
use crate::s3::xml::escape_into;

/// A field of a JSON object, and the element that it becomes.
pub(super) struct Field {
    name: &'static str,
    element: &'static str,
    count: Count,
    /// Empty for a string, a number or a boolean.
    members: &'static [Self],
}

/// How many elements a field becomes.
#[derive(Clone, Copy, PartialEq, Eq)]
enum Count {
    One,
    /// One for each item of a list.
    List,
    /// The same, inside an element with the name of the field.
    WrappedList,
}

const fn value(name: &'static str) -> Field {
    object(name, &[])
}

const fn object(name: &'static str, members: &'static [Field]) -> Field {
    renamed(name, name, members)
}

const fn list(name: &'static str, element: &'static str, members: &'static [Field]) -> Field {
    Field { name, element, count: Count::List, members }
}

const fn wrapped_list(name: &'static str, element: &'static str, members: &'static [Field]) -> Field {
    Field { name, element, count: Count::WrappedList, members }
}

const fn renamed(name: &'static str, element: &'static str, members: &'static [Field]) -> Field {
    Field { name, element, count: Count::One, members }
}

const TAG: &[Field] = &[value("Key"), value("Value")];

const ALL_OF: &[Field] =
    &[value("Prefix"), list("Tags", "Tag", TAG), value("ObjectSizeGreaterThan"), value("ObjectSizeLessThan")];

const OBJECT_FILTER: &[Field] = &[
    value("Prefix"),
    object("Tag", TAG),
    value("ObjectSizeGreaterThan"),
    value("ObjectSizeLessThan"),
    object("And", ALL_OF),
];

const EXPIRATION: &[Field] =
    &[value("Date"), value("Days"), value("ExpiredObjectDeleteMarker"), value("ExpiredObjectAllVersions")];

/// Transitions are translated only so that they get the same refusal as in XML.
const TRANSITION: &[Field] =
    &[value("Date"), value("Days"), value("NoncurrentDays"), value("NewerNoncurrentVersions"), value("StorageClass")];

const LIFECYCLE_RULE: &[Field] = &[
    value("ID"),
    value("Status"),
    value("Prefix"),
    object("Filter", OBJECT_FILTER),
    object("Expiration", EXPIRATION),
    object("NoncurrentVersionExpiration", &[value("NoncurrentDays"), value("NewerNoncurrentVersions")]),
    object("AbortIncompleteMultipartUpload", &[value("DaysAfterInitiation")]),
    list("Transitions", "Transition", TRANSITION),
    list("NoncurrentVersionTransitions", "NoncurrentVersionTransition", TRANSITION),
    // `mc` writes these two instead of lists.
    object("Transition", TRANSITION),
    object("NoncurrentVersionTransition", TRANSITION),
];

/// The members that narrow a lifecycle rule. Without any, it applies to the whole bucket.
const SELECTORS: &[&str] = &["Filter", "And", "Prefix", "Tag", "Tags", "ObjectSizeGreaterThan", "ObjectSizeLessThan"];

/// The AWS CLI prints this with the rules, but it is a header.
const TRANSITION_MINIMUM: &str = "TransitionDefaultMinimumObjectSize";

const LIFECYCLE: Field =
    object("LifecycleConfiguration", &[list("Rules", "Rule", LIFECYCLE_RULE), value(TRANSITION_MINIMUM)]);

const CORS_RULE: &[Field] = &[
    value("ID"),
    list("AllowedHeaders", "AllowedHeader", &[]),
    list("AllowedMethods", "AllowedMethod", &[]),
    list("AllowedOrigins", "AllowedOrigin", &[]),
    list("ExposeHeaders", "ExposeHeader", &[]),
    value("MaxAgeSeconds"),
];

const CORS: Field = object("CORSConfiguration", &[list("CORSRules", "CORSRule", CORS_RULE)]);

const KEY_FILTER: &[Field] =
    &[renamed("Key", "S3Key", &[list("FilterRules", "FilterRule", &[value("Name"), value("Value")])])];

const fn event_rule(target: Field) -> [Field; 4] {
    [value("Id"), target, list("Events", "Event", &[]), object("Filter", KEY_FILTER)]
}

pub(super) const NOTIFICATION: Field = object(
    "NotificationConfiguration",
    &[
        list("QueueConfigurations", "QueueConfiguration", &event_rule(renamed("QueueArn", "Queue", &[]))),
        list("TopicConfigurations", "TopicConfiguration", &event_rule(renamed("TopicArn", "Topic", &[]))),
        list(
            "LambdaFunctionConfigurations",
            "CloudFunctionConfiguration",
            &event_rule(renamed("LambdaFunctionArn", "CloudFunction", &[])),
        ),
    ],
);

const TAGGING: Field = object("Tagging", &[wrapped_list("TagSet", "Tag", TAG)]);

const ENCRYPTION_RULE: &[Field] = &[
    object("ApplyServerSideEncryptionByDefault", &[value("SSEAlgorithm"), value("KMSMasterKeyID")]),
    value("BucketKeyEnabled"),
    object("BlockedEncryptionTypes", &[list("EncryptionType", "EncryptionType", &[])]),
];

const ENCRYPTION: Field = object("ServerSideEncryptionConfiguration", &[list("Rules", "Rule", ENCRYPTION_RULE)]);

const LOCK_RULE: &[Field] = &[object("DefaultRetention", &[value("Mode"), value("Days"), value("Years")])];

const OBJECT_LOCK: Field = object("ObjectLockConfiguration", &[value("ObjectLockEnabled"), object("Rule", LOCK_RULE)]);

const OWNERSHIP: Field = object("OwnershipControls", &[list("Rules", "Rule", &[value("ObjectOwnership")])]);

const PUBLIC_ACCESS_BLOCK: Field = object(
    "PublicAccessBlockConfiguration",
    &[value("BlockPublicAcls"), value("IgnorePublicAcls"), value("BlockPublicPolicy"), value("RestrictPublicBuckets")],
);

const REDIRECT: &[Field] = &[
    value("HostName"),
    value("HttpRedirectCode"),
    value("Protocol"),
    value("ReplaceKeyPrefixWith"),
    value("ReplaceKeyWith"),
];

const ROUTING_RULE: &[Field] = &[
    object("Condition", &[value("HttpErrorCodeReturnedEquals"), value("KeyPrefixEquals")]),
    object("Redirect", REDIRECT),
];

const WEBSITE: Field = object(
    "WebsiteConfiguration",
    &[
        object("IndexDocument", &[value("Suffix")]),
        object("ErrorDocument", &[value("Key")]),
        object("RedirectAllRequestsTo", &[value("HostName"), value("Protocol")]),
        wrapped_list("RoutingRules", "RoutingRule", ROUTING_RULE),
    ],
);

const SHAPES: &[(BucketSetting, Field)] = &[
    (BucketSetting::Cors, CORS),
    (BucketSetting::Encryption, ENCRYPTION),
    (BucketSetting::Lifecycle, LIFECYCLE),
    (BucketSetting::ObjectLock, OBJECT_LOCK),
    (BucketSetting::OwnershipControls, OWNERSHIP),
    (BucketSetting::PublicAccessBlock, PUBLIC_ACCESS_BLOCK),
    (BucketSetting::Tagging, TAGGING),
    (BucketSetting::Website, WEBSITE),
];

/// The shape of a setting's JSON, if the S3 API has that setting in XML.
pub(super) fn shape_of(setting: BucketSetting) -> Option<&'static Field> {
    SHAPES.iter().find(|(known, _)| *known == setting).map(|(_, shape)| shape)
}

/// The value inside `{"NAME": …}`, or else the node itself. The AWS CLI prints some settings like that.
pub(super) fn unwrapped<'t>(node: Node<'t>, name: &str) -> Node<'t> {
    match node.members().as_deref() {
        Ok([(only, inner)]) if only == name => *inner,
        Ok(_) | Err(_) => node,
    }
}

/// A template writes `null` for a variable that is not set. That must not widen a rule that deletes objects.
fn refuse_null_selection(object: &Object<'_>) -> Result<(), Mistake> {
    if SELECTORS.iter().any(|name| object.get(name).is_some()) {
        return Ok(());
    }
    match SELECTORS.iter().find_map(|name| object.get_or_null(name)) {
        Some(null) => Err(null.mistake("null would select the whole bucket: give a value, or leave the field out")),
        None => Ok(()),
    }
}

impl Field {
    /// The XML document for a JSON value of this shape. A string is taken to be that document already.
    pub(super) fn to_xml(&self, node: Node<'_>) -> Result<String, Mistake> {
        if !node.json().starts_with(['{', '[']) {
            let text = node.document()?;
            if text.trim_start().starts_with(['{', '[']) {
                return Err(node.mistake("a string must contain XML: write JSON without quotes around it"));
            }
            return Ok(text);
        }
        let node = unwrapped(node, self.element);
        let mut content = String::new();
        match self.only_list() {
            // Amazon's console shows only the list.
            Some(list) if node.json().starts_with('[') => list.write_all(node, &mut content)?,
            Some(_) | None => self.write_content(node, &mut content)?,
        }
        if content.is_empty() && self.only_list().is_some() {
            return Err(node.mistake("this is empty: write null to remove the setting"));
        }
        Ok(format!("<{0}>{content}</{0}>", self.element))
    }

    /// The members that become elements.
    fn translated_members(&self) -> impl Iterator<Item = &Self> {
        self.members.iter().filter(|field| field.name != TRANSITION_MINIMUM)
    }

    /// The list of rules or tags, if the document consists of nothing else.
    fn only_list(&self) -> Option<&Self> {
        let mut members = self.translated_members();
        members.next().filter(|first| first.count != Count::One && members.next().is_none())
    }

    /// Writes all elements for the value of this field.
    fn write_all(&self, node: Node<'_>, xml: &mut String) -> Result<(), Mistake> {
        let items = if self.count == Count::One { [node].into() } else { node.items()? };
        let is_wrapped = self.count == Count::WrappedList;
        if is_wrapped {
            xml.push_str(&format!("<{}>", self.name));
        }
        for item in items {
            xml.push_str(&format!("<{}>", self.element));
            self.write_content(item, xml)?;
            xml.push_str(&format!("</{}>", self.element));
        }
        if is_wrapped {
            xml.push_str(&format!("</{}>", self.name));
        }
        Ok(())
    }

    /// The recursion is as deep as the constants above, whatever the file contains.
    fn write_content(&self, node: Node<'_>, xml: &mut String) -> Result<(), Mistake> {
        if self.members.is_empty() {
            if node.json().starts_with(['{', '[']) {
                return Err(node.mistake("a string, a number, true or false is expected here"));
            }
            escape_into(xml, &node.document()?);
            return Ok(());
        }
        let names: Vec<_> = self.members.iter().map(|field| field.name).collect();
        let object = node.object(&names)?;
        // Only a lifecycle rule and its filters have a prefix.
        if names.contains(&"Prefix") {
            refuse_null_selection(&object)?;
        }
        for field in self.translated_members() {
            if let Some(member) = object.get(field.name) {
                field.write_all(member, xml)?;
            }
        }
        Ok(())
    }
}
