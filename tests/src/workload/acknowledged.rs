//! A client of S3 that remembers what it was told about one key, and checks that it stays true.
//!
//! - An acknowledged write or deletion holds, unless a later one may have replaced it.
//! - An interrupted one may count or not. Once a check has seen its outcome, that stays.
//! - A version id gives the same bytes until it is removed, and 404 after that. No id is given twice.

use std::collections::BTreeSet;
use std::net::SocketAddr;

use crate::base::wait;
use crate::http::{self, Reply, Request};

/// The text of an object. `None` stands for no object, or for a delete marker.
type Content = Option<String>;

/// What a client does with its key.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Change {
    /// A text that ends with ` *` and a number stands for so many bytes, in which it is repeated line by line.
    Put(String),
    Delete,
    /// Removes the version with this id.
    Remove(String),
}

fn body_of(text: &str) -> Vec<u8> {
    let length = text.rsplit_once(" *").and_then(|(_, length)| length.parse().ok()).unwrap_or(text.len());
    let mut body = format!("{text}\n").repeat(length / (text.len() + 1) + 1).into_bytes();
    body.truncate(length);
    body
}

/// A key that only this client changes, in a bucket that is open to everybody.
#[derive(Debug)]
pub struct Key {
    server: SocketAddr,
    bucket: &'static str,
    name: String,
    has_versions: bool,
    /// The ids and contents, the oldest first. Without versioning there is at most one, and its id is empty.
    versions: Vec<(String, Content)>,
    removed: BTreeSet<String>,
    interrupted: Option<Change>,
    /// All that has happened, for the message of a failure.
    story: Vec<String>,
}

impl Key {
    /// A key that was never written.
    #[must_use]
    pub fn new(server: SocketAddr, bucket: &'static str, name: &str, has_versions: bool) -> Self {
        let (versions, removed, story) = Default::default();
        Self { server, bucket, name: name.to_owned(), has_versions, versions, removed, interrupted: None, story }
    }

    /// The ids of its versions and delete markers, the oldest first. There are none without versioning.
    #[must_use]
    pub fn ids(&self) -> Vec<String> {
        self.versions.iter().filter(|_| self.has_versions).map(|(id, _)| id.clone()).collect()
    }

    /// Returns whether the server has answered. If not, a [check](Self::check) must come before the next change.
    ///
    /// # Panics
    /// If the server refuses, or gives an id for the second time.
    pub fn change(&mut self, change: Change) -> bool {
        let Some(reply) = self.send(&change) else { return false };
        assert!(matches!(reply.status(), 200 | 204), "{change:?} of {}: {}", self.target(None), reply.text());
        let id = reply.header("x-amz-version-id").filter(|_| self.has_versions).unwrap_or_default();
        self.take_effect(change, id);
        true
    }

    /// Repeats a change that the server cannot commit, until it gets no answer. A [check](Self::check) must follow.
    ///
    /// # Panics
    /// If an answer is not 503, or if the server still answers after [`wait::LIMIT`].
    pub fn repeat_until_interrupted(&mut self, change: &Change) {
        wait::until_true(wait::LIMIT, "the change is interrupted", || {
            let Some(reply) = self.send(change) else { return true };
            let _ = reply.expect(503);
            false
        });
    }

    /// Without an answer, the change is remembered as interrupted.
    fn send(&mut self, change: &Change) -> Option<Reply> {
        assert_eq!(self.interrupted, None, "the outcome of the last change is not known");
        let (method, id, body) = match change {
            Change::Put(text) => ("PUT", None, body_of(text)),
            Change::Delete => ("DELETE", None, Vec::new()),
            Change::Remove(id) => ("DELETE", Some(id.as_str()), Vec::new()),
        };
        let (target, body) = (self.target(id), body.as_slice());
        let reply = http::request(self.server, &Request { method, target: &target, body, ..Request::default() }).ok();
        if reply.is_none() {
            self.story.push(format!("{change:?} is interrupted"));
            self.interrupted = Some(change.clone());
        }
        reply
    }

    /// Compares the key with all that this client was told.
    ///
    /// # Panics
    /// If they differ.
    pub fn check(&mut self) {
        let (listed, current) = (self.listed(), self.read(None));
        if let Some(change) = self.interrupted.take() {
            let new = listed.last().filter(|id| !self.ids().contains(id)).cloned();
            let has_counted = match &change {
                Change::Remove(id) => !listed.contains(id),
                Change::Put(_) | Change::Delete if self.has_versions => new.is_some(),
                Change::Put(_) | Change::Delete => current != self.current(),
            };
            if has_counted {
                self.take_effect(change, &new.unwrap_or_default());
            }
        }
        assert_eq!((listed, current), (self.ids(), self.current()), "{self:?}");
        let removed = self.removed.iter().map(|id| (id, &None));
        for (id, content) in self.versions.iter().filter(|_| self.has_versions).map(|(id, it)| (id, it)).chain(removed)
        {
            assert_eq!(self.read(Some(id)), *content, "version {id} of {self:?}");
        }
        self.story.push("checked".to_owned());
    }

    fn take_effect(&mut self, change: Change, id: &str) {
        self.story.push(format!("{change:?} counts, with the id {id:?}"));
        let content = match change {
            Change::Put(text) => Some(text),
            Change::Delete => None,
            Change::Remove(gone) => {
                self.versions.retain(|(id, _)| *id != gone);
                self.removed.insert(gone);
                return;
            }
        };
        if self.has_versions {
            let is_used = self.removed.contains(id) || self.versions.iter().any(|(other, _)| other == id);
            assert!(!id.is_empty() && !is_used, "the id {id:?} is not new: {self:?}");
        } else {
            self.versions.clear();
        }
        self.versions.push((id.to_owned(), content));
    }

    fn current(&self) -> Content {
        self.versions.last().and_then(|(_, content)| content.clone())
    }

    fn target(&self, id: Option<&str>) -> String {
        format!("/{}/{}{}", self.bucket, self.name, id.map(|id| format!("?versionId={id}")).unwrap_or_default())
    }

    fn read(&self, id: Option<&str>) -> Content {
        let reply = http::get(self.server, &self.target(id));
        let is_marker = |reply: &Reply| id.is_some_and(|id| !self.removed.contains(id)) && reply.status() == 405;
        assert!(matches!(reply.status(), 200 | 404) || is_marker(&reply), "{}: {self:?}", reply.text());
        (reply.status() == 200).then(|| {
            let text = reply.text().lines().next().unwrap_or_default().to_owned();
            assert!(reply.body == body_of(&text), "{text:?} has other bytes: {self:?}");
            text
        })
    }

    /// The ids that the server lists, the oldest first. No other key may begin with this one.
    fn listed(&self) -> Vec<String> {
        if !self.has_versions {
            return Vec::new();
        }
        let listing =
            http::get(self.server, &format!("/{}?versions&prefix={}", self.bucket, self.name)).expect(200).text();
        let ids = listing.rsplit("<VersionId>").filter_map(|rest| rest.split_once("</VersionId>"));
        ids.map(|(id, _)| id.to_owned()).collect()
    }
}
