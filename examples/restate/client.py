"""Turns wavetank's requests into gRPC calls to Restate's metadata store.

It has just enough of HTTP/2 and Protocol Buffers for short messages, so it needs no package.
"""

from itertools import count

from wavetank_client import Refused, Request, Server, serve

SERVICE = b"/restate.metadata_server_svc.MetadataServerSvc/"
PREFACE = b"PRI * HTTP/2.0\r\n\r\nSM\r\n\r\n"
DATA, HEADERS, RST_STREAM, SETTINGS, PING, GOAWAY, WINDOW_UPDATE = 0, 1, 3, 4, 6, 7, 8
ACK, END_STREAM, END_HEADERS = 1, 1, 4
WINDOW_BYTES = 1 << 30
FRAME_HEAD_BYTES, GRPC_HEAD_BYTES = 9, 5
# Both are messages whose first field is 1.
FIRST_VERSION = NO_PRECONDITION = b"\x08\x01"


def with_length(data: bytes) -> bytes:
    assert len(data) < 127, "the length must fit in one byte"
    return bytes([len(data)]) + data


def message(*fields: bytes) -> bytes:
    """Encodes strings or messages as the fields 1, 2 and so on."""
    return b"".join(bytes([number << 3 | 2]) + with_length(data) for number, data in enumerate(fields, 1))


def frame(kind: int, flags: int, data: bytes, stream: int = 0) -> bytes:
    return len(data).to_bytes(3, "big") + bytes([kind, flags]) + stream.to_bytes(4, "big") + data


GREETING = PREFACE + frame(SETTINGS, 0, b"") + frame(WINDOW_UPDATE, 0, WINDOW_BYTES.to_bytes(4, "big"))
SERVER = Server(port=5122, greeting=GREETING)
# A client's stream ids are odd, and increase on each connection.
streams = count(1, 2)


def call(method: bytes, argument: bytes, timeout: float) -> bytes | None:
    """Returns the response, or None if the server answers with an error."""
    headers = {b":method": b"POST", b":scheme": b"http", b":path": SERVICE + method, b"content-type": b"application/grpc"}
    head = b"".join(b"\0" + with_length(name) + with_length(value) for name, value in headers.items())
    body = len(argument).to_bytes(GRPC_HEAD_BYTES, "big") + argument
    response = b""
    with SERVER.connect(timeout) as connection:
        stream = next(streams)
        connection.send(frame(HEADERS, END_HEADERS, head, stream) + frame(DATA, END_STREAM, body, stream))
        while True:
            frame_head = connection.read(FRAME_HEAD_BYTES)
            data = connection.read(int.from_bytes(frame_head[:3], "big"))
            kind, flags = frame_head[3:5]
            if kind == DATA:
                response += data
            elif kind == HEADERS and flags & END_STREAM:
                return response[GRPC_HEAD_BYTES:] if response else None
            elif kind in (SETTINGS, PING) and not flags & ACK:
                connection.send(frame(kind, ACK, data if kind == PING else b""))
            elif kind in (RST_STREAM, GOAWAY):
                raise OSError("the server cancelled the call")


def get(request: Request) -> str | None:
    response = call(b"Get", message(request.key.encode()), request.timeout)
    if response is None:
        raise Refused
    value_offset = len(message(message(FIRST_VERSION, b"")))
    return response[value_offset:].decode(errors="replace") or None


def put(request: Request) -> None:
    # Only the leader answers a read. A write reads first, because after its own error the outcome is unknown.
    get(request)
    value = message(FIRST_VERSION, request.value.encode())
    if call(b"Put", message(request.key.encode(), value, NO_PRECONDITION), request.timeout) is None:
        raise OSError("the server answered the write with an error")


serve(get=get, put=put)
