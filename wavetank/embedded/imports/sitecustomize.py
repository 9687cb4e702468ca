"""Tells wavetank which files of code this Python process loads.

Python imports this module at its start, since wavetank puts its folder first in PYTHONPATH. The wrapped functions
return before the loaded code runs, so they appear in none of its tracebacks and cost nothing afterwards.
"""

import importlib.machinery
import io
import os
import sys
import zipimport

STANDARD_LIBRARY = os.path.dirname(os.__file__) + os.sep
LIST = os.path.join(os.path.dirname(__file__), "modules")


def report(path: str) -> None:
    path = os.path.abspath(path)
    if path.startswith(STANDARD_LIBRARY) and "-packages" + os.sep not in path:
        return
    try:
        with open(LIST, "ab") as listed:
            listed.write(os.fsencode(path) + b"\n")
    except FileNotFoundError:
        # The search has ended.
        pass


def report_after(owner: object, name: str, attribute: "str | None" = None) -> None:
    """Wraps a function. Its first argument is the path of the code, or has it in this attribute."""
    original = getattr(owner, name)

    def wrapped(first: str, *arguments: object, **keywords: object) -> object:
        result = original(first, *arguments, **keywords)
        report(getattr(first, attribute) if attribute else first)
        return result

    setattr(owner, name, wrapped)


def import_hidden_module() -> None:
    """Imports the module of the same name that Python would have found without this one."""
    folder = os.path.dirname(__file__)
    sys.path[:] = [entry for entry in sys.path if entry != folder]
    this = sys.modules.pop(__name__)
    try:
        __import__(__name__)
    except ImportError:
        pass
    finally:
        sys.modules.setdefault(__name__, this)


# By this open file, wavetank recognises a process that reports. An `exec` closes it.
try:
    os.open(LIST, os.O_RDONLY)
except FileNotFoundError:
    # The search has ended.
    pass
import_hidden_module()
report_after(importlib.machinery.SourceFileLoader, "__init__", "path")
report_after(importlib.machinery.SourcelessFileLoader, "__init__", "path")
report_after(importlib.machinery.ExtensionFileLoader, "__init__", "path")
report_after(zipimport.zipimporter, "get_code", "archive")
# `runpy.run_path` uses no loader.
report_after(io, "open_code")
