"""Turns wavetank's requests into HTTP requests, as wavetank.go does.

The client starts with each server, so it uses low-level modules. Importing http.client and threading
would triple the time of a start.
"""

import _socket
import _thread
import json
import sys

SERVER = ("127.0.0.1", 8080)
OK = 200
MISDIRECTED_REQUEST = 421
KEY_METHODS = {"get": "GET", "put": "PUT", "append": "POST", "delete": "DELETE"}
MEMBER_METHODS = {"add_member": "PUT", "remove_member": "DELETE"}

# Status requests are frequent, so connections are reused.
idle_connections: list[_socket.socket] = []


class Refused(Exception):
    """The request has no effect, because this server is not the leader."""


def connect(timeout: float) -> _socket.socket:
    try:
        connection = idle_connections.pop()
    except IndexError:
        connection = _socket.socket()
        connection.connect(SERVER)
    connection.settimeout(timeout)
    return connection


def receive(connection: _socket.socket) -> tuple[int, str]:
    """Returns the status code and the body of a response, and keeps the connection if it stays open."""
    head = body = received = b""
    while more := connection.recv(4096):
        received += more
        head, separator, body = received.partition(b"\r\n\r\n")
        if separator and b"Content-Length: %d" % len(body) in head.split(b"\r\n"):
            idle_connections.append(connection)
            break
    else:
        # A long response has no length, and ends with its connection.
        if not body or b"Content-Length" in head:
            raise OSError("the server closed the connection")
    return int(head.split()[1]), body.decode()


def send(method: str, path: str, body: str, timeout: float) -> str:
    """Returns the body of the response. In HTTP 1.0, that is never split into chunks."""
    head = f"{method} {path} HTTP/1.0\r\nConnection: keep-alive\r\nContent-Length: {len(body.encode())}"
    connection = connect(timeout)
    connection.sendall(f"{head}\r\n\r\n{body}".encode())
    code, response = receive(connection)
    if code == MISDIRECTED_REQUEST:
        raise Refused
    if code != OK:
        raise OSError(f"{code}: {response}")
    return response


def perform(request: dict) -> object:
    op = request["op"]
    timeout = request["timeout"]
    if op == "status":
        report = json.loads(send("GET", "/status", "", timeout))
        return {"is_leader": report["IsLeader"], "applied": report["Applied"], "state": report["Values"]}
    if op in MEMBER_METHODS:
        send(MEMBER_METHODS[op], f"/members/n{request['member']}", "", timeout)
        return None
    value = send(KEY_METHODS[op], f"/keys/{request['key']}", request.get("value", ""), timeout)
    return value if op == "get" and value else None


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
