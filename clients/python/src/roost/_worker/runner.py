"""A process that runs the user's calls, one at a time, on its main thread."""

from __future__ import annotations

import faulthandler
import functools
import os
import pickle
import socket
import sys
import traceback
from importlib.machinery import ModuleSpec

import cloudpickle

from .channel import Channel, Frame, Kind
from .importer import import_from_client


def main() -> None:
    faulthandler.enable()
    calls = _inherit(int(sys.argv[2]))
    del sys.argv[1:]
    sys.path.insert(1, os.getcwd())
    import_from_client()
    # multiprocessing runs the module of this name in a new process before it unpickles anything there.
    sys.modules["__main__"].__spec__ = ModuleSpec("roost._worker.spawned", None)
    function = b""
    while frame := calls.receive():
        if frame.kind == Kind.FUNCTION:
            function = frame.payload
        else:
            calls.send(_run(function, frame))


def _inherit(descriptor: int) -> Channel:
    os.set_inheritable(descriptor, False)
    return Channel(socket.socket(fileno=descriptor))


_load_function = functools.lru_cache(maxsize=1)(pickle.loads)


def _run(function: bytes, call: Frame) -> Frame:
    try:
        args, kwargs = pickle.loads(call.payload)
        result = _load_function(function)(*args, **kwargs)
        return Frame(Kind.VALUE, call.id, cloudpickle.dumps(result))
    except BaseException as error:
        try:
            pickled = cloudpickle.dumps(error)
        except Exception:
            pickled = b""
        return Frame(Kind.RAISED, call.id, pickle.dumps((traceback.format_exc(), pickled)))
