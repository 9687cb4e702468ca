"""n1 keeps each value in a file, and the other servers forward requests to it."""

import socket
import socketserver
import sys
from pathlib import Path


def perform(line: bytes) -> bytes:
    if sys.argv[1] != "1":
        with socket.create_connection(("n1", 8080)) as peer, peer.makefile("rb") as incoming:
            peer.sendall(line)
            return incoming.readline()
    key, *value = line.split()
    path = Path("/data", key.decode())
    if value:
        path.write_bytes(value[0])
    return (path.read_bytes() if path.exists() else b"") + b"\n"


class Handler(socketserver.StreamRequestHandler):
    def handle(self) -> None:
        self.wfile.write(perform(self.rfile.readline()))


socketserver.ThreadingTCPServer.allow_reuse_address = True
socketserver.ThreadingTCPServer(("", 8080), Handler).serve_forever()
