"""Runs a command with the address of a real listener as its last argument, and fails if anything connects."""

import select
import socket
import subprocess
import sys

with socket.create_server(("127.0.0.1", 0)) as listener:
    host, port = listener.getsockname()
    command = subprocess.run([*sys.argv[1:], f"{host}:{port}"], check=False)
    connected, _, _ = select.select([listener], [], [], 0)
sys.exit("error: the real listener has got a connection" if connected else command.returncode)
