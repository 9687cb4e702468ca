"""Turns wavetank's requests into OVSDB transactions (RFC 7047)."""

import _thread  # It loads faster than threading.
import json
import socket
import sys

SERVER = ("127.0.0.1", 6640)


def transact(database: str, operations: list[dict], timeout: float) -> list[dict]:
    """Returns the rows that the first operation selects."""
    message = {"id": 1, "method": "transact", "params": [database, *operations]}
    with socket.socket() as connection:
        connection.settimeout(timeout)
        connection.connect(SERVER)
        connection.sendall(json.dumps(message).encode())
        response = receive(connection)
    if "result" not in response or response["error"] or any("error" in part for part in response["result"]):
        raise OSError(response)
    return response["result"][0].get("rows", [])


def receive(connection: socket.socket) -> dict:
    """Messages have no delimiter, so this reads until it has a complete JSON value."""
    received = b""
    while more := connection.recv(4096):
        received += more
        try:
            return json.loads(received)
        except json.JSONDecodeError:
            continue
    raise OSError("the server closed the connection")


def replace(key: str, value: str) -> list[dict]:
    return [
        {"op": "delete", "table": "pairs", "where": [["key", "==", key]]},
        {"op": "insert", "table": "pairs", "row": {"key": key, "value": value}},
    ]


def perform(request: dict) -> object:
    timeout = request["timeout"]
    if request["op"] == "put":
        transact("kv", replace(request["key"], request["value"]), timeout)
        return None
    if request["op"] == "get":
        select = {"op": "select", "table": "pairs", "where": [["key", "==", request["key"]]]}
        # A read-only transaction may be stale, as ovsdb(7) says. One that also writes goes through the log.
        rows = transact("kv", [select, *replace("fence", "")], timeout)
        # A duplicated row appears as a value that was never written.
        return "+".join(row["value"] for row in rows) or None
    select = {"op": "select", "table": "Database", "where": [["name", "==", "kv"]], "columns": ["leader", "index"]}
    match transact("_Server", [select], timeout):
        case [{"leader": is_leader, "index": int(applied)}]:
            return {"is_leader": is_leader, "applied": applied}
    raise OSError("the server has not joined the cluster")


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
