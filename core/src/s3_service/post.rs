//! Stores objects that browsers upload from HTML forms.

use alloc::borrow::ToOwned as _;
use alloc::vec;
use alloc::vec::Vec;
use core::ops::RangeInclusive;

use super::auth::Client;
use super::cause::cause_of;
use super::policy::Details;
use super::{Action, Context, Exchange, Note, Permit, Proof, ReceivedBody, Reply, Request, Service};
use crate::api_server::messages::versions::NewVersion;
use crate::auth::fair_share::FREE_DOCUMENT_BYTES;
use crate::http::conditions::Conditions;
use crate::object::event::Source;
use crate::object::{Bucket, ObjectPath};
use crate::s3::acl::{Acl, CannedAcl};
use crate::s3::call::{Call, ObjectOperation};
use crate::s3::encryption::Wanted;
use crate::s3::error::{ErrorCode, S3Error};
use crate::s3::form::{self, Form, FormFile, FormReader, MAX_FIELDS_BYTES, Policy, Success};
use crate::s3::request::RequestHead;
use crate::s3::signature::{FormClaim, Payload};
use crate::s3::upload::UploadHeaders;

/// The terms on which a form may store its file.
struct AuthorizedForm {
    /// The service for the write.
    writer: Service,
    /// The allowed lengths of the file.
    lengths: RangeInclusive<u64>,
    /// The ACL that the object gets.
    acl: Option<Acl>,
}

impl Service {
    /// Stores the file in a form.
    pub(super) async fn post(
        &self,
        request: &Request<'_>,
        exchange: &mut dyn Exchange,
        bucket: Bucket,
    ) -> Result<Reply, S3Error> {
        let (form, file) = read_fields(request, exchange).await?;
        let path = ObjectPath { bucket, key: form.key()? };
        exchange.note(Note::FormKey(&path.key));
        let AuthorizedForm { writer, lengths, acl } =
            match self.authorize_form_upload(request, exchange, &form, &path).await {
                Ok(allowed) => allowed,
                Err(error) => return Err(self.refuse(request, error).await),
            };
        self.check_owner_in(&form)?;
        let (new, body, encryption) = new_version(&form, file, lengths, path.clone(), acl)?;
        writer.check_lock(&path.bucket, &new.metadata).await?;
        // The form was authorized above, so the context needs neither the client nor a permit.
        let mut cx = Context::new(request, exchange, Payload::Unsigned, Client(None), Permit::default())?;
        let stored = writer.receive_object(&mut cx, new, body, &encryption).await?;
        Ok(reply_of_form(&Success::from_form(&form), &path, &self.url_of(request, &path), stored))
    }

    /// Refuses a form whose bucket must belong to somebody else.
    fn check_owner_in(&self, form: &Form) -> Result<(), S3Error> {
        let name = "x-amz-expected-bucket-owner";
        let Some(owner) = form.get(name) else { return Ok(()) };
        self.check_owner(&RequestHead { method: "POST", target: b"/", headers: &[(name, owner.as_bytes())] })
    }

    /// Checks the form's signature, its client's permissions and its POST policy. A form without a signature needs a bucket in
    /// which everybody can store objects.
    async fn authorize_form_upload(
        &self,
        request: &Request<'_>,
        exchange: &mut dyn Exchange,
        form: &Form,
        path: &ObjectPath,
    ) -> Result<AuthorizedForm, S3Error> {
        let sent = ["acl", "x-amz-acl"].into_iter().find_map(|field| form.get(field).filter(|name| !name.is_empty()));
        let sent = sent.map(CannedAcl::named).transpose()?;
        let call = Call::Object { path: path.clone(), version: None, call: ObjectOperation::Put };
        let login = match FormClaim::read_beside_token(form)? {
            Some(claim) => Some(self.authenticate(request, Proof::Form(&claim)).await?),
            None => None,
        };
        if let Some(login) = &login {
            exchange.note(login.note());
        }
        self.refuse_view(Client(login.as_ref()), &path.bucket).await?;
        let writer = self.for_write(&path.bucket).await?.caused_by(cause_of(request, login.as_ref(), Source::Form));
        writer.authorize(request, login.as_ref(), Action::for_call(&call, Details::Form(form))).await?;
        let lengths = match &login {
            Some(login) => Policy::read(&login.form_policy)?.check(form, &path.bucket, self.host.time_of_day())?,
            None => 0..=u64::MAX,
        };
        let acl = writer.acl_of_new(Client(login.as_ref()), path, sent).await?;
        Ok(AuthorizedForm { writer, lengths, acl })
    }
}

/// Reads the form's fields, up to the start of its file.
async fn read_fields(request: &Request<'_>, exchange: &mut dyn Exchange) -> Result<(Form, FormFile), S3Error> {
    let mut reader = FormReader::new(&request.head)?;
    let mut buffer = vec![0; 16 * 1024];
    let mut received_bytes = 0;
    loop {
        let count = exchange.read(&mut buffer).await?;
        if let Some(begun) = reader.take(buffer.get(..count).unwrap_or_default())? {
            return Ok(begun);
        }
        if count == 0 {
            return Err(ErrorCode::MalformedPOSTRequest.into());
        }
        if received_bytes <= FREE_DOCUMENT_BYTES && received_bytes + count > FREE_DOCUMENT_BYTES {
            exchange.reserve_document(MAX_FIELDS_BYTES + buffer.len()).await?;
        }
        received_bytes += count;
    }
}

fn new_version(
    form: &Form,
    file: FormFile,
    lengths: RangeInclusive<u64>,
    path: ObjectPath,
    acl: Option<Acl>,
) -> Result<(NewVersion, ReceivedBody, Wanted), S3Error> {
    let headers = form.headers()?;
    let headers: Vec<_> = headers.iter().map(|(name, value)| (*name, value.as_bytes())).collect();
    let head = RequestHead { method: "POST", target: b"/", headers: &headers };
    let (content_type, metadata) = UploadHeaders { acl, ..UploadHeaders::read(&head)? }.into_metadata()?;
    let body = ReceivedBody::of_form(&head, file, lengths)?;
    let conditions = Conditions::default();
    let new = NewVersion { path, declared_bytes: None, conditions, content_type, metadata };
    Ok((new, body, Wanted::read(&head)?))
}

/// The response that the form asks for. `stored` is the one that a PUT would get, with the headers about the object.
fn reply_of_form(success: &Success, path: &ObjectPath, location: &str, stored: Reply) -> Reply {
    let etag = stored.head.value_of("etag").unwrap_or_default().to_owned();
    let (status, mut reply) = match success {
        Success::Empty { status } => (*status, stored.header("location", location)),
        Success::Created => {
            let created = Reply { body: form::created(location, path, &etag).into_bytes(), ..stored };
            (201, created.header("content-type", "application/xml").header("location", location))
        }
        Success::Redirect { url } => (303, stored.header("location", &form::redirected(url, path, &etag))),
    };
    reply.head.status = status;
    reply
}
