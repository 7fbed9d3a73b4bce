//! Chooses between shards and copies, and decides how long shards are waited for.
//!
//! A body is coded if its setting says so, and if `k + 1` servers that are not sick have room for a shard. But if full disks
//! leave a shard without a place, it gets copies as long as those fit. So does a streamed body on the last three disks of
//! 2+2, so that a store of four disks can lose a second one at any moment.
//!
//! | the body is | a shard                       | then                                            |
//! |-------------|-------------------------------|-------------------------------------------------|
//! | held        | fails, or is slow             | a substitute gets it, if there is one           |
//! | held        | is overdue                    | it is no longer waited for                      |
//! | streamed    | is overdue, after the quorum  | it is no longer waited for                      |
//! | held        | is lost, and so is the quorum | the write begins again                          |
//! | not read    | is lost, and so is the quorum | the write begins again, when all have ended     |
//! | passed on   | is lost, and so is the quorum | the request is refused                          |
//!
//! A write that begins again avoids the servers that have let it down. If too few others are left, it makes copies. It takes a
//! new blob id, so that the removal of the first shards cannot hit the new ones.

use alloc::string::ToString as _;
use alloc::vec::Vec;

use super::PutVersion;
use crate::api_server::context::Context;
use crate::base::address::ServerAddress;
use crate::base::id::OperationId;
use crate::object::{MAX_PROPERTIES_BYTES, OWN_PROPERTIES_BYTES};
use crate::redundancy::copies::QuorumWrite;
use crate::redundancy::erasure::{Code, Wanted};

/// Enough for the properties that follow a body, and for the note and the checksum of a shard.
const LATER_PROPERTIES_BYTES: usize = OWN_PROPERTIES_BYTES + 112;

impl PutVersion {
    pub(super) fn wanted(&self, context: &Context<'_>) -> Wanted {
        let properties = self.description.properties();
        let wanted = context.wanted(&self.description.path, properties, self.declared_bytes);
        let note_fits = || properties.to_string().len() + LATER_PROPERTIES_BYTES <= MAX_PROPERTIES_BYTES;
        Wanted { code: wanted.code.filter(|_| !self.is_tombstone() && note_fits()), ..wanted }
    }

    /// The driver has read the beginning of a body of unknown length.
    pub(in crate::api_server) fn has_read_ahead(&mut self, whole_bytes: Option<u64>, context: &mut Context<'_>) {
        self.declared_bytes = whole_bytes;
        self.begin_write(self.wanted(context), context);
    }

    /// Prepares to write shards, and returns their servers. `None` if there are too few.
    pub(super) fn place_shards(&mut self, code: Code, context: &Context<'_>) -> Option<Vec<ServerAddress>> {
        self.write = QuorumWrite::of_shards(code);
        let servers = self.targets().next(code.total(), context);
        let stays_short = servers.len() < code.total() && context.is_too_full_for(code, self.declared_bytes);
        let prefers_copies = stays_short || self.is_safer_as_copies(code, &servers, context);
        (servers.len() >= code.quorum() && !prefers_copies).then_some(servers)
    }

    /// Whether the next disk failure would end an upload of shards to these servers, but not one of copies. With wider codes, copies
    /// would take too much more space.
    fn is_safer_as_copies(&self, code: Code, servers: &[ServerAddress], context: &Context<'_>) -> bool {
        let membership = &*context.membership;
        let is_streamed = self.declared_bytes.is_none_or(|bytes| bytes > context.config.held_body_bytes);
        let has_no_spare_shard = servers.len() == code.quorum() && servers.len() < code.total();
        let copies = code.parity() + 1;
        let has_room = |server: &ServerAddress| {
            membership.member(server).is_some_and(|member| member.has_room_for(self.declared_bytes.unwrap_or(0)))
        };
        is_streamed
            && has_no_spare_shard
            && servers.len() == copies
            && context.own_disks.is_some_and(|disks| disks.is_any_down(membership))
            && servers.iter().all(has_room)
    }

    /// The upload of a shard takes long.
    pub(super) fn shard_is_slow(&mut self, upload: OperationId, context: &mut Context<'_>) {
        let is_awaited = |server: &&ServerAddress| self.write.taken().any(|taken| taken == *server);
        let Some(server) = self.uploads.get(&upload).filter(is_awaited) else { return };
        // If no server has answered, the cause is probably not this one.
        let timeout = match self.write.stored_alike() {
            0 => context.config.short_patience,
            _ => context.config.timeout_with_others(),
        };
        let is_overdue = context.pending.is_overdue(context.now, upload, timeout);
        let has_substitute = self.may_send_again(context) && !self.targets().next(1, context).is_empty();
        if is_overdue || (has_substitute && context.may_try_beside(server)) {
            // From now on the delay counts against the server, so that the next uploads avoid it.
            context.pending.body_held(context.now, upload, context.membership);
            self.write.stalls(server);
            self.go_on(context);
        }
    }

    /// Too few shards are left, and no upload has said that the body is gone.
    pub(super) fn begin_again(&mut self, context: &mut Context<'_>) {
        if !self.is_body_held && !self.uploads.is_empty() {
            return;
        }
        let before = self.avoided.len();
        self.avoided.extend(self.write.unreliable().cloned());
        // If no server is to blame, the driver has no memory for coding.
        let may_code = (before + 1..context.config.max_attempts).contains(&self.avoided.len());
        self.abandon_blob(context);
        let wanted = self.wanted(context);
        self.begin_write(Wanted { code: wanted.code.filter(|_| may_code), ..wanted }, context);
    }
}
