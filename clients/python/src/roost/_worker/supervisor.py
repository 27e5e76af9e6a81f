"""A worker's first process. It relays calls between the client and the runners.

It runs none of the user's code, so it notices at once if the client or a runner has gone. When it exits, it kills
the runners.
"""

from __future__ import annotations

import atexit
import json
import os
import signal
import socket
import subprocess
import sys
import tempfile
import threading
import time
import traceback
from collections import deque
from contextlib import suppress
from queue import Empty, SimpleQueue
from typing import NamedTuple

from .._errors import retry
from .._http import Api
from .channel import (
    IMPORTS_VARIABLE,
    KEY_VARIABLE,
    SERVICE,
    Channel,
    Frame,
    Kind,
    QueuedChannel,
    authenticate,
    start_thread,
)

#: How long to wait for the client, which may have died while the job was queued.
CONNECT_S = 60
#: How long a call may wait behind others before it goes back to the client.
BACKLOG_S = 0.5
#: Further connections wait until one of these handshakes has failed.
HANDSHAKES_MAX = 8
#: On a node without cgroups, whole stacks count towards the job's memory limit.
_STACK_BYTES = 512 << 10


def main() -> None:
    threading.stack_size(_STACK_BYTES)
    threading.excepthook = _exit_on_error
    client = QueuedChannel(_accept_client(os.environ.pop(KEY_VARIABLE)))
    if not (setup := client.receive()):
        return
    settings = json.loads(setup.payload)
    processes = settings["processes"]
    os.environ.setdefault("OMP_NUM_THREADS", str(max(1, int(os.environ["ROOST_CORES"]) // processes)))
    backlog = _Backlog(client)
    importers = _relay_imports(client, settings["local_packages"])
    for _ in range(processes):
        start_thread(_serve_calls, client, backlog)
    function = b""
    while frame := client.receive():
        if frame.kind == Kind.FUNCTION:
            function = frame.payload
        elif frame.kind == Kind.CALL:
            backlog.put(_Call(frame.id, function, frame.payload, time.monotonic()))
        else:
            start_thread(_reply, importers.get(), frame)


def _exit_on_error(failure: threading.ExceptHookArgs) -> None:
    """Ends the worker if a thread fails, for example at a process limit. The client would otherwise wait forever."""
    traceback.print_exception(failure.exc_type, failure.exc_value, failure.exc_traceback)
    os._exit(1)


def _accept_client(key: str) -> socket.socket:
    """Publishes a loopback port, and closes it after the first connection that has the key."""
    authenticated: SimpleQueue[socket.socket] = SimpleQueue()

    def accept() -> None:
        with suppress(OSError):
            while True:
                sock, _ = listener.accept()
                try:
                    authenticate(sock, key, "worker")
                    authenticated.put(sock)
                except OSError:
                    sock.close()

    with socket.create_server(("127.0.0.1", 0)) as listener:
        for _ in range(HANDSHAKES_MAX):
            start_thread(accept)
        api = Api(os.environ["ROOST_SOCKET"])
        endpoint = f"tcp://127.0.0.1:{listener.getsockname()[1]}"
        retry(lambda: api.post("/applications", name=f"{SERVICE}.{os.environ['ROOST_JOB']}", endpoints=[endpoint]))
        retry(lambda: api.post("/aem/events", name=SERVICE))
        try:
            return authenticated.get(timeout=CONNECT_S)
        except Empty:
            sys.exit(f"the client did not connect within {CONNECT_S} s")
        finally:
            with suppress(OSError):
                listener.shutdown(socket.SHUT_RDWR)


class _Call(NamedTuple):
    id: int
    function: bytes
    arguments: bytes
    received_at: float


class _Backlog:
    """The calls that were sent ahead. Those that get stuck behind slow ones are returned."""

    def __init__(self, client: Channel) -> None:
        self._calls: deque[_Call] = deque()
        self._changed = threading.Condition()
        start_thread(self._return_stale, client)

    def put(self, call: _Call) -> None:
        with self._changed:
            self._calls.append(call)
            self._changed.notify()

    def take(self) -> _Call:
        with self._changed:
            self._changed.wait_for(lambda: self._calls)
            return self._calls.popleft()

    def _return_stale(self, client: Channel) -> None:
        while True:
            time.sleep(BACKLOG_S / 2)
            with self._changed:
                if self._calls and time.monotonic() - self._calls[0].received_at > BACKLOG_S:
                    # The client puts each at the front of its queue, which restores their order.
                    while self._calls:
                        client.send(Frame(Kind.RETURNED, self._calls.pop().id))


def _serve_calls(client: Channel, backlog: _Backlog) -> None:
    """Passes one call at a time to a runner, and replaces the runner if it dies."""
    call = backlog.take()
    while True:
        process, runner = _start_runner()
        while True:
            started_at = time.monotonic()
            runner.send_call(call.id, call.function, call.arguments)
            reply = runner.receive() or Frame(Kind.CRASHED, call.id, _describe_end(process).encode())
            client.send(Frame(reply.kind, call.id, reply.payload, time.monotonic() - started_at))
            call = backlog.take()
            if process.poll() is not None:
                break
        runner.close()


def _start_runner() -> tuple[subprocess.Popen[bytes], Channel]:
    ours, theirs = socket.socketpair()
    with theirs:
        command = [sys.executable, "-u", sys.argv[0], "runner", str(theirs.fileno())]
        process = subprocess.Popen(command, pass_fds=[theirs.fileno()])
    atexit.register(process.kill)
    return process, Channel(ours)


def _relay_imports(client: Channel, local_packages: list[str]) -> SimpleQueue[Channel]:
    """Forwards the imports of runners and their children. Returns their connections, in the order of the replies."""
    waiting: SimpleQueue[Channel] = SimpleQueue()
    private = tempfile.mkdtemp(prefix=".roost-")
    paths = {"socket": f"{private}/socket", "copies": f"{private}/copies", "directory": os.getcwd()}
    os.environ[IMPORTS_VARIABLE] = json.dumps({**paths, "local_packages": local_packages})
    listener = socket.socket(socket.AF_UNIX)
    listener.bind(paths["socket"])
    listener.listen()

    def relay() -> None:
        while True:
            importer = Channel(listener.accept()[0])
            if request := importer.receive():
                waiting.put(importer)
                client.send(request)
            else:
                importer.close()

    start_thread(relay)
    return waiting


def _reply(importer: Channel, frame: Frame) -> None:
    importer.send(frame)
    importer.close()


def _describe_end(process: subprocess.Popen[bytes]) -> str:
    with suppress(subprocess.TimeoutExpired):
        process.wait(1)
    process.kill()
    if (code := process.wait()) >= 0:
        return f"its process exited with code {code}"
    return f"its process was killed by signal {-code} ({signal.strsignal(-code)})"
