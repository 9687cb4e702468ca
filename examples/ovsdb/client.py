"""Turns wavetank's requests into OVSDB transactions (RFC 7047)."""

from wavetank_client import Connection, Request, Server, dumps, loads, serve

SERVER = Server(port=6640)


def transact(database: str, operations: list[dict], timeout: float) -> list[dict]:
    """Returns the rows that the first operation selects."""
    message = {"id": 1, "method": "transact", "params": [database, *operations]}
    with SERVER.connect(timeout) as connection:
        connection.send(dumps(message).encode())
        response = receive(connection)
        if "result" not in response or response["error"] or any("error" in part for part in response["result"]):
            raise OSError(response)
    return response["result"][0].get("rows", [])


def receive(connection: Connection) -> dict:
    """Messages have no delimiter, so this reads until it has a complete JSON value."""
    received = b""
    while True:
        received += connection.read_some()
        try:
            return loads(received.decode(errors="replace"))
        except ValueError:
            continue


def replace(key: str, value: str) -> list[dict]:
    return [
        {"op": "delete", "table": "pairs", "where": [["key", "==", key]]},
        {"op": "insert", "table": "pairs", "row": {"key": key, "value": value}},
    ]


def get(request: Request) -> str | None:
    select = {"op": "select", "table": "pairs", "where": [["key", "==", request.key]]}
    # A read-only transaction may be stale, as ovsdb(7) says. One that also writes goes through the log.
    rows = transact("kv", [select, *replace("fence", "")], request.timeout)
    # A duplicated row appears as a value that was never written.
    return "+".join(row["value"] for row in rows) or None


def put(request: Request) -> None:
    transact("kv", replace(request.key, request.value), request.timeout)


def status(request: Request) -> dict:
    select = {"op": "select", "table": "Database", "where": [["name", "==", "kv"]], "columns": ["leader", "index"]}
    match transact("_Server", [select], request.timeout):
        case [{"leader": is_leader, "index": int(applied)}]:
            return {"is_leader": is_leader, "applied": applied}
    raise OSError("the server has not joined the cluster")


serve(get=get, put=put, status=status)
