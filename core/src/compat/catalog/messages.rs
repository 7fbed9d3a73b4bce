//! Puts requests into the released messages of the API server's state machine, and takes answers out of them.

use alloc::boxed::Box;

use crate::api_server::messages::ApiResponse;
use crate::api_server::messages::versions::{VersionOperation, VersionResponse};
use crate::catalog::interface::{Answer, Request};

impl VersionOperation {
    /// The operation that passes this request to the catalog.
    #[doc(hidden)]
    #[must_use]
    pub fn ask_catalog(request: Request) -> Self {
        Self::AskCatalog(request.into())
    }
}

impl ApiResponse {
    /// Takes the catalog's answer out of the response to [`VersionOperation::ask_catalog`].
    ///
    /// # Errors
    /// Returns the response if it is anything else, such as a refusal.
    #[doc(hidden)]
    pub fn into_catalog_answer(self) -> Result<Answer, Box<Self>> {
        if let Self::Version(VersionResponse::Catalog(answer)) = self { Ok(answer.into()) } else { Err(Box::new(self)) }
    }
}
