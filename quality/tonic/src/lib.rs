//! Two services of tonic, with which `tests/` runs a correct Raft.

#![expect(
    missing_docs,
    unused_qualifications,
    clippy::allow_attributes_without_reason,
    reason = "tonic generates most of this"
)]

/// A message of the Raft, or nothing.
#[derive(Clone, PartialEq, prost::Message)]
pub struct Payload {
    #[prost(bytes = "bytes", tag = "1")]
    pub bytes: bytes::Bytes,
}

include!(concat!(env!("OUT_DIR"), "/raft.Post.rs"));
include!(concat!(env!("OUT_DIR"), "/raft.Other.rs"));
