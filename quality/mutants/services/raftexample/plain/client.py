"""Turns wavetank's requests into HTTP requests to raftexample. It avoids modules that load slowly."""

import _thread
import json
import socket
import sys
import time

SERVER = ("127.0.0.1", 2379)
FIRST_WAIT_SECONDS = 0.02


def send(method: str, key: str, value: str, timeout: float) -> str | None:
    """Returns the body of the response, or None if the key has no value."""
    with socket.socket() as connection, connection.makefile() as incoming:
        connection.settimeout(timeout)
        connection.connect(SERVER)
        connection.sendall(f"{method} /{key} HTTP/1.0\r\nContent-Length: {len(value)}\r\n\r\n{value}".encode())
        head, _, body = incoming.read().partition("\n\n")
    if head.startswith("HTTP/1.0 404"):
        return None
    if not head.startswith("HTTP/1.0 2"):
        raise OSError(body or "the server closed the connection")
    return body


def perform(request: dict) -> object:
    key = request["key"]
    timeout = request["timeout"]
    if request["op"] == "get":
        return send("GET", key, "", timeout)
    deadline = time.monotonic() + timeout
    send("PUT", key, request["value"], timeout)
    # raftexample answers a PUT before it is committed, so this waits until the server shows the value.
    wait = FIRST_WAIT_SECONDS
    while time.monotonic() + wait < deadline:
        time.sleep(wait)
        if send("GET", key, "", timeout) == request["value"]:
            return None
        wait *= 2
    raise TimeoutError("the value has not appeared")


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
