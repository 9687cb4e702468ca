#!/usr/bin/env python3
"""Compares what a seed of a service costs with several commands, in processor time of all processes.

    benches/seed_cost.py OLD_WAVETANK OLD_SERVICE NEW_WAVETANK NEW_SERVICE

The commands take turns, so that they meet the same load. The start of a command is subtracted, and so
are the first seeds, which `explore` runs twice.
"""

import argparse
import ctypes
import json
import os
import subprocess
import time
from collections import defaultdict
from contextlib import suppress

REPEATED_SEEDS = 3
WRITES = ["put_succeeded", "delete_succeeded", "append_succeeded", "operation_succeeded"]
PR_SET_CHILD_SUBREAPER = 36


def processor_seconds() -> float:
    """Also waits for orphans, such as the client that is copied."""
    with suppress(ChildProcessError):
        while True:
            os.wait()
    return os.times().children_user + os.times().children_system


def explore(command: str, service: str, seeds: range, threads: int) -> dict[str, float]:
    options = [f"--first-seed={seeds.start}", f"--seeds={len(seeds)}", f"--threads={threads}", "--shrink=0", "--json"]
    processor_before = processor_seconds()
    began = time.monotonic()
    result = subprocess.run([command, "explore", service, *options], capture_output=True, text=True, check=False)
    summary = json.loads(result.stdout.splitlines()[-1]) if result.stdout else {}
    if summary.get("seeds") != len(seeds):
        raise SystemExit(f"{command} has not finished: {result.stderr}")
    return {
        "processor seconds": processor_seconds() - processor_before,
        "elapsed seconds": time.monotonic() - began,
        "writes": sum(summary["branches"].get(name, 0) for name in WRITES),
    }


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawTextHelpFormatter)
    parser.add_argument("pairs", nargs="+", metavar="WAVETANK SERVICE")
    parser.add_argument("--seeds", type=int, default=10, help="in each turn")
    parser.add_argument("--turns", type=int, default=2)
    parser.add_argument("--threads", type=int, default=1)
    options = parser.parse_args()
    if len(options.pairs) % 2:
        parser.error("each command needs a service")
    ctypes.CDLL(None).prctl(PR_SET_CHILD_SUBREAPER, 1, 0, 0, 0)
    pairs = zip(options.pairs[::2], options.pairs[1::2], strict=True)
    sides = [(command, service, defaultdict[str, float](float)) for command, service in pairs]
    for turn in range(options.turns):
        seeds = range(turn * options.seeds, (turn + 1) * options.seeds + REPEATED_SEEDS)
        for command, service, per_seed in sides:
            start = explore(command, service, seeds[:REPEATED_SEEDS], options.threads)
            for name, value in explore(command, service, seeds, options.threads).items():
                per_seed[name] += (value - start[name]) / (options.turns * options.seeds)
    for command, service, per_seed in sides:
        print(f"{command} {service}, per seed:", ", ".join(f"{value:.2f} {name}" for name, value in per_seed.items()))


if __name__ == "__main__":
    main()
