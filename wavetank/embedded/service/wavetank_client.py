"""The request loop of a wavetank client, and connections to its server. You need not edit this file.

A client starts many times in each run, so this imports only CPython's C modules. Importing json,
socket, threading and typing would take several times as long as starting the interpreter.
"""

import _json
import _queue
import _socket
import _thread
import select
import sys

TYPE_CHECKING = False
if TYPE_CHECKING:
    from collections.abc import Callable
    from typing import Any


class Refused(Exception):
    """The request has no effect and never will, for example because this server is not the leader."""


class Request:
    """A request from wavetank. It has only the fields that belong to its `op`."""

    id: int
    op: str
    timeout: float
    client: int
    sequence: int
    key: str
    value: str
    member: int
    choice: int
    history: "list[dict[str, Any]]"

    def __init__(self, line: str) -> None:
        vars(self).update(loads(line))

    def record(self, value: object) -> None:
        """Adds a JSON value to this operation in the history that `check` receives."""
        _print(dumps({"id": self.id, "record": value}))


def serve(**handlers: "Callable[[Request], object]") -> None:
    """Calls the handler for each request's `op`, concurrently, until standard input ends.

    A handler returns the value of the answer. After any exception but Refused, the outcome is unknown.
    """
    idle: list[_queue.SimpleQueue[Request]] = []

    def answer(request: Request) -> str:
        try:
            if request.op not in handlers:
                raise NotImplementedError(f"serve() has no handler for {request.op}")
            return dumps({"id": request.id, "result": "ok", "value": handlers[request.op](request)})
        except Refused:
            return dumps({"id": request.id, "result": "refused"})
        except Exception as error:  # noqa: BLE001 (each client library has its own exceptions)
            return dumps({"id": request.id, "result": "unknown", "error": f"{type(error).__name__}: {error}"})

    def work(inbox: "_queue.SimpleQueue[Request]") -> None:
        while True:
            line = answer(inbox.get())
            idle.append(inbox)
            _print(line)

    # What a handler prints belongs in the trace, and not among the answers.
    sys.stdout = sys.stderr
    for line in sys.stdin:
        if idle:
            inbox = idle.pop()
        else:
            inbox = _queue.SimpleQueue()
            _thread.start_new_thread(work, (inbox,))
        inbox.put(Request(line))


class Server:
    """A pool of TCP connections to a local port. Each new connection first sends `greeting`."""

    def __init__(self, port: int, greeting: bytes = b"") -> None:
        self.port = port
        self._greeting = greeting
        self._idle: list[_socket.socket] = []

    def connect(self, timeout: float) -> "Connection":
        """Returns a connection for one `with` block, which must read the whole response."""
        if socket := self._take_idle():
            if socket.gettimeout() != timeout:
                socket.settimeout(timeout)
        else:
            socket = _socket.socket()
            socket.settimeout(timeout)
            socket.connect(("127.0.0.1", self.port))
            if self._greeting:
                socket.sendall(self._greeting)
        return Connection(socket, self._idle)

    def http(self, method: str, path: str, body: str = "", *, timeout: float) -> "tuple[int, str]":
        """Returns the status code and the body. This uses HTTP 1.0, where a body has no chunks."""
        head = f"{method} {path} HTTP/1.0\r\nHost: localhost:{self.port}\r\nConnection: keep-alive"
        with self.connect(timeout) as connection:
            connection.send(f"{head}\r\nContent-Length: {len(body.encode())}\r\n\r\n{body}".encode())
            status, *lines = connection.read_until(b"\r\n\r\n").lower().split(b"\r\n")
            code = int(status.split()[1])
            headers = {name: value.strip() for name, value in (line.split(b":", 1) for line in lines)}
            connection.is_reusable = headers.get(b"connection") == b"keep-alive"
            if method == "HEAD" or code in (204, 304):  # These responses have no body.
                return code, ""
            length = headers.get(b"content-length")
            return code, (connection.read(int(length)) if length else connection.read_to_end()).decode()

    def _take_idle(self) -> "_socket.socket | None":
        while True:
            try:
                socket = self._idle.pop()
            except IndexError:
                return None
            # If it is readable, the server has closed it or has sent something that is no response.
            if not select.select([socket], [], [], 0)[0]:
                return socket
            socket.close()


class Connection:
    """Returns to its pool after a `with` block. An exception closes it, so no request gets a late response."""

    def __init__(self, socket: _socket.socket, pool: "list[_socket.socket]") -> None:
        self.is_reusable = True
        self._socket = socket
        self._pool = pool
        self._unread = b""

    def __enter__(self) -> "Connection":  # noqa: PYI034 (Self needs Python 3.11)
        return self

    def __exit__(self, error: object, *_: object) -> None:
        if self.is_reusable and not error and not self._unread:
            self._pool.append(self._socket)
        else:
            self._socket.close()

    def send(self, data: bytes) -> None:
        self._socket.sendall(data)

    def read_some(self) -> bytes:
        """Returns at least one byte."""
        data, self._unread = self._unread or self._socket.recv(_READ_BYTES), b""
        if not data:
            raise ConnectionError("the server closed the connection")
        return data

    def read(self, length: int) -> bytes:
        """Returns exactly `length` bytes."""
        data = b""
        while len(data) < length:
            data += self.read_some()
        self._unread += data[length:]
        return data[:length]

    def read_until(self, delimiter: bytes) -> bytes:
        """Returns the bytes before the delimiter, and discards the delimiter."""
        data = b""
        while delimiter not in data:
            data += self.read_some()
        data, self._unread = data.split(delimiter, 1)
        return data

    def read_to_end(self) -> bytes:
        self.is_reusable = False
        return self._unread + b"".join(iter(lambda: self._socket.recv(_READ_BYTES), b""))


def loads(text: str) -> "Any":
    """Like json.loads, without its slow import. Raises ValueError for invalid or incomplete JSON."""
    text = text.strip()
    try:
        value, end = _scan(text, 0)
    except (StopIteration, SystemError):  # Some versions raise SystemError unless json is imported.
        end = -1
    if end != len(text):
        raise ValueError(f"invalid JSON: {text!r}")
    return value


def dumps(value: object) -> str:
    """Like json.dumps, without its slow import."""
    return "".join(_encode(value, 0))


def _reject(value: object) -> None:
    raise TypeError(f"{value!r} is not a JSON value")


def _print(line: str) -> None:
    with _output_lock:
        _output.write(line + "\n")
        _output.flush()


class _ScannerOptions:
    strict = True
    object_hook = object_pairs_hook = None
    parse_float = parse_constant = float
    parse_int = int


_READ_BYTES = 4096
_scan = _json.make_scanner(_ScannerOptions)  # type: ignore[arg-type]
_encode = _json.make_encoder(
    None, _reject, _json.encode_basestring_ascii, None, ": ", ", ", sort_keys=False, skipkeys=False, allow_nan=False
)
_output = sys.stdout
_output_lock = _thread.allocate_lock()
