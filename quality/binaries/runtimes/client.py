"""The client of all four servers. A request is a line with a key, and with a value if it is a write."""

from wavetank_client import Request, Server, serve

SERVER = Server(port=8080)


def send(line: str, timeout: float) -> str | None:
    with SERVER.connect(timeout) as connection:
        connection.is_reusable = False  # The servers answer one request per connection.
        connection.send(f"{line}\n".encode())
        return connection.read_until(b"\n").decode(errors="replace") or None


def get(request: Request) -> str | None:
    return send(request.key, request.timeout)


def put(request: Request) -> None:
    send(f"{request.key} {request.value}", request.timeout)


serve(get=get, put=put)
