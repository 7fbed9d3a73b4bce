//! Carries the requests of the core's S3 client to another store.
//!
//! This floor uses `base`, `tls` and `http`.

#[cfg(test)]
mod tests;

use std::sync::atomic::{AtomicU64, Ordering};
use std::sync::{Arc, Mutex, PoisonError};
use std::time::{Duration, Instant};

use async_io::Timer;
use http_types::Method;
use lode_core::base::time::WallTime;
use lode_core::s3::client::{
    Body, BoxFuture, Content, Endpoint, Error, Headers, Request, Response, Transport, content_of,
};

use crate::base::chunks::ChunkRoom;
use crate::base::clock;
use crate::http::client::{self, ClientError, ClientLimits, HttpClient, Upload, UploadState};
use crate::tls::external::ExternalCas;
use crate::tls::{Trust, TrustError};

const MAX_SILENCE: Duration = Duration::from_secs(60);
/// Some stores join the parts of an upload in silence.
const MAX_COMPLETION: Duration = Duration::from_secs(600);
/// How much unused time a rate limit makes up for.
const BURST: Duration = Duration::from_millis(100);

/// HTTP or HTTPS to one store, over connections that are kept.
#[derive(Debug)]
pub struct S3Transport {
    client: HttpClient,
    is_https: bool,
    meter: Arc<Meter>,
}

/// Counts and paces the content of all transfers together.
#[derive(Debug, Default)]
struct Meter {
    moved_bytes: AtomicU64,
    /// 0 is no limit.
    bytes_per_second: u64,
    /// When all that has moved so far is within the limit.
    due: Mutex<Option<Instant>>,
}

struct Download {
    response: client::Response,
    host: String,
    /// Listings and errors have none.
    meter: Option<Arc<Meter>>,
}

impl S3Transport {
    /// Without `trust`, HTTPS trusts the CAs of the system.
    ///
    /// # Errors
    /// If TLS cannot be used.
    pub fn new(is_https: bool, trust: Option<Trust>) -> Result<Self, TrustError> {
        Self::with_timeout(is_https, trust, MAX_SILENCE)
    }

    /// Like [`new`](Self::new), but a request fails after this long without progress.
    ///
    /// # Errors
    /// If the CAs of the system are needed, and there are none.
    pub fn with_timeout(is_https: bool, trust: Option<Trust>, timeout: Duration) -> Result<Self, TrustError> {
        let mut client = HttpClient::new(ClientLimits {
            connect: timeout.min(Duration::from_secs(10)),
            head: timeout,
            stall: timeout,
            // Some servers close after 5 s, and a write that meets this is not repeated.
            idle: Duration::from_secs(4),
            ..ClientLimits::default()
        });
        if is_https {
            client = client.tls(trust.map_or_else(|| Trust::of_store_cas(&ExternalCas::default()), Ok)?);
        }
        Ok(Self { client, is_https, meter: Arc::default() })
    }

    /// Follows `HTTPS_PROXY`, `HTTP_PROXY` and `NO_PROXY`. This is only for stores outside the cluster.
    #[must_use]
    pub fn through_proxies(self) -> Self {
        Self { client: self.client.through_proxies(), ..self }
    }

    /// Limits the content that is sent and received. 0 is no limit.
    #[must_use]
    pub fn with_rate(self, bytes_per_second: u64) -> Self {
        Self { meter: Arc::new(Meter { bytes_per_second, ..Meter::default() }), ..self }
    }

    /// The content that was sent and received so far, including that of failed transfers.
    #[must_use]
    pub fn moved_bytes(&self) -> u64 {
        self.meter.moved_bytes.load(Ordering::Relaxed)
    }

    async fn exchange(&self, Request { method, host, target, headers, body }: Request) -> Result<Response, Error> {
        let (Some(server), Ok(method)) = (Endpoint::address(&host, self.is_https), method.parse()) else {
            return Err(Error::refused(400, "InvalidURI", "this is not a valid host name").at(&host));
        };
        let sent: Vec<_> = headers.bytes().collect();
        let mut request = client::Request::new(method, &target).host(&host).with_any_text();
        request = request.header("user-agent", concat!("lode/", env!("CARGO_PKG_VERSION")));
        request = sent.iter().fold(request, |request, (name, value)| request.bytes_header(name, value));
        if method == Method::Post && target.contains("?uploadId=") {
            request = request.head_limit(MAX_COMPLETION);
        }
        let (length_bytes, content) = match body {
            Body::Bytes(bytes) => (bytes.len() as u64, content_of(bytes)),
            Body::Stream { content, length_bytes } => (length_bytes, content),
        };
        // `send` may send a request twice, which only reads can bear.
        let response = if matches!(method, Method::Get | Method::Head) && length_bytes == 0 {
            self.client.send(&server, &request).await.map_err(|error| {
                if !self.is_https && matches!(error, ClientError::ClosedBeforeAnswer { .. }) {
                    return Error::broken("it closed the connection without an answer: it is down, or needs https://")
                        .at(&host);
                }
                failed(&host, &error)
            })?
        } else {
            let upload = self.client.upload(&server, &request, Some(length_bytes)).await;
            self.pour(content, length_bytes, upload.map_err(|error| failed(&host, &error))?, &host).await?
        };
        let status = response.status();
        let mut headers = Headers::default();
        response.headers().raw().for_each(|(name, value)| headers.push_bytes(name, value));
        let meter = (method == Method::Get && headers.get("etag").is_some()).then(|| self.meter.clone());
        Ok(Response { status, headers, content: Box::new(Download { response, host, meter }) })
    }

    /// Sends the content through one buffer, and returns the answer.
    async fn pour(
        &self,
        mut content: Box<dyn Content>,
        mut left_bytes: u64,
        mut upload: Upload,
        host: &str,
    ) -> Result<client::Response, Error> {
        let room = ChunkRoom::of_body(Some(left_bytes));
        let mut buffer = room.buffer();
        let wrong_length = || Error::broken("the content does not have the length that its source has announced");
        loop {
            let count = content.read(self.meter.step(&mut buffer)).await?;
            left_bytes = left_bytes.checked_sub(count as u64).ok_or_else(wrong_length)?;
            // The last bytes wait for the end of the content, which is where a wrong checksum shows.
            if (count == 0 && left_bytes > 0) || (count > 0 && left_bytes == 0 && content.read(&mut [0]).await? > 0) {
                return Err(wrong_length());
            }
            self.meter.pass(count).await;
            let state = upload.write(&buffer[..count]).await.map_err(|error| failed(host, &error))?;
            if state == UploadState::Answered || left_bytes == 0 {
                break;
            }
        }
        let response = upload.finish().await.map_err(|error| failed(host, &error))?;
        if left_bytes > 0 && response.status() < 300 {
            return Err(Error::broken("it confirmed an upload before all data was sent").at(host));
        }
        Ok(response)
    }
}

impl Transport for S3Transport {
    fn send(&self, request: Request) -> BoxFuture<'_, Result<Response, Error>> {
        Box::pin(self.exchange(request))
    }

    fn time_of_day(&self) -> WallTime {
        clock::time_of_day()
    }

    fn sleep(&self, duration: Duration) -> BoxFuture<'_, ()> {
        Box::pin(async move {
            Timer::after(duration).await;
        })
    }
}

impl Content for Download {
    fn read<'a>(&'a mut self, into: &'a mut [u8]) -> BoxFuture<'a, Result<usize, Error>> {
        Box::pin(async move {
            let into = if let Some(meter) = &self.meter { meter.step(into) } else { into };
            let count = self.response.read_body(into).await.map_err(|error| failed(&self.host, &error))?;
            if let Some(meter) = &self.meter {
                meter.pass(count).await;
            }
            Ok(count)
        })
    }
}

impl Meter {
    /// Under a limit the steps are small, so that none of many transfers falls silent.
    fn step<'a>(&self, buffer: &'a mut [u8]) -> &'a mut [u8] {
        let most = usize::try_from(self.bytes_per_second.div_ceil(32)).ok().filter(|most| *most > 0);
        let length = buffer.len().min(most.unwrap_or(usize::MAX));
        &mut buffer[..length]
    }

    async fn pass(&self, bytes: usize) {
        if self.bytes_per_second > 0 && bytes > 0 {
            let cost = Duration::from_secs_f64(bytes as f64 / self.bytes_per_second as f64);
            let due = {
                let (mut due, now) = (self.due.lock().unwrap_or_else(PoisonError::into_inner), Instant::now());
                let start = due.unwrap_or(now).max(now.checked_sub(BURST).unwrap_or(now));
                *due.insert(start + cost)
            };
            Timer::at(due).await;
        }
        self.moved_bytes.fetch_add(bytes as u64, Ordering::Relaxed);
    }
}

fn failed(host: &str, error: &ClientError) -> Error {
    let text = if let ClientError::Connect { reason, .. } = error {
        format!("cannot connect: {reason}")
    } else {
        error.to_string()
    };
    let error = if matches!(error, ClientError::BadRequest(_)) {
        Error::refused(400, "InvalidRequest", text)
    } else if matches!(error, ClientError::MalformedHead { what } if !what.contains("header")) {
        Error::broken(format!("{text}; check the port, and whether the URL must begin with https://"))
    } else if text.contains("does not use TLS") {
        Error::broken("it speaks plain HTTP, and not TLS: begin the URL with http://")
    } else {
        Error::broken(text)
    };
    error.at(host)
}
