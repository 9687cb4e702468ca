"""Turns wavetank's requests into requests to etcd's JSON gateway. It avoids modules that load slowly."""

import _thread
import binascii
import json
import socket
import sys

SERVER = ("127.0.0.1", 2379)


def encode(text: str) -> str:
    return binascii.b2a_base64(text.encode(), newline=False).decode()


def decode(text: str) -> str:
    return binascii.a2b_base64(text).decode(errors="replace")


def post(path: str, timeout: float, **fields: object) -> dict:
    body = json.dumps(fields)
    with socket.socket() as connection, connection.makefile() as incoming:
        connection.settimeout(timeout)
        connection.connect(SERVER)
        connection.sendall(f"POST /v3/{path} HTTP/1.0\r\nContent-Length: {len(body)}\r\n\r\n{body}".encode())
        head, _, response = incoming.read().partition("\n\n")
    if not head.startswith("HTTP/1.0 200"):
        raise OSError(response or "the server closed the connection")
    return json.loads(response)


def status(timeout: float) -> dict:
    own = post("maintenance/status", timeout)
    # A serializable read asks no other server. Its revision identifies the state.
    unbounded = encode("\0")
    everything = post("kv/range", timeout, key=unbounded, range_end=unbounded, serializable=True)
    pairs = everything.get("kvs", [])
    return {
        "is_leader": own.get("leader") == own["header"]["member_id"],
        "applied": int(everything["header"]["revision"]),
        "state": {decode(pair["key"]): f"{decode(pair['value'])}, version {pair['version']}" for pair in pairs},
    }


def perform(request: dict) -> object:
    timeout = request["timeout"]
    if request["op"] == "status":
        return status(timeout)
    key = encode(request["key"])
    if request["op"] == "get":
        pairs = post("kv/range", timeout, key=key).get("kvs")
        return decode(pairs[0]["value"]) if pairs else None
    if request["op"] == "put":
        post("kv/put", timeout, key=key, value=encode(request["value"]))
    else:
        post("kv/deleterange", timeout, key=key)
    return None


def serve(request: dict) -> None:
    try:
        answer = {"result": "ok", "value": perform(request)}
    except OSError as error:
        answer = {"result": "unknown", "error": str(error)}
    with output:
        print(json.dumps({"id": request["id"], **answer}), flush=True)


output = _thread.allocate_lock()
for line in sys.stdin:
    _thread.start_new_thread(serve, (json.loads(line),))
