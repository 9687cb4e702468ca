"""Three real NATS servers on loopback, and a minimal client."""

import json
import signal
import socket
import subprocess
import time
import urllib.request
from pathlib import Path

SERVERS = (1, 2, 3)
CLIENT_PORT, ROUTE_PORT, MONITOR_PORT = 14220, 16220, 18220
TIMEOUT_SECONDS = 2
ATTEMPTS = 25


class Client:
    def __init__(self, server: int = 1):
        self.socket = socket.create_connection(("127.0.0.1", CLIENT_PORT + server), TIMEOUT_SECONDS)
        self.lines = self.socket.makefile("rb")
        self.inbox = f"inbox.{time.time_ns()}"
        options = json.dumps({"verbose": False, "headers": True, "no_responders": True})
        self.socket.sendall(f"CONNECT {options}\r\nSUB {self.inbox} 1\r\n".encode())

    def request(self, subject: str, body: object = None, header: str = "") -> dict:
        head = "NATS/1.0\r\n" + (header and header + "\r\n") + "\r\n"
        data = head + ("" if body is None else json.dumps(body))
        self.socket.sendall(f"HPUB {subject} {self.inbox} {len(head)} {len(data)}\r\n{data}\r\n".encode())
        for line in self.lines:
            if line.startswith(b"PING"):
                self.socket.sendall(b"PONG\r\n")
            elif line.startswith((b"MSG", b"HMSG")):
                reply = self.lines.read(int(line.split()[-1])).decode()
                return json.loads(reply) if reply.startswith("{") else {"error": reply.split("\r")[0]}
        raise ConnectionError("the server has closed the connection")


def insist(subject: str, body: object = None) -> dict:
    """Repeats a request until it succeeds, and returns the last response."""
    for _ in range(ATTEMPTS):
        try:
            response = Client().request(subject, body)
        except OSError as error:
            response = {"error": str(error)}
        if "error" not in response:
            break
        time.sleep(1)
    return response


def api(endpoint: str, body: object = None) -> dict:
    response = insist("$JS.API." + endpoint, body)
    assert "error" not in response, (endpoint, response)
    return response


class Cluster:
    def __init__(self, executable: str, folder: Path):
        self.executable, self.folder = executable, folder
        self.processes: dict[int, subprocess.Popen] = {}

    def start(self, servers: tuple = SERVERS, options: str = "sync_interval: always") -> None:
        routes = [f"nats://127.0.0.1:{ROUTE_PORT + n}" for n in SERVERS]
        for n in servers:
            (self.folder / f"{n}.conf").write_text(f"""
                server_name: n{n}, log_file: "{n}.log", logtime: false
                listen: "127.0.0.1:{CLIENT_PORT + n}", http: "127.0.0.1:{MONITOR_PORT + n}"
                jetstream {{ store_dir: "n{n}", {options} }}
                cluster {{ name: c, listen: "127.0.0.1:{ROUTE_PORT + n}", routes: {json.dumps(routes)} }}
            """)
            self.processes[n] = subprocess.Popen([self.executable, "-c", f"{n}.conf"], cwd=self.folder)

    def stop(self, servers: tuple = SERVERS, how: int = signal.SIGKILL) -> None:
        stopped = [self.processes.pop(n) for n in servers if n in self.processes]
        for process in stopped:
            process.send_signal(how)
        for process in stopped:
            process.wait()

    def counts(self, stream: str = "W") -> list[int | None]:
        """Returns the number of messages on each server, after time to catch up."""
        time.sleep(5)
        direct = urllib.request.build_opener(urllib.request.ProxyHandler({}))
        counts = []
        for n in SERVERS:
            report = json.load(direct.open(f"http://127.0.0.1:{MONITOR_PORT + n}/jsz?streams=true"))
            streams = [s for account in report.get("account_details", []) for s in account.get("stream_detail", [])]
            counts.append(next((s["state"]["messages"] for s in streams if s["name"] == stream), None))
        return counts

    def logged(self, text: str) -> str | None:
        lines = (line for file in self.folder.glob("*.log") for line in file.read_text().splitlines())
        return next((line for line in lines if text in line), None)
