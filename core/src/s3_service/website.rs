//! Serves buckets as [websites](crate::s3::website). Each object is read as by a client of S3 without a key.

use alloc::boxed::Box;
use alloc::format;
use alloc::sync::Arc;
use alloc::vec::Vec;

use super::answer::as_error_page;
use super::auth::Client;
use super::copy::head_only;
use super::objects::{GetOptions, get_of};
use super::policy::{Details, replaced};
use super::settings::KnownSettings;
use super::{Action, Context, Exchange, Head, Note, Permit, Reply, Request, Response, Service, answer, is_reserved};
use crate::object::{Bucket, Key, ObjectPath};
use crate::s3::call::Overrides;
use crate::s3::error::{ErrorCode, S3Error};
use crate::s3::request::RequestHead;
use crate::s3::signature::Payload;
use crate::s3::website::{Moved, REDIRECT, Route, Visit, Website, buckets_of, error_page};

/// The headers that policies and CORS rules ask for. Signatures and the headers of S3 have no meaning at a website.
const VISITOR_HEADERS: [&str; 5] =
    ["user-agent", "referer", "origin", "access-control-request-method", "access-control-request-headers"];

/// These are about the object that was asked for, and so not about an error document.
const OBJECT_HEADERS: [&str; 6] =
    ["range", "if-range", "if-match", "if-none-match", "if-modified-since", "if-unmodified-since"];

/// An object that exists and is public.
struct PublicObject {
    path: ObjectPath,
    /// If the permission depends on the object's tags or ACL, this names the only version that may be read.
    permit: Permit,
    /// The redirect in the object's metadata, if it has one.
    moved: Option<Moved>,
}

/// One request to a website.
struct Visitor<'a> {
    service: &'a Service,
    exchange: &'a mut dyn Exchange,
    bucket: &'a Bucket,
    request: Request<'a>,
    /// The request without its range and its conditions.
    unconditional: Request<'a>,
}

impl Service {
    /// Handles a request to the address for websites. Its host names the bucket. Errors are pages of HTML.
    pub async fn serve_website(&self, request: &Request<'_>, exchange: &mut dyn Exchange) -> Response {
        match self.visit(request, exchange).await {
            Ok(response) => self.with_id(None, response),
            Err(error) => {
                let mut head =
                    self.identified(Head::new(error.status())).header("content-type", "text/html; charset=utf-8");
                head = answer::with_retry_headers(head, &error);
                if error.code() == ErrorCode::MethodNotAllowed {
                    head = head.header("allow", "GET, HEAD, OPTIONS");
                }
                Response::Reply(Reply {
                    head: as_error_page(Some(&error), head),
                    body: error_page(&error).into_bytes(),
                })
            }
        }
    }

    async fn visit(&self, request: &Request<'_>, exchange: &mut dyn Exchange) -> Result<Response, S3Error> {
        if !matches!(request.head.method, "GET" | "HEAD" | "OPTIONS") {
            return Err(ErrorCode::MethodNotAllowed.into());
        }
        let authority = request.authority().unwrap_or_default();
        let settings = self.settings_of_host(&authority).await?;
        let bucket = &settings.record.bucket;
        let site = settings.website().ok_or(ErrorCode::NoSuchWebsiteConfiguration)?;
        let visit = Visit::read(&request.head, authority, request.tls.is_some())?;

        let named = |names: &[&str]| -> Vec<_> {
            let is_named = |sent: &str| names.iter().any(|name| name.eq_ignore_ascii_case(sent));
            request.head.headers.iter().copied().filter(|(name, _)| is_named(name)).collect()
        };
        // The S3 code gets a request that names only the bucket, and has none of the visitor's query parameters.
        let target = format!("/{bucket}");
        let of_visitor = named(&VISITOR_HEADERS);
        let all = [&*of_visitor, &named(&OBJECT_HEADERS)].concat();
        let [request, unconditional] = [&all, &of_visitor].map(|headers| Request {
            head: RequestHead { method: request.head.method, target: target.as_bytes(), headers },
            ..*request
        });
        if request.head.method == "OPTIONS" {
            return self.preflight(&request).await.map(Response::Reply);
        }
        self.allow_origin(&request, exchange).await;
        // The request takes one of the server's slots for clients, or is refused if all are busy.
        exchange.take_place().map_err(|refusal| S3Error::from(&refusal))?;
        Visitor { service: self, exchange, bucket, request, unconditional }.answer(site, &visit).await
    }

    async fn settings_of_host(&self, authority: &str) -> Result<Arc<KnownSettings>, S3Error> {
        for bucket in buckets_of(authority, &self.domains()) {
            match self.settings(&bucket).await {
                Ok(_) if is_reserved(&bucket) => {}
                Err(error) if error.code() == ErrorCode::NoSuchBucket => {}
                found => return found,
            }
        }
        let message = "No bucket matches this host name. Open the website at a host name that matches its bucket.";
        Err(S3Error::new(ErrorCode::NoSuchBucket).with_message(message))
    }
}

impl Visitor<'_> {
    async fn answer(&mut self, site: &Website, visit: &Visit) -> Result<Response, S3Error> {
        let error = match self.page(site, visit).await {
            Ok(response) => return Ok(response),
            Err(error) => error,
        };
        // If `/docs` is missing but `/docs/` has an index document, the visitor is redirected there.
        if is_absent(&error)
            && let Some((index, moved)) = site.as_folder(visit)
        {
            match self.find(&index).await {
                Ok(_) => return Ok(redirect(&moved)),
                Err(other) if is_absent(&other) => {}
                Err(other) => return Err(other),
            }
        }
        if let Some(moved) = site.by_rule(visit, Some(error.status())) {
            return Ok(redirect(&moved));
        }
        // An error about a range or a condition is meant for a program, so it gets no error document.
        if !matches!(error.status(), 400..=404) {
            return Err(error);
        }
        let Some(key) = site.error_document() else { return Err(error) };
        self.send(key, Some(&error)).await.map_err(|_| error)
    }

    async fn page(&mut self, site: &Website, visit: &Visit) -> Result<Response, S3Error> {
        match site.route(visit)? {
            Route::Moved(moved) => {
                self.exchange.note(Note::Page { bucket: self.bucket, key: None });
                Ok(redirect(&moved))
            }
            Route::Object(key) => {
                self.exchange.note(Note::Page { bucket: self.bucket, key: Some(&key) });
                self.send(&key, None).await
            }
        }
    }

    /// Checks that an object exists and is public.
    async fn find(&mut self, key: &Key) -> Result<PublicObject, S3Error> {
        let path = ObjectPath { bucket: self.bucket.clone(), key: key.clone() };
        let permit =
            self.service.authorize(&self.request, None, Action::for_call(&get_of(&path), Details::Head)).await?;
        let head = self.service.read_head(path.clone(), permit.version, head_only()).await;
        // If the permitted version was replaced meanwhile, the error tells the client to try again.
        let head = if permit.version.is_some() { head.map_err(replaced) } else { head }?;
        let moved = head.metadata.properties().get(REDIRECT).map(|location| Moved::to(301, location));
        Ok(PublicObject { path, permit, moved })
    }

    /// Sends an object, as the document for this error if there is one.
    async fn send(&mut self, key: &Key, error: Option<&S3Error>) -> Result<Response, S3Error> {
        let PublicObject { path, permit, moved } = self.find(key).await?;
        if error.is_none()
            && let Some(moved) = moved
        {
            return Ok(redirect(&moved));
        }
        let request = if error.is_some() { &self.unconditional } else { &self.request };
        let is_head = request.head.method == "HEAD";
        let options = GetOptions { version: None, is_head, part: None, overrides: Overrides::default() };
        let exchange = &mut *self.exchange;
        let cx = &mut Context {
            request,
            exchange,
            payload: Payload::Unsigned,
            client: Client(None),
            permit,
            page_for_error: error,
        };
        match Box::pin(self.service.get(cx, path, options)).await? {
            Response::Head { head, length_bytes } if error.is_some() => {
                Ok(Response::Head { head: as_error_page(error, self.service.identified(head)), length_bytes })
            }
            other @ (Response::Head { .. } | Response::Reply(_) | Response::Located(_) | Response::Sent) => Ok(other),
        }
    }
}

/// Where only some objects are public, a missing one is refused like a private one.
const fn is_absent(error: &S3Error) -> bool {
    matches!(error.status(), 403 | 404)
}

fn redirect(moved: &Moved) -> Response {
    Response::Reply(answer::empty(moved.status).header("location", &moved.location))
}
