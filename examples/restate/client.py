"""Turns wavetank's requests into gRPC calls to Restate's metadata store.

It has just enough of HTTP/2 and Protocol Buffers for short messages, so it needs no package.
"""

import _thread  # It loads faster than threading.
import json
import socket
import sys

SERVER = ("127.0.0.1", 5122)
SERVICE = b"/restate.metadata_server_svc.MetadataServerSvc/"
PREFACE = b"PRI * HTTP/2.0\r\n\r\nSM\r\n\r\n"
DATA, HEADERS, SETTINGS = 0, 1, 4
END_STREAM, END_HEADERS = 1, 4
FRAME_HEAD_BYTES, GRPC_HEAD_BYTES = 9, 5
# Both are messages whose first field is 1.
FIRST_VERSION = NO_PRECONDITION = b"\x08\x01"


class Refused(Exception):
    """The request has no effect, for example because this server is not the leader."""


def with_length(data: bytes) -> bytes:
    assert len(data) < 127, "the length must fit in one byte"
    return bytes([len(data)]) + data


def message(*fields: bytes) -> bytes:
    """Encodes strings or messages as the fields 1, 2 and so on."""
    return b"".join(bytes([number << 3 | 2]) + with_length(data) for number, data in enumerate(fields, 1))


def frame(kind: int, flags: int, data: bytes, stream: int = 1) -> bytes:
    return len(data).to_bytes(3, "big") + bytes([kind, flags]) + stream.to_bytes(4, "big") + data


def call(method: bytes, argument: bytes, timeout: float) -> bytes | None:
    """Returns the response, or None if the server answers with an error."""
    headers = {b":method": b"POST", b":scheme": b"http", b":path": SERVICE + method, b"content-type": b"application/grpc"}
    head = b"".join(b"\0" + with_length(name) + with_length(value) for name, value in headers.items())
    body = len(argument).to_bytes(GRPC_HEAD_BYTES, "big") + argument
    frames = frame(SETTINGS, 0, b"", stream=0) + frame(HEADERS, END_HEADERS, head) + frame(DATA, END_STREAM, body)
    with socket.socket() as connection, connection.makefile("rb") as incoming:
        connection.settimeout(timeout)
        connection.connect(SERVER)
        connection.sendall(PREFACE + frames)
        while frame_head := incoming.read(FRAME_HEAD_BYTES):
            data = incoming.read(int.from_bytes(frame_head[:3], "big"))
            kind, flags = frame_head[3:5]
            if kind == DATA:
                return data[GRPC_HEAD_BYTES:]
            if kind == HEADERS and flags & END_STREAM:
                return None
    raise OSError("the server closed the connection")


def perform(request: dict) -> object:
    key = request["key"].encode()
    # Only the leader answers a read. A write reads first too, because after its own error the outcome is unknown.
    response = call(b"Get", message(key), request["timeout"])
    if response is None:
        raise Refused
    if request["op"] == "get":
        value_offset = len(message(message(FIRST_VERSION, b"")))
        return response[value_offset:].decode() or None
    value = message(FIRST_VERSION, request["value"].encode())
    if call(b"Put", message(key, value, NO_PRECONDITION), request["timeout"]) is None:
        raise OSError("the server answered the write with an error")
    return None


def serve(request: dict) -> None:
    try:
        answer = {"result": "ok", "value": perform(request)}
    except Refused:
        answer = {"result": "refused"}
    except OSError as error:
        answer = {"result": "unknown", "error": str(error)}
    with output:
        print(json.dumps({"id": request["id"], **answer}), flush=True)


output = _thread.allocate_lock()
for line in sys.stdin:
    _thread.start_new_thread(serve, (json.loads(line),))
