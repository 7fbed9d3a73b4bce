//! Single sign-on with OpenID Connect.
//!
//! A sign-in uses these parts in order:
//!
//! 1. A [`Provider`] holds the operator's settings for one identity provider.
//! 2. Its discovery document, the [`Metadata`], names the provider's endpoints and the address of its [`SigningKeys`].
//! 3. The provider issues an [`IdToken`], which is checked against the settings and the signing keys.
//! 4. The token's claims describe a [`Person`], who becomes a user of the store. Their user ID is a hash of the issuer, the
//!    client ID and the subject.
//!
//! Only the operator's environment variables define providers. No request can make the server call another address.

mod id_token;
mod metadata;
mod person;
mod provider;
mod signing_keys;
mod variables;
mod web_url;

pub use self::id_token::{IdToken, MAX_ID_TOKEN_BYTES};
pub use self::metadata::Metadata;
pub(crate) use self::person::id_of_person;
pub use self::person::{Person, is_id_of_person};
pub use self::provider::{Provider, Redirect};
pub use self::signing_keys::{Algorithm, PublicKey, SigningKeys};
pub use self::web_url::WebUrl;

#[cfg(test)]
mod tests;
