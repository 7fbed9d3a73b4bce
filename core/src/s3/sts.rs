//! The requests for temporary keys, and their answers: `AssumeRole` and `AssumeRoleWithWebIdentity` of Amazon's STS.

use alloc::borrow::Cow;
use alloc::format;
use alloc::string::String;
use core::ops::RangeInclusive;
use core::time::Duration;

use super::access::{IdentityPolicy, PolicyTypo};
use super::call::unsupported_action;
use super::error::{ErrorCode, S3Error};
use super::request::RequestHead;
use super::time::XmlTime;
use super::xml::Element;
use crate::auth::access_key::SecretKey;
use crate::auth::token::Token;
use crate::http::path_and_query;

const NAMESPACE: &str = "https://sts.amazonaws.com/doc/2011-06-15/";

/// The longest form, in bytes.
pub const MAX_FORM_BYTES: usize = 64 * 1024;

/// The longest session policy without its white space, in bytes.
const MAX_SESSION_POLICY_BYTES: usize = 2048;

/// From a quarter of an hour to a year, as in MinIO.
pub(crate) const SECONDS: RangeInclusive<u64> = 900..=365 * 24 * 60 * 60;

/// A request for a temporary key. There is no `Debug`, because it has tokens.
pub struct StsCall {
    pub operation: StsOperation,
    pub duration: Option<Duration>,
    /// As it was sent. It is parsed only for a client that has proven who it is.
    policy: Option<String>,
}

/// How the client proves who it is.
pub enum StsOperation {
    /// The request is signed with an access key.
    AssumeRole,
    /// The request has an ID token from a provider of single sign-on.
    AssumeRoleWithWebIdentity(WebIdentity),
}

pub struct WebIdentity {
    pub id_token: String,
    /// For the provider's endpoint `userinfo`.
    pub access_token: Option<String>,
    pub role_arn: Option<String>,
}

impl StsCall {
    /// Reads the parameters from the form in the body, or else from the query.
    ///
    /// # Errors
    /// `NotImplemented` for other actions; `InvalidArgument`.
    pub fn read(head: &RequestHead<'_>, form: &[u8]) -> Result<Self, S3Error> {
        let target = [b"/?", form, b"&", path_and_query(head.target).1].concat();
        let all = RequestHead { target: &target, ..*head };
        let given =
            |name| Ok::<_, S3Error>(all.parameter(name)?.map(Cow::into_owned).filter(|value| !value.is_empty()));
        let invalid = |message: String| S3Error::new(ErrorCode::InvalidArgument).with_message(message);
        let operation = match given("Action")?.as_deref() {
            Some("AssumeRole") => StsOperation::AssumeRole,
            Some("AssumeRoleWithWebIdentity") => StsOperation::AssumeRoleWithWebIdentity(WebIdentity {
                id_token: given("WebIdentityToken")?
                    .ok_or_else(|| invalid("WebIdentityToken is missing.".into()))?
                    .trim()
                    .into(),
                access_token: given("WebIdentityAccessToken")?,
                role_arn: given("RoleArn")?,
            }),
            Some(_) | None => return Err(unsupported_action()),
        };
        // To ignore these would give more rights than the client has asked for.
        if given("PolicyArns.member.1.arn")?.is_some() {
            return Err(
                S3Error::new(ErrorCode::NotImplemented).with_message("PolicyArns is not implemented: send a Policy.")
            );
        }
        let duration = |text: String| {
            let seconds = text.parse().ok().filter(|seconds| SECONDS.contains(seconds));
            seconds.map(Duration::from_secs).ok_or_else(|| {
                invalid(format!("DurationSeconds must be from {} to {}.", SECONDS.start(), SECONDS.end()))
            })
        };
        Ok(Self { operation, duration: given("DurationSeconds")?.map(duration).transpose()?, policy: given("Policy")? })
    }

    /// The session policy, without its white space.
    pub(crate) fn session_policy(&self) -> Result<Option<String>, S3Error> {
        let Some(text) = &self.policy else { return Ok(None) };
        IdentityPolicy::read(text.as_bytes())?;
        PolicyTypo::refuse(text.as_bytes())?;
        let packed = super::declared::packed(text);
        if packed.len() > MAX_SESSION_POLICY_BYTES {
            let message =
                format!("A session policy can have at most {MAX_SESSION_POLICY_BYTES} bytes, without white space.");
            return Err(S3Error::new(ErrorCode::InvalidArgument).with_message(message));
        }
        Ok(Some(packed))
    }

    /// The name of its action.
    #[must_use]
    pub const fn action(&self) -> &'static str {
        match self.operation {
            StsOperation::AssumeRole => "AssumeRole",
            StsOperation::AssumeRoleWithWebIdentity(_) => "AssumeRoleWithWebIdentity",
        }
    }

    /// The document with the temporary key. `subject` is that of the ID token.
    pub(crate) fn answer(&self, token: &Token, sealed: &str, secret: &SecretKey, subject: Option<&str>) -> String {
        let action = self.action();
        Element::document(&format!("{action}Response"), Some(NAMESPACE), |root| {
            root.nested(&format!("{action}Result"), |result| {
                result.nested("AssumedRoleUser", |user| {
                    user.text("Arn", &format!("arn:aws:iam::000000000000:user/{}", token.parent));
                    user.text("AssumedRoleId", token.id.as_str());
                });
                result.nested("Credentials", |key| {
                    key.text("AccessKeyId", token.id.as_str());
                    key.text("SecretAccessKey", secret.expose());
                    key.text("SessionToken", sealed);
                    key.shown("Expiration", XmlTime(token.expires));
                });
                result.optional("SubjectFromWebIdentityToken", subject);
            });
            root.nested("ResponseMetadata", |metadata| metadata.text("RequestId", token.id.as_str()));
        })
    }
}

/// The document for an error of STS.
pub(crate) fn error_to_xml(code: &str, message: &str, request_id: &str) -> String {
    Element::document("ErrorResponse", Some(NAMESPACE), |root| {
        root.nested("Error", |element| {
            element.text("Type", "Sender");
            element.text("Code", code);
            element.text("Message", message);
        });
        root.text("RequestId", request_id);
    })
}
