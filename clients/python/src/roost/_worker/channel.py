"""The frames between a client, a worker's supervisor and its runners, and the handshake that precedes them."""

from __future__ import annotations

import hmac
import os
import socket
import struct
import threading
import weakref
from collections.abc import Callable
from contextlib import suppress
from enum import IntEnum
from queue import SimpleQueue
from typing import Literal, NamedTuple

#: The name of a worker's service, and of the job event that announces it.
SERVICE = "python-worker"
#: The job secret that holds a worker's key.
KEY_VARIABLE = "PYTHON_WORKER_KEY"
#: Tells runners and their children how to import from the client, as JSON.
IMPORTS_VARIABLE = "ROOST_PYTHON_IMPORTS"

_HEADER = struct.Struct("!BQfQ")
_NONCE_BYTES = 32
_HANDSHAKE_S = 30
_BUFFER_BYTES = 1 << 16


class Kind(IntEnum):
    # From the client
    SETUP = 1  # The first frame, with the worker's settings as JSON.
    FUNCTION = 2  # The pickled function of the calls that follow.
    CALL = 3  # Pickled arguments.
    MODULE = 4  # The reply to IMPORT or PACKAGE.
    # To the client
    VALUE = 5  # A call's pickled result.
    RAISED = 6  # A call's traceback and pickled exception.
    CRASHED = 7  # The call's process ended; the payload says how.
    RETURNED = 8  # The call has not started, and should go to another worker.
    IMPORT = 9  # A request for the source of a module.
    PACKAGE = 10  # A request for a package's files, as a zip archive.


class Frame(NamedTuple):
    kind: int
    #: Identifies the call.
    id: int = 0
    payload: bytes = b""
    #: How long the call took.
    seconds: float = 0


def authenticate(sock: socket.socket, key: str, role: Literal["client", "worker"]) -> None:
    """Proves that this side has the key, and raises `OSError` unless the other side does. Parses nothing."""

    def exchange(mine: bytes) -> bytes:
        sock.sendall(mine)
        theirs = b""
        while len(theirs) < len(mine):
            if not (part := sock.recv(len(mine) - len(theirs))):
                raise ConnectionError("the connection closed during the handshake")
            theirs += part
        return theirs

    def proof(prover: str, nonces: bytes) -> bytes:
        # The role keeps one side's proof from being sent back as the other's.
        return hmac.digest(key.encode(), prover.encode() + nonces, "sha256")

    sock.settimeout(_HANDSHAKE_S)
    nonce = os.urandom(_NONCE_BYTES)
    challenge = exchange(nonce)
    expected = proof("worker" if role == "client" else "client", nonce + challenge)
    if not hmac.compare_digest(exchange(proof(role, challenge + nonce)), expected):
        raise PermissionError("the other side does not have the worker's key")
    sock.settimeout(None)


class Channel:
    """Frames on a trusted socket, for one sending and one receiving thread."""

    def __init__(self, sock: socket.socket) -> None:
        if sock.family != socket.AF_UNIX:
            sock.setsockopt(socket.IPPROTO_TCP, socket.TCP_NODELAY, 1)
        self._socket = sock
        self._reader = sock.makefile("rb", _BUFFER_BYTES)
        self._function: bytes | None = None
        _channels.add(self)

    def send(self, frame: Frame) -> None:
        """Sends a frame. If the connection has broken, `receive` reports that."""
        self._write(_encode(frame))

    def send_call(self, id: int, function: bytes, arguments: bytes) -> None:
        """Sends a call, preceded by its function unless the previous call had the same."""
        if function != self._function:
            self.send(Frame(Kind.FUNCTION, payload=function))
        self._function = function
        self.send(Frame(Kind.CALL, id, arguments))

    def receive(self) -> Frame | None:
        """Returns the next frame, or `None` once the connection has ended."""
        with suppress(OSError, struct.error):
            kind, id, seconds, size = _HEADER.unpack(self._reader.read(_HEADER.size))
            if len(payload := self._reader.read(size)) == size:
                return Frame(kind, id, payload, seconds)
        return None

    def disconnect(self) -> None:
        """Ends the connection. Any thread may call it."""
        with suppress(OSError):
            self._socket.shutdown(socket.SHUT_RDWR)

    def close(self) -> None:
        """Releases the socket. Only the receiving thread may call it."""
        self.disconnect()
        self._reader.close()
        self._socket.close()

    def _write(self, data: bytes | bytearray) -> None:
        try:
            self._socket.sendall(data)
        except OSError:
            self.disconnect()


class QueuedChannel(Channel):
    """A channel on which any thread can send without blocking. Frames that pile up share one write."""

    def __init__(self, sock: socket.socket) -> None:
        super().__init__(sock)
        self._outbox: SimpleQueue[Frame | None] = SimpleQueue()
        self._writer = start_thread(self._drain)

    def send(self, frame: Frame) -> None:
        self._outbox.put(frame)

    def close(self) -> None:
        self.disconnect()
        self._outbox.put(None)
        self._writer.join()
        super().close()

    def _drain(self) -> None:
        buffer = bytearray()
        while frame := self._outbox.get():
            buffer += _encode(frame)
            if self._outbox.empty() or len(buffer) >= _BUFFER_BYTES:
                self._write(buffer)
                buffer.clear()


def start_thread(target: Callable[..., object], *args: object) -> threading.Thread:
    thread = threading.Thread(target=target, args=args, name=f"roost {target.__name__}", daemon=True)
    thread.start()
    return thread


def _encode(frame: Frame) -> bytes:
    return _HEADER.pack(frame.kind, frame.id, frame.seconds, len(frame.payload)) + frame.payload


def _drop_inherited_sockets() -> None:
    """Closes a forked child's copies, which would hide the death of its parent from the other side."""
    for channel in _channels:
        if (descriptor := channel._socket.detach()) >= 0:
            os.close(descriptor)


_channels: weakref.WeakSet[Channel] = weakref.WeakSet()
os.register_at_fork(after_in_child=_drop_inherited_sockets)
