//! Describes an RPC's messages to the checks.

use std::fmt::{self, Debug};

use bytes::Bytes;

use crate::message::Tag;

type Reads<T> = Box<dyn Fn(&Bytes) -> Option<T> + Send + Sync>;

/// The second argument is the first request.
type ReadsResponse = Box<dyn Fn(&Bytes, &Bytes) -> Option<Tag> + Send + Sync>;

/// A method of a gRPC service, with the information that the checks need about its messages.
///
/// The path has the form `/package.Service/Method`, using the names in the protobuf file. The
/// decoding functions come from prost, for example `VoteRequest::decode`.
pub struct Rpc {
    pub(super) path: &'static str,
    pub(super) is_unary: bool,
    tag_request: Reads<Tag>,
    tag_response: ReadsResponse,
    pub(super) render_request: Reads<String>,
    pub(super) render_response: Reads<String>,
}

impl Debug for Rpc {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(self.path)
    }
}

impl Rpc {
    /// Describes an RPC with one request and one response. The response's tag may depend on the
    /// request.
    pub fn unary<Request: Debug + 'static, Response: Debug + 'static, E: 'static>(
        path: &'static str,
        request: fn(Bytes) -> Result<Request, E>,
        response: fn(Bytes) -> Result<Response, E>,
        tag_request: fn(&Request) -> Tag,
        tag_response: fn(&Request, &Response) -> Tag,
    ) -> Self {
        Self { is_unary: true, ..Self::streaming(path, request, response, tag_request, tag_response) }
    }

    /// Describes an RPC that streams requests, responses or both. A response's tag may depend on
    /// the first request. The checks do not inspect responses sent before that request.
    pub fn streaming<Request: Debug + 'static, Response: Debug + 'static, E: 'static>(
        path: &'static str,
        request: fn(Bytes) -> Result<Request, E>,
        response: fn(Bytes) -> Result<Response, E>,
        tag_request: fn(&Request) -> Tag,
        tag_response: fn(&Request, &Response) -> Tag,
    ) -> Self {
        Self {
            path,
            is_unary: false,
            tag_request: Box::new(move |bytes| Some(tag_request(&request(bytes.clone()).ok()?))),
            tag_response: Box::new(move |bytes, asked| {
                Some(tag_response(&request(asked.clone()).ok()?, &response(bytes.clone()).ok()?))
            }),
            render_request: Box::new(move |bytes| request(bytes.clone()).ok().map(fields)),
            render_response: Box::new(move |bytes| response(bytes.clone()).ok().map(fields)),
        }
    }

    pub(super) fn find<'a>(all: &'a [Self], path: &str) -> Option<&'a Self> {
        all.iter().find(|rpc| rpc.path == path)
    }

    pub(super) fn tag_request(&self, request: &Bytes) -> Tag {
        (self.tag_request)(request).unwrap_or_else(|| self.has_other_messages())
    }

    pub(super) fn tag_response(&self, response: &Bytes, request: &Bytes) -> Tag {
        (self.tag_response)(response, request).unwrap_or_else(|| self.has_other_messages())
    }

    fn has_other_messages(&self) -> ! {
        panic!("a message of {} cannot be decoded: check its types in `Application::rpcs`", self.path)
    }
}

/// A message without the name of its type, which says the same as its kind.
fn fields(message: impl Debug) -> String {
    format!("{message:?}").trim_start_matches(char::is_alphanumeric).trim_start().to_owned()
}
