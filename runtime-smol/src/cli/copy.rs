//! `lode cp`: copies a file or an object, or a whole folder.

mod local_files;

use std::path::Path;
use std::time::Duration;

use futures::stream::{self, TryStreamExt as _};
use http_types::Method;
use lode_core::object::ObjectPath;
use lode_smol::http::client::Request;

use self::local_files::{LocalFiles, file_for};
use super::api_servers::ApiServers;
use super::cluster::small_body;
use super::folder::{Folder, Outcome, Tally};
use super::list::ListedObject;
use super::object::{Object, s3_target};
use super::{get, put, s3_answer};
use crate::startup::args::CopyArgs;
use crate::startup::failure::Failure;
use crate::startup::name::for_people;
use crate::startup::output::{Output, to_json};
use crate::startup::progress::Progress;
use crate::startup::s3_url::{S3Url, is_s3_url};

/// How often a download that receives no data is retried in a row.
const RETRIES: u32 = 5;

/// The server may have to read and write a large object before it answers.
const COPY_TIMEOUT: Duration = Duration::from_secs(3600);

struct Copier<'a> {
    servers: ApiServers,
    args: &'a CopyArgs,
    output: Output,
}

/// What `--json` prints for a single file or object.
#[derive(serde::Serialize)]
struct Report<'a> {
    from: &'a str,
    to: &'a str,
}

/// Runs the command.
pub(super) async fn run(args: &CopyArgs, output: Output) -> Result<(), Failure> {
    let copier = Copier { servers: ApiServers::new(&args.common.cluster), args, output };
    let is_from_store = is_s3_url(args.from.as_os_str());
    let is_to_store = is_s3_url(args.to.as_os_str());
    if !is_from_store && !is_to_store {
        return Err(Failure::Usage("either FROM or TO must begin with s3://".to_owned()));
    }
    if args.encrypt && !(is_from_store && is_to_store) {
        return Err(Failure::Usage(
            "--encrypt is for copies within the store: FROM and TO must begin with s3://".to_owned(),
        ));
    }
    let is_one_file = !is_from_store && args.from.is_file();
    if !args.recursive || is_one_file {
        return copier.copy_one().await;
    }
    let tally = match (is_from_store, is_to_store) {
        (false, _) => copier.upload_folder().await?,
        (true, false) => copier.download_folder().await?,
        (true, true) => copier.copy_folder().await?,
    };
    if is_from_store && tally.objects + tally.failed == 0 {
        let message = format!("there are no objects in the folder {}", Folder::parse(args.from.as_os_str())?);
        return Err(Failure::Refused { status: 404, code: "not_found".to_owned(), message });
    }
    tally.report("copied", output)
}

impl Copier<'_> {
    async fn copy_one(&self) -> Result<(), Failure> {
        let from = &self.args.from;
        let needs_flag = || Failure::Usage(format!("{} is a folder: add -r to copy everything in it", from.display()));
        let progress = Progress::new(self.output, true, "cp");
        let destination = match S3Url::parse(from.as_os_str(), false)? {
            None if from.is_dir() => return Err(needs_flag()),
            None => {
                let name = from.file_name().unwrap_or_default().to_str();
                let object = Object::in_bucket(self.destination_object(name)?);
                put::upload_file(&self.servers, &object, from, &progress).await?;
                object.given_name().to_owned()
            }
            Some(S3Url { key, .. }) if key.is_empty() || key.ends_with('/') => return Err(needs_flag()),
            Some(S3Url { key, .. }) => {
                let source = Folder { prefix: String::new(), ..Folder::parse(from.as_os_str())? }.path_of(&key)?;
                self.copy_object(&source, key.rsplit('/').next().unwrap_or_default(), &progress).await?
            }
        };
        drop(progress);
        let report = Report { from: &from.to_string_lossy(), to: &destination };
        let message = for_people(&format!("copied {} to {destination}", report.from));
        self.output.done(&(message + "\n"), &to_json(&report))
    }

    /// Copies one object to `TO`, and returns the full name of the copy. `name` is used if `TO` is a folder.
    async fn copy_object(&self, source: &ObjectPath, name: &str, progress: &Progress) -> Result<String, Failure> {
        let to = &self.args.to;
        if is_s3_url(to.as_os_str()) {
            let destination = self.destination_object(Some(name))?;
            self.copy_within(source, &destination).await?;
            return Ok(Object::in_bucket(destination).given_name().to_owned());
        }
        let is_folder = to.is_dir() || to.as_os_str().as_encoded_bytes().ends_with(b"/");
        let file = if is_folder { file_for(to, name)? } else { to.clone() };
        if is_folder {
            create_directory(to)?;
        }
        get::download_file(&self.servers, &Object::in_bucket(source.clone()), &file, RETRIES, progress).await?;
        Ok(file.to_string_lossy().into_owned())
    }

    /// The object that `TO` names. If that is a bucket or ends with a slash, the object has this name in it.
    fn destination_object(&self, name: Option<&str>) -> Result<ObjectPath, Failure> {
        let folder = Folder::parse(self.args.to.as_os_str())?;
        let key = S3Url::parse(self.args.to.as_os_str(), false)?.map(|url| url.key).unwrap_or_default();
        if key != folder.prefix {
            return Folder { prefix: String::new(), ..folder }.path_of(&key);
        }
        folder.path_of(name.ok_or_else(local_files::not_utf8)?)
    }

    async fn upload_folder(&self) -> Result<Tally, Failure> {
        let destination = &Folder::parse(self.args.to.as_os_str())?;
        let jobs = LocalFiles::in_directory(&self.args.from)?.map(|found| {
            Ok(async move {
                let upload = async {
                    let object = Object::in_bucket(destination.path_of(&found.name?)?);
                    put::upload_file(&self.servers, &object, &found.path, &self.hidden_progress()).await
                };
                let result = upload.await;
                Outcome { name: found.path.to_string_lossy().into_owned(), result }
            })
        });
        Tally::collect(stream::iter(jobs), "uploading", self.output).await
    }

    async fn download_folder(&self) -> Result<Tally, Failure> {
        let source = &Folder::parse(self.args.from.as_os_str())?;
        let jobs = source.objects(&self.servers).map_ok(|ListedObject { name, size, .. }| async move {
            let result = self.download_into_folder(source, &name, size).await;
            Outcome { name, result }
        });
        Tally::collect(jobs, "downloading", self.output).await
    }

    async fn download_into_folder(&self, source: &Folder, name: &str, size_bytes: u64) -> Result<u64, Failure> {
        // Many tools store an empty object to stand for a folder.
        if size_bytes == 0 && (name.is_empty() || name.ends_with('/')) {
            let directory =
                name.strip_suffix('/').map_or(Ok(self.args.to.clone()), |name| file_for(&self.args.to, name))?;
            return create_directory(&directory).map(|()| 0);
        }
        let file = file_for(&self.args.to, name)?;
        file.parent().map_or(Ok(()), create_directory)?;
        let object = Object::in_bucket(source.path_of(name)?);
        get::download_file(&self.servers, &object, &file, RETRIES, &self.hidden_progress()).await
    }

    async fn copy_folder(&self) -> Result<Tally, Failure> {
        let source = &Folder::parse(self.args.from.as_os_str())?;
        let destination = &Folder::parse(self.args.to.as_os_str())?;
        // The listing would find the copies, or the copies would replace objects that have yet to be copied.
        let overlap = destination.prefix.starts_with(&source.prefix) || source.prefix.starts_with(&destination.prefix);
        let is_encrypted_in_place = self.args.encrypt && source.prefix == destination.prefix;
        if source.bucket == destination.bucket && overlap && !is_encrypted_in_place {
            return Err(Failure::Usage(format!(
                "{source} and {destination} overlap: copy to another folder or bucket"
            )));
        }
        let is_copyable =
            |object: &ListedObject| std::future::ready(!object.name.is_empty() || !destination.prefix.is_empty());
        let jobs = source.objects(&self.servers).try_filter(is_copyable).map_ok(
            |ListedObject { name, size, .. }| async move {
                let copy = async { self.copy_within(&source.path_of(&name)?, &destination.path_of(&name)?).await };
                let result = copy.await.map(|()| size);
                Outcome { name, result }
            },
        );
        Tally::collect(jobs, "copying", self.output).await
    }

    /// Lets the server make the copy, with the object's metadata and tags.
    async fn copy_within(&self, source: &ObjectPath, destination: &ObjectPath) -> Result<(), Failure> {
        let target = s3_target(destination);
        let request = Request::new(Method::Put, &target).head_limit(COPY_TIMEOUT);
        let source = source.to_url_path();
        let mut headers = vec![("x-amz-copy-source", source.as_str())];
        if self.args.encrypt {
            headers.push(("x-amz-server-side-encryption", "AES256"));
        }
        let response = self.servers.send_signing(&request, &headers).await?;
        // A long copy has the status 200 even if it fails.
        s3_answer::refusal(500, &small_body(response).await?).map_or(Ok(()), Err)
    }

    fn hidden_progress(&self) -> Progress {
        Progress::new(self.output, false, "cp")
    }
}

fn create_directory(path: &Path) -> Result<(), Failure> {
    std::fs::create_dir_all(path).map_err(|error| Failure::Local { action: "create", path: path.to_owned(), error })
}
