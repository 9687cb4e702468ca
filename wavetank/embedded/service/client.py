"""Turns wavetank's requests into requests to the server. Adapt `perform` to your server's protocol."""

import json
import sys
import threading
from http import HTTPStatus
from http.client import HTTPConnection
from typing import Any

PORT = 8080


class Refused(Exception):
    """The request has no effect and never will, for example because this server is not the leader."""


def perform(request: dict[str, Any]) -> Any:
    """Returns the value of the answer. After any exception but Refused, the outcome is unknown."""
    is_read = request["op"] == "get"
    connection = HTTPConnection("127.0.0.1", PORT, timeout=request["timeout"])
    try:
        connection.request("GET" if is_read else "PUT", "/keys/" + request["key"], request.get("value"))
        response = connection.getresponse()
        body = response.read().decode()
    finally:
        connection.close()
    if response.status == HTTPStatus.MISDIRECTED_REQUEST:
        raise Refused
    if is_read and response.status == HTTPStatus.NOT_FOUND:
        return None
    if response.status not in (HTTPStatus.OK, HTTPStatus.NO_CONTENT):
        raise OSError(f"{response.status}: {body}")
    return body if is_read else None


def serve(request: dict[str, Any]) -> None:
    try:
        answer = {"result": "ok", "value": perform(request)}
    except Refused:
        answer = {"result": "refused"}
    except Exception as error:
        answer = {"result": "unknown", "error": repr(error)}
    with output:
        print(json.dumps({"id": request["id"], **answer}), flush=True)


output = threading.Lock()
for line in sys.stdin:
    threading.Thread(target=serve, args=[json.loads(line)]).start()
