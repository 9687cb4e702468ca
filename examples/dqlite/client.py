"""Turns wavetank's requests into HTTP requests to dqlite-demo, which reports errors in the body."""

from wavetank_client import Request, Server, serve

SERVER = Server(port=8080)
OK = 200


def get(request: Request) -> str | None:
    # A deposed leader answers reads from its old state, but it cannot commit a write.
    write("fence", "x", request.timeout)
    code, body = SERVER.http("GET", f"/{request.key}", timeout=request.timeout)
    if "no rows in result set" in body:
        return None
    if code != OK or body.startswith("Error"):
        raise OSError(body.strip())
    return body.removesuffix("\n")


def put(request: Request) -> None:
    write(request.key, request.value, request.timeout)


def write(key: str, value: str, timeout: float) -> None:
    _, body = SERVER.http("PUT", f"/{key}", value, timeout=timeout)
    if body != "done\n":
        raise OSError(body.strip())


serve(get=get, put=put)
