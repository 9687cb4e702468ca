"""Turns wavetank's requests into HTTP requests, as wavetank.go does."""

from wavetank_client import Refused, Request, Server, loads, serve

SERVER = Server(port=8080)
OK, MISDIRECTED_REQUEST = 200, 421


def send(request: Request, method: str, path: str, body: str = "") -> str:
    code, response = SERVER.http(method, path, body, timeout=request.timeout)
    if code == MISDIRECTED_REQUEST:
        raise Refused
    if code != OK:
        raise OSError(f"{code}: {response}")
    return response


def change(request: Request, method: str, path: str, body: str = "") -> None:
    send(request, method, path, body)


def status(request: Request) -> dict:
    report = loads(send(request, "GET", "/status"))
    return {"is_leader": report["IsLeader"], "applied": report["Applied"], "state": report["Values"]}


serve(
    get=lambda request: send(request, "GET", f"/keys/{request.key}") or None,
    put=lambda request: change(request, "PUT", f"/keys/{request.key}", request.value),
    append=lambda request: change(request, "POST", f"/keys/{request.key}", request.value),
    delete=lambda request: change(request, "DELETE", f"/keys/{request.key}"),
    add_member=lambda request: change(request, "PUT", f"/members/n{request.member}"),
    remove_member=lambda request: change(request, "DELETE", f"/members/n{request.member}"),
    status=status,
)
