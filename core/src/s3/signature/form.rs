//! Signatures of HTML forms. They cover the policy in the form, and nothing else.

use alloc::borrow::Cow;
use alloc::string::ToString as _;
use alloc::vec::Vec;

use base64::Engine as _;
use base64::engine::general_purpose::STANDARD;

use super::authorization::{Credential, check_algorithm};
use super::key::Service;
use super::{Scope, SigningKey};
use crate::s3::error::{ErrorCode, S3Error};
use crate::s3::form::Form;
use crate::s3::time::read_stamp;

/// The claim that a certain key signed the policy of a form. It is not proven until [`verify`](Self::verify) succeeds.
#[derive(Debug, Clone)]
pub struct FormClaim<'a> {
    access_key: Cow<'a, str>,
    scope: Scope,
    policy: &'a str,
    signature: &'a str,
    /// That of a temporary key.
    pub(crate) token: Option<&'a str>,
}

impl<'a> FormClaim<'a> {
    /// Reads the claim, of version 4 or 2; `None` if the form is anonymous.
    ///
    /// # Errors
    /// If the claim is incomplete or malformed.
    pub fn read(form: &'a Form) -> Result<Option<Self>, S3Error> {
        match Self::read_beside_token(form)? {
            Some(Self { token: Some(_), .. }) => Err(ErrorCode::InvalidToken.into()),
            claim => Ok(claim),
        }
    }

    /// Like [`read`](Self::read), also for a temporary key.
    pub(crate) fn read_beside_token(form: &'a Form) -> Result<Option<Self>, S3Error> {
        let token = form.get("x-amz-security-token").filter(|token| !token.is_empty());
        let policy = form.get("policy");
        let needed = |name: &'static str| {
            let message = alloc::format!("Bucket POST must contain a field named '{name}'.");
            form.get(name).ok_or_else(|| S3Error::argument(name, "", message))
        };
        if form.get("x-amz-signature").is_some() || form.get("x-amz-credential").is_some() {
            check_algorithm(needed("x-amz-algorithm")?)?;
            let (credential, date) = (needed("x-amz-credential")?, needed("x-amz-date")?);
            let stamp = read_stamp(date).map(crate::s3::time::stamp);
            let stamp = stamp.ok_or_else(|| S3Error::argument("x-amz-date", date, "The date is not valid."))?;
            let credential = Credential::read(credential, &stamp, Service::S3);
            let Credential { access_key, scope } =
                credential.map_err(|message| S3Error::argument("x-amz-credential", "", message))?;
            let (access_key, signature) = (Cow::Owned(access_key.to_string()), needed("x-amz-signature")?);
            return Ok(Some(Self { access_key, scope, policy: needed("policy")?, signature, token }));
        }
        if policy.is_none() && form.get("signature").is_none() && form.get("awsaccesskeyid").is_none() {
            return token.map_or(Ok(None), |_| Err(ErrorCode::InvalidToken.into()));
        }
        let (access_key, signature) = (Cow::Borrowed(needed("awsaccesskeyid")?), needed("signature")?);
        Ok(Some(Self { access_key, scope: Scope::VERSION_2, policy: needed("policy")?, signature, token }))
    }

    /// The id of the key that supposedly signed the policy.
    #[must_use]
    pub fn access_key(&self) -> &str {
        &self.access_key
    }

    /// What the [`SigningKey`] is derived for.
    #[must_use]
    pub const fn scope(&self) -> &Scope {
        &self.scope
    }

    /// Checks that the owner of this key signed the policy. Returns the text of the policy.
    ///
    /// # Errors
    /// `SignatureDoesNotMatch` if the signature is wrong.
    pub fn verify(&self, key: &SigningKey) -> Result<Vec<u8>, S3Error> {
        if !key.verify_text(self.policy.as_bytes(), self.signature) {
            return Err(S3Error::new(ErrorCode::SignatureDoesNotMatch)
                .with("AWSAccessKeyId", self.access_key.to_string())
                .with("StringToSign", self.policy.to_string()));
        }
        let policy: Vec<u8> = self.policy.bytes().filter(|byte| !byte.is_ascii_whitespace()).collect();
        let invalid = || S3Error::new(ErrorCode::InvalidPolicyDocument).with_message("The policy is not in Base64.");
        STANDARD.decode(policy).map_err(|_| invalid())
    }
}
