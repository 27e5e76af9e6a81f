"""Calls the daemon's plain JSON API. Each request has its own connection, so threads and forks need no locks."""

from __future__ import annotations

import http.client
import json
import socket
from collections.abc import Iterable, Iterator, Mapping
from contextlib import contextmanager, suppress
from dataclasses import dataclass, field
from typing import Any
from urllib.parse import quote, urlencode, urlsplit

from ._errors import RoostError, error_from

CHUNK_BYTES = 1 << 20


def segment(text: str) -> str:
    """Encodes text as one segment of a URL's path."""
    if text in ("", ".", ".."):
        raise ValueError(f"{text!r} is not a valid name")
    return quote(text, safe="")


def without_none(fields: Mapping[str, Any]) -> dict[str, Any]:
    return {name: value for name, value in fields.items() if value is not None}


@dataclass(frozen=True)
class Api:
    """The API at `address`, which is the path of a Unix socket or an `http://` URL."""

    address: str
    token: str | None = field(default=None, repr=False)

    def get(self, route: str, **query: object) -> Any:
        return self.request("GET", route, query=query).json()

    def post(self, route: str, **fields: object) -> Any:
        return self.request("POST", route, body=without_none(fields)).json()

    def request(
        self,
        method: str,
        route: str,
        *,
        query: Mapping[str, object] | None = None,
        body: object = None,
        content: bytes | Iterable[bytes] | None = None,
        headers: Mapping[str, str] | None = None,
    ) -> Response:
        """Sends `body` as JSON, or `content` as it is. Raises `RoostError` unless the request succeeds."""
        headers = dict(headers or {})
        if self.token:
            headers["authorization"] = f"Bearer {self.token}"
        if body is not None:
            content = json.dumps(body, allow_nan=False, separators=(",", ":")).encode()
            headers["content-type"] = "application/json"
        pairs = {k: json.dumps(v) if isinstance(v, bool) else v for k, v in without_none(query or {}).items()}
        target = f"/v1{route}?{urlencode(pairs)}" if pairs else f"/v1{route}"

        connection = self._connect()
        try:
            # The daemon may refuse an upload before it has read all of it. Its response says why.
            with suppress(ConnectionError):
                connection.request(method, target, content, headers)
            response = Response(connection, method)
        except BaseException:
            connection.close()
            raise
        if response.status < 400:
            return response
        text = response.read()
        try:
            error = error_from(json.loads(text)["error"])
        except (ValueError, KeyError, TypeError):
            # Node.js answers 408 itself, also if the daemon was paused while the request arrived.
            code = "TIMEOUT" if response.status == http.HTTPStatus.REQUEST_TIMEOUT else "INTERNAL"
            error = RoostError(code, f"{method} {route} failed with HTTP status {response.status}")
        raise error

    def _connect(self) -> http.client.HTTPConnection:
        is_url = self.address.startswith("http://")
        connection = http.client.HTTPConnection(urlsplit(self.address).netloc if is_url else "roost")
        try:
            if is_url:
                connection.connect()
            else:
                connection.sock = socket.socket(socket.AF_UNIX)
                connection.sock.connect(self.address)
        except OSError as error:
            connection.close()
            message = f"cannot reach the daemon at {self.address}: {error.strerror or error}"
            raise RoostError("DAEMON_UNREACHABLE", message, "start it with `roost up --detach`") from None
        # Waits and streams may be silent for hours, whatever the program's default timeout is.
        connection.sock.settimeout(None)
        return connection


class Response:
    """A response that closes its connection once it has been read."""

    def __init__(self, connection: http.client.HTTPConnection, method: str) -> None:
        self._socket = connection.sock
        self._response = http.client.HTTPResponse(self._socket, method=method)
        with _connection_errors():
            self._response.begin()
        self.status = self._response.status

    def json(self) -> Any:
        return json.loads(self.read())

    def read(self) -> bytes:
        return b"".join(self.chunks())

    def chunks(self) -> Iterator[bytes]:
        """Yields bytes as they arrive. Raises `CONNECTION_LOST` if the body is cut short."""
        with self._socket, self._response, _connection_errors():
            while chunk := self._response.read1(CHUNK_BYTES):
                yield chunk
            if self._response.length:
                raise http.client.IncompleteRead(b"", self._response.length)

    def lines(self) -> Iterator[Any]:
        """Yields the values of a stream of JSON lines, and raises the error that ends it, if any."""
        rest = b""
        for chunk in self.chunks():
            *lines, rest = (rest + chunk).split(b"\n")
            for value in map(json.loads, filter(None, lines)):
                if "error" in value:
                    raise error_from(value["error"])
                yield value

    def close(self) -> None:
        """Disconnects, which also wakes a thread that is reading."""
        with suppress(OSError):
            self._socket.shutdown(socket.SHUT_RDWR)
        self._socket.close()


@contextmanager
def _connection_errors() -> Iterator[None]:
    try:
        yield
    except (ConnectionError, http.client.HTTPException) as cause:
        message = "the connection to the daemon broke"
        raise RoostError("CONNECTION_LOST", message, "check it with `roost status`", certain=False) from cause
