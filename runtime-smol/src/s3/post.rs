//! Stores objects that browsers upload from HTML forms.

use std::ops::RangeInclusive;

use lode_core::api_server::messages::versions::NewVersion;
use lode_core::catalog::{Bucket, ObjectPath};
use lode_core::conditions::Conditions;
use lode_core::s3::access::SignaturePlace;
use lode_core::s3::acl::{Acl, CannedAcl};
use lode_core::s3::call::{ObjectCall, S3Call};
use lode_core::s3::encryption::Requested;
use lode_core::s3::error::{ErrorCode, S3Error};
use lode_core::s3::form::{self, Form, FormFile, FormReader, Policy, Success};
use lode_core::s3::request::RequestHead;
use lode_core::s3::signature::FormClaim;
use lode_core::s3::upload::UploadHeaders;

use super::admission::Client;
use super::answer;
use super::head::with_head;
use super::keys::Looked;
use super::policy::Details;
use super::received_body::{ReceivedBody, read};
use super::service::Service;
use crate::clock::time_of_day;
use crate::http::server::{Exchange, NamedObject};
use crate::reply::Reply;

impl Service {
    /// Stores the file in a form.
    pub(super) async fn post(&self, mut exchange: Exchange, bucket: Bucket) {
        let begun = async {
            let (form, file) = read_fields(&mut exchange).await?;
            let key = form.key()?;
            self.note_objects(&exchange, [NamedObject { key: key.to_string(), version: None, error: None }]);
            let path = ObjectPath { bucket, key };
            let (lengths, acl) = self.allow(&exchange, &form, &path).await?;
            self.check_owner_in(&form)?;
            let (new, body, encryption) = new_version(&form, file, lengths, path, acl)?;
            self.check_lock(&new.path.bucket, &new.metadata).await?;
            Ok::<_, S3Error>((Success::of(&form), new, body, encryption))
        };
        let (success, new, body, encryption) = match begun.await {
            Ok(begun) => begun,
            Err(error) => return self.refuse(exchange, error).await,
        };
        let _place = match self.take_place(&exchange) {
            Ok(place) => place,
            Err(error) => return answer::respond(exchange, Err(error)).await,
        };
        let path = new.path.clone();
        if let Some((exchange, stored)) = self.receive_object(exchange, new, body, &encryption).await {
            let location = self.url_of(&exchange.origin(), &path);
            answer::respond(*exchange, stored.map(|stored| told(&success, &path, &location, stored))).await;
        }
    }

    /// Refuses a form whose bucket must belong to somebody else.
    fn check_owner_in(&self, form: &Form) -> Result<(), S3Error> {
        let name = "x-amz-expected-bucket-owner";
        let Some(owner) = form.get(name) else { return Ok(()) };
        self.check_owner(&RequestHead { method: "POST", target: b"/", headers: &[(name, owner.as_bytes())] })
    }

    /// Checks the signature of the form, and what its client and its policy may do. Returns the allowed lengths of the file,
    /// and the access control list that the object gets. A form without a signature needs a bucket where everybody can store
    /// objects.
    async fn allow(
        &self,
        exchange: &Exchange,
        form: &Form,
        path: &ObjectPath,
    ) -> Result<(RangeInclusive<u64>, Option<Acl>), S3Error> {
        let sent = ["acl", "x-amz-acl"].into_iter().find_map(|field| form.get(field).filter(|name| !name.is_empty()));
        let sent = sent.map(CannedAcl::named).transpose()?;
        let call = S3Call::Object { path: path.clone(), version: None, call: ObjectCall::Put };
        let Some(claim) = FormClaim::read(form)? else {
            self.permit(exchange, &Client::Anonymous, &call, Details::Form(form)).await?;
            return Ok((0..=u64::MAX, self.acl_of_new(&Client::Anonymous, path, sent).await?));
        };
        let access_key = match self.keys.look(claim.access_key())? {
            Looked::Known(access_key) => access_key,
            Looked::Unknown(question) => self.keys.ask(&self.engine, question).await?,
        };
        let policy = self.keys.with_signing_key(&access_key, claim.scope(), |signing| claim.verify(signing))?;
        self.note_client(exchange, &access_key);
        let client = Client::of_key(&self.keys, access_key, claim.scope(), SignaturePlace::Form);
        self.permit(exchange, &client, &call, Details::Form(form)).await?;
        let lengths = Policy::read(&policy)?.check(form, &path.bucket, time_of_day())?;
        Ok((lengths, self.acl_of_new(&client, path, sent).await?))
    }
}

async fn read_fields(exchange: &mut Exchange) -> Result<(Form, FormFile), S3Error> {
    let mut reader = with_head(exchange, FormReader::new)?;
    let mut buffer = vec![0; 16 * 1024];
    loop {
        let count = read(exchange, &mut buffer).await?;
        if let Some(begun) = reader.take(buffer.get(..count).unwrap_or_default())? {
            return Ok(begun);
        }
        if count == 0 {
            return Err(ErrorCode::MalformedPOSTRequest.into());
        }
    }
}

fn new_version(
    form: &Form,
    file: FormFile,
    lengths: RangeInclusive<u64>,
    path: ObjectPath,
    acl: Option<Acl>,
) -> Result<(NewVersion, ReceivedBody, Requested), S3Error> {
    let headers = form.headers()?;
    let headers: Vec<_> = headers.iter().map(|(name, value)| (*name, value.as_bytes())).collect();
    let head = RequestHead { method: "POST", target: b"/", headers: &headers };
    let (content_type, metadata) = UploadHeaders { acl, ..UploadHeaders::read(&head)? }.into_metadata()?;
    let body = ReceivedBody::of_form(&head, file, lengths)?;
    let conditions = Conditions::default();
    let new = NewVersion { path, declared_bytes: None, conditions, content_type, metadata };
    Ok((new, body, Requested::read(&head)?))
}

/// The response that the form asks for. `stored` is the one that a PUT would get, with the headers about the object.
fn told(success: &Success, path: &ObjectPath, location: &str, stored: Reply) -> Reply {
    let etag = stored.head.value_of("etag").unwrap_or_default().to_owned();
    let head = stored.head;
    match success {
        Success::Empty { status } => {
            Reply { head: answer::with_status(head, *status).text_header("location", location), body: Vec::new() }
        }
        Success::Created => Reply {
            head: answer::with_status(head, 201)
                .header("content-type", "application/xml")
                .text_header("location", location),
            body: form::created(location, path, &etag).into_bytes(),
        },
        Success::Redirect { url } => Reply {
            head: answer::with_status(head, 303).header("location", &form::redirected(url, path, &etag)),
            body: Vec::new(),
        },
    }
}
