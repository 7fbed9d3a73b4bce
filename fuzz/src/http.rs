//! Targets for HTTP and Lode's own routes.

pub(crate) mod chunked_body;
pub(crate) mod headers;
pub(crate) mod http_request_head;
pub(crate) mod http_response_head;
pub(crate) mod name;
pub(crate) mod version_resource;
