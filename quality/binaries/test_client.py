"""Tests wavetank_client.py outside the simulation, with real pipes and loopback connections."""

import json
import socket
import subprocess
import sys
import threading
import unittest
from pathlib import Path

FOLDER = Path(__file__).resolve().parents[2] / "wavetank/embedded/service"
CLIENT = """
import _thread, signal, sys
signal.alarm(30)
before = set(sys.modules)
from wavetank_client import Refused, Server, loads, serve

def refuse(request):
    raise Refused

server = Server(int(sys.argv[1]))
lock = _thread.allocate_lock()
lock.acquire()
serve(
    echo=lambda request: print("noise") or request.value,
    parse=lambda request: loads(request.value),
    refuse=refuse,
    invalid=lambda request: b"x",
    record=lambda request: request.record([3]),
    run=lambda request: exec(request.value, globals(), {"r": request}),
    wait=lambda request: lock.acquire(),
    thread=lambda request: _thread.get_native_id(),
    imports=lambda request: list(set(sys.modules) - before),
    http=lambda request: server.http("GET", "/", timeout=request.timeout),
)
"""
DEFINITIONS = """
global collections, dataclasses, datetime, decimal, functools, re, Colour, Row, Mute, Noted, read, at
import collections, dataclasses, datetime, decimal, enum, functools, re
@dataclasses.dataclass
class Noted:
    rows: int
    note: str = dataclasses.field(compare=False)
    double = functools.cached_property(lambda self: 2 * self.rows)
read = lambda noted: noted.double and noted
at = datetime.datetime.fromisoformat
Colour = enum.Enum("Colour", "RED BLUE")
Row = dataclasses.make_dataclass("Row", [("hidden", object, dataclasses.field(repr=False))])
Mute = type("Mute", (), {"__str__": lambda self: 1 / 0})
"""
# The values in one row are equal.
VALUES = r"""
1
"1" == collections.UserString("1")
True
1.5
float("nan") == float("inf") - float("inf")
float("inf")
10**5000
10**5000 + 1
b"1" == bytearray(b"1") == memoryview(b"1")
b"\xff"
"\udcfe"
"\udcff"
"\\udcff"
{"$bytes": "1"}
[0, 8] == (0, 8) == collections.deque([0, 8])
{0, 8} == frozenset([8, 0]) == {8: 1, 0: 1}.keys()
{1: 2, (3,): 4} == {(3,): 4, 1: 2}
{1: 2}
{"1": 2} == collections.Counter("11")
ValueError("a") == ValueError("a")
ValueError("b")
KeyError("a")
Colour.RED
Colour.BLUE
Row({0, 8}) == Row({8, 0})
Row(1)
decimal.Decimal("0.1")
decimal.Decimal("0.10000000000000000001")
datetime.datetime(2026, 1, 1, tzinfo=datetime.timezone.utc)
datetime.datetime(2026, 1, 2, tzinfo=datetime.timezone.utc) == at("2026-01-02T01:00+01:00")
at("2026-01-02T00:00+01:00")
at("2026-01-02T00:00")
collections.OrderedDict(a=1, b=2) == collections.OrderedDict(a=1, b=2)
collections.OrderedDict(b=2, a=1)
decimal.Decimal("1.0") == decimal.Decimal("1.00") == decimal.Decimal(1)
decimal.Decimal("-1")
decimal.Decimal("10") == decimal.Decimal("1e1")
decimal.Decimal("0") == decimal.Decimal("-0.00")
decimal.Decimal("Infinity")
decimal.Decimal(10**40 + 1)
decimal.Decimal(10**40 + 2)
Noted(1, "a") == Noted(1, "b") == read(Noted(1, "a"))
Noted(2, "a")
re.compile("a") == re.compile("a")
re.compile("a", re.I)
re.compile("b")
1j
2j
"""
RESPONSE = b"HTTP/1.0 200 OK\r\nConnection: Keep-Alive\r\ncontent-length: 1\r\n\r\n"


class ClientTest(unittest.TestCase):
    prologue = ""

    def setUp(self) -> None:
        self.listener = self.enterContext(socket.create_server(("127.0.0.1", 0)))
        command = [sys.executable, "-BSc", self.prologue + CLIENT, str(self.listener.getsockname()[1])]
        pipe = subprocess.PIPE
        client = self.enterContext(subprocess.Popen(command, cwd=FOLDER, stdin=pipe, stdout=pipe, text=True))
        assert client.stdin and client.stdout
        self.requests, self.answers = client.stdin, client.stdout

    def send(self, op: str, **fields: object) -> None:
        print(json.dumps({"id": 7, "op": op, "timeout": 10, **fields}), file=self.requests, flush=True)

    def ask(self, op: str, **fields: object) -> dict:
        self.send(op, **fields)
        return json.loads(self.answers.readline())

    def respond(self, *responses: bytes) -> threading.Thread:
        """Answers the requests on the next connection, and then closes it."""

        def run() -> None:
            with self.listener.accept()[0] as connection:
                for response in responses:
                    if connection.recv(4096):
                        connection.sendall(response)

        thread = threading.Thread(target=run, daemon=True)
        thread.start()
        return thread

    def test_values_are_json_and_printing_does_not_disturb_them(self) -> None:
        value = {'"é\n😀': [None, True, 2**63, -0.5]}
        self.assertEqual(self.ask("echo", value=value), {"id": 7, "result": "ok", "value": value})

    def test_only_refused_is_a_refusal(self) -> None:
        self.assertEqual(self.ask("refuse")["result"], "refused")
        for op, error in {"invalid": "b'x' is not a JSON value", "missing": "no handler", "parse": "value"}.items():
            answer = self.ask(op)
            self.assertEqual(answer["result"], "unknown")
            self.assertIn(error, answer["error"])

    def test_incomplete_json_is_a_value_error(self) -> None:
        for text in ["", "[", '{"a', '{"a": 1', "{}{}"]:
            self.assertRegex(self.ask("parse", value=text)["error"], "^(Value|JSONDecode)Error")

    def test_a_record_precedes_its_answer(self) -> None:
        self.assertEqual(self.ask("record"), {"id": 7, "record": [3]})
        self.assertEqual(json.loads(self.answers.readline())["result"], "ok")

    def finding(self, statement: str) -> dict:
        finding = self.ask("run", value=statement)
        self.assertEqual(json.loads(self.answers.readline())["result"], "ok")
        return finding

    def test_only_equal_values_agree(self) -> None:
        self.ask("run", value=DEFINITIONS)
        seen: set[str] = set()
        for row in VALUES.strip().splitlines():
            statements = [self.finding(f"r.agree('s', 1, {value})")["agree"] for value in row.split(" == ")]
            texts = {json.dumps(statement, sort_keys=True) for statement in statements}
            self.assertTrue(len(texts) == 1 and texts.isdisjoint(seen), row)
            seen |= texts

    def test_json_is_stated_as_it_is(self) -> None:
        value = {"a": [None, True, 2**80, -0.5, "é"], "$b": {}}
        self.assertEqual(self.finding(f"r.agree('s', 1, {value})")["agree"]["value"], value)

    def test_no_failure_is_lost(self) -> None:
        self.ask("run", value=DEFINITIONS)
        for statement, reason in {
            "r.fail(ValueError('wrong total'), 3)": "ValueError wrong total; 3",
            "r.fail(b'a', Mute())": "b'a' <Mute that cannot be printed>",
            "r.fail('\\udcff')": "\\udcff",
            "r.fail('kind', '%d', 3)": "request.fail cannot use its arguments TypeError",
            "r.agree('s', 1)": "'value'",
            "r.agree('s', 1, (x for x in []))": "generator",
            "r.agree('s', 1, lambda: 1)": "function",
            "cycle = []; cycle.append(cycle); r.agree('s', 1, cycle)": "contains itself",
        }.items():
            self.assertIn(reason, " ".join(self.finding(statement)["fail"].values()))

    def test_requests_overlap_and_threads_are_reused(self) -> None:
        self.send("wait")
        self.assertEqual(self.ask("thread")["value"], self.ask("thread")["value"])

    def test_no_slow_module_is_imported(self) -> None:
        fast = {"wavetank_client", "_json", "_queue", "_socket", "select"}
        self.assertLessEqual(set(self.ask("imports")["value"]), fast)

    def test_a_connection_is_reused_until_the_server_closes_it(self) -> None:
        server = self.respond(RESPONSE + b"a", RESPONSE + b"b")
        self.assertEqual([self.ask("http")["value"] for _ in range(2)], [[200, "a"], [200, "b"]])
        server.join()
        self.respond(b"HTTP/1.0 404 Not Found\r\n\r\nno length")
        self.assertEqual(self.ask("http")["value"], [404, "no length"])

    def test_a_connection_is_dropped_after_a_timeout(self) -> None:
        self.respond(b"", RESPONSE + b"a")
        self.assertIn("timed out", self.ask("http", timeout=0.2)["error"])
        self.respond(RESPONSE + b"b")
        self.assertEqual(self.ask("http")["value"], [200, "b"])

    def test_a_truncated_response_is_unknown(self) -> None:
        self.respond(RESPONSE)
        self.assertIn("closed the connection", self.ask("http")["error"])

    def test_a_body_without_a_length_ends_although_the_connection_stays_open(self) -> None:
        self.send("http")
        with self.listener.accept()[0] as connection:
            # Only this version lets a server mark the end.
            self.assertIn(b" HTTP/1.1\r\n", connection.recv(4096))
            head = b"HTTP/1.1 100 Continue\r\n\r\nHTTP/1.1 200 OK\r\nTransfer-Encoding: chunked\r\n\r\n"
            connection.sendall(head + b"2;x=y\r\na\xc3\r\nA\r\n\xa9\r\n3456789\r\n0\r\nSum: 1\r\n\r\n")
            self.assertEqual(json.loads(self.answers.readline())["value"], [200, "aé\r\n3456789"])
            self.send("http")
            connection.recv(4096)
            connection.sendall(RESPONSE + b"b")
            self.assertEqual(json.loads(self.answers.readline())["value"], [200, "b"])


class WithoutPrivateModulesTest(ClientTest):
    prologue = """
import json, queue, socket, sys
sys.modules["_json"] = sys.modules["_queue"] = sys.modules["_socket"] = None
"""


class WithChangedScannerTest(ClientTest):
    prologue = """
import json, _json
_json.make_scanner = lambda options: lambda text, start: (text, len(text))
"""


if __name__ == "__main__":
    unittest.main()
