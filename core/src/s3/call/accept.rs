//! Which new values of a bucket's settings are accepted.
//!
//! A setting is kept and returned only if Lode does what it says, or if it says nothing that would have to be done.
//! Anything else is refused, so that a client never relies on a setting that has no effect.

use alloc::string::String;

use super::setting::{BucketSetting, not_implemented};
use crate::catalog::BucketLock;
use crate::s3::acl::Ownership;
use crate::s3::cors::CorsRules;
use crate::s3::encryption;
use crate::s3::error::{ErrorCode, S3Error};
use crate::s3::lifecycle::Lifecycle;
use crate::s3::tags::{MAX_BUCKET_TAGS, Tags};
use crate::s3::website::Website;
use crate::s3::xml::read::{Received, document, malformed};
use crate::s3::xml::{Element, NAMESPACE};

/// What blocks public access. The listener heeds all of them.
const BLOCKS: [&str; 4] = ["BlockPublicAcls", "IgnorePublicAcls", "BlockPublicPolicy", "RestrictPublicBuckets"];

impl BucketSetting {
    /// Reads the body of a PUT. Returns the document to keep and to return from then on; `None` if that is the same as
    /// without the setting.
    ///
    /// # Errors
    /// `MalformedXML`; `NotImplemented` if Lode would have to do something that it cannot do.
    pub fn accept(self, body: &[u8]) -> Result<Option<String>, S3Error> {
        let refused = || not_implemented(self.name());
        match self {
            Self::Tagging => {
                let tags = Tags::read(body, MAX_BUCKET_TAGS)?;
                Ok((!tags.is_empty()).then(|| tags.to_xml()))
            }
            Self::OwnershipControls => Ownership::read(body).map(|ownership| Some(ownership.to_xml())),
            Self::PublicAccessBlock => document(body, "PublicAccessBlockConfiguration", |root| {
                let mut kept = [false; BLOCKS.len()];
                for (kept, name) in kept.iter_mut().zip(BLOCKS) {
                    *kept = flag(root, name)?;
                }
                Ok(Some(Element::document("PublicAccessBlockConfiguration", Some(NAMESPACE), |root| {
                    BLOCKS.iter().zip(kept).for_each(|(name, kept)| root.shown(name, kept));
                })))
            }),
            Self::RequestPayment => {
                document(body, "RequestPaymentConfiguration", |root| match root.word("Payer")?.as_deref() {
                    Some("BucketOwner") => Ok(None),
                    Some("Requester") => Err(refused()),
                    Some(_) | None => Err(malformed()),
                })
            }
            Self::Accelerate => {
                document(body, "AccelerateConfiguration", |root| match root.word("Status")?.as_deref() {
                    Some("Suspended") => {
                        Ok(Some(Element::document("AccelerateConfiguration", Some(NAMESPACE), |root| {
                            root.text("Status", "Suspended");
                        })))
                    }
                    Some("Enabled") => Err(refused()),
                    Some(_) | None => Err(malformed()),
                })
            }
            Self::Logging => document(body, "BucketLoggingStatus", |root| nothing_in(root, refused)),
            Self::Notification => document(body, "NotificationConfiguration", |root| nothing_in(root, refused)),
            Self::Cors => CorsRules::read(body).map(|rules| Some(rules.to_xml())),
            Self::Lifecycle => Lifecycle::read(body).map(|rules| Some(rules.to_xml())),
            Self::Website => Website::read(body).map(|site| Some(site.to_xml())),
            Self::ObjectLock => BucketLock::read(body).map(|lock| Some(lock.to_xml())),
            Self::Encryption => encryption::accept(body),
            Self::Acl => Err(ErrorCode::AccessControlListNotSupported.into()),
            Self::Abac
            | Self::Analytics
            | Self::DefaultStorageClass
            | Self::IntelligentTiering
            | Self::Inventory
            | Self::Metrics
            | Self::Policy
            | Self::PolicyStatus
            | Self::Replication
            | Self::Versioning => Err(refused()),
        }
    }
}

/// Such a document turns a feature off.
fn nothing_in(root: Received<'_, '_>, refused: impl FnOnce() -> S3Error) -> Result<Option<String>, S3Error> {
    if root.children().next().is_none() { Ok(None) } else { Err(refused()) }
}

fn flag(root: Received<'_, '_>, name: &'static str) -> Result<bool, S3Error> {
    match root.word(name)?.as_deref() {
        None => Ok(false),
        Some(text) if text.eq_ignore_ascii_case("false") => Ok(false),
        Some(text) if text.eq_ignore_ascii_case("true") => Ok(true),
        Some(_) => Err(malformed()),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn what_would_have_to_be_done_is_refused() {
        let accept = |setting: BucketSetting, body: &str| {
            setting.accept(body.as_bytes()).map(|kept| kept.is_some()).map_err(|error| error.code())
        };
        let ownership = |name| {
            alloc::format!(
                "<OwnershipControls><Rule><ObjectOwnership>{name}</ObjectOwnership></Rule></OwnershipControls>"
            )
        };
        for (setting, body, expected) in [
            (
                BucketSetting::Tagging,
                "<Tagging><TagSet><Tag><Key>a</Key><Value>b</Value></Tag></TagSet></Tagging>",
                Ok(true),
            ),
            (BucketSetting::Tagging, "<Tagging><TagSet/></Tagging>", Ok(false)),
            (BucketSetting::OwnershipControls, &ownership("BucketOwnerEnforced"), Ok(true)),
            (BucketSetting::OwnershipControls, &ownership("ObjectWriter"), Ok(true)),
            (BucketSetting::OwnershipControls, &ownership("Nobody"), Err(ErrorCode::MalformedXML)),
            (
                BucketSetting::RequestPayment,
                "<RequestPaymentConfiguration><Payer>BucketOwner</Payer></RequestPaymentConfiguration>",
                Ok(false),
            ),
            (
                BucketSetting::RequestPayment,
                "<RequestPaymentConfiguration><Payer>Requester</Payer></RequestPaymentConfiguration>",
                Err(ErrorCode::NotImplemented),
            ),
            (BucketSetting::Logging, "<BucketLoggingStatus/>", Ok(false)),
            (
                BucketSetting::Logging,
                "<BucketLoggingStatus><LoggingEnabled/></BucketLoggingStatus>",
                Err(ErrorCode::NotImplemented),
            ),
            (BucketSetting::Encryption, "<ServerSideEncryptionConfiguration/>", Err(ErrorCode::MalformedXML)),
            (BucketSetting::Website, "<WebsiteConfiguration/>", Err(ErrorCode::InvalidArgument)),
        ] {
            assert_eq!(accept(setting, body), expected, "{body}");
        }
        let block =
            "<PublicAccessBlockConfiguration><BlockPublicAcls>TRUE</BlockPublicAcls></PublicAccessBlockConfiguration>";
        let kept = BucketSetting::PublicAccessBlock.accept(block.as_bytes()).unwrap().unwrap();
        assert!(kept.contains("<BlockPublicAcls>true</BlockPublicAcls><IgnorePublicAcls>false</IgnorePublicAcls>"));
        assert_eq!(BucketSetting::PublicAccessBlock.accept(kept.as_bytes()), Ok(Some(kept)));
    }
}
