//! Generates a client and a server as tonic does for a file of protobuf, which would need `protoc`.

use tonic_build::manual::{Builder, Method, Service};

fn main() {
    let method = |name: &str, route: &str| {
        let method = Method::builder().name(name).route_name(route).codec_path("tonic::codec::ProstCodec");
        method.input_type("crate::Payload").output_type("crate::Payload")
    };
    let unary = method("send", "Send").build();
    let streaming = method("exchange", "Exchange").client_streaming().server_streaming().build();
    let post = Service::builder().name("Post").package("raft").method(unary).method(streaming).build();
    let other =
        Service::builder().name("Other").package("raft").method(method("echo", "Echo").build()).build();
    Builder::new().compile(&[post, other]);
}
