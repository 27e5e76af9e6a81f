"""Runs Dask's scheduler and workers on the grid.

Each is one call in an executor of its own. It therefore gets the user's modules and the right Python, and exits with
the client. Dask's own connections use mutual TLS, with a key that exists only for this cluster.
"""

from __future__ import annotations

import asyncio
import atexit
import uuid
from collections.abc import Callable, Mapping
from concurrent.futures import CancelledError, Future
from contextlib import suppress
from functools import partial
from typing import TYPE_CHECKING, Any

from distributed import Security, SpecCluster, default_client
from distributed.deploy import Cluster, ProcessInterface

from ._errors import log, retry
from ._grid import Grid, connect
from ._options import JobOptions
from ._tunnel import Tunnel
from ._worker.dask import run_worker, start_scheduler
from .executor import Executor

if TYPE_CHECKING:
    from typing_extensions import Unpack

#: How often a worker is restarted. Dask itself gives up on a task that has killed four workers.
RESTARTS_MAX = 100
#: The options that size a worker, which the scheduler does not inherit.
_WORKER_ONLY = ("cores", "memory", "gpus", "exclusive", "limits", "time")


class RoostCluster(SpecCluster):  # type: ignore[misc]
    """A Dask cluster whose workers are jobs with `options`, and one thread per core.

    `scheduler_job` overrides options for the scheduler's job. `scheduler_options` and `worker_options` go to Dask's
    `Scheduler` and `Worker`. The nodes need Dask, and must reach each other directly; this machine need not.
    """

    def __init__(
        self,
        n_workers: int = 0,
        *,
        grid: Grid | None = None,
        python: str | None = None,
        scheduler_job: JobOptions | None = None,
        scheduler_options: Mapping[str, Any] | None = None,
        worker_options: Mapping[str, Any] | None = None,
        **options: Unpack[JobOptions],
    ) -> None:
        if options.get("isolate") is True:
            raise ValueError('Dask needs a network; use isolate={"network": True}')
        grid = grid or connect()
        security = Security.temporary()
        create: Callable[..., Executor] = partial(grid.executor, 1, processes=1, idle_timeout=None, python=python)
        inherited = {name: value for name, value in options.items() if name not in _WORKER_ONLY}
        pool = create(**{"name": "dask-scheduler", **inherited, **(scheduler_job or {})})
        worker = {
            "create_pool": partial(create, retries=RESTARTS_MAX, **{"name": "dask-worker", **options}),
            "security": security,
            "nthreads": options.get("cores", 1),
            "memory_limit": options.get("memory") or options.get("limits", {}).get("memory", "auto"),
            **(worker_options or {}),
        }
        try:
            scheduler = _start_scheduler(grid, pool, security, dict(scheduler_options or {}))
            super().__init__(
                scheduler={"cls": _Scheduler, "options": scheduler},
                worker={"cls": _Worker, "options": worker},
                security=security,
            )
        except BaseException:
            pool.terminate()
            raise
        self.scale(n_workers)

    @property
    def dashboard_link(self) -> str:
        """Is empty. The dashboard is off, because it has no authentication."""
        return ""

    def _update_worker_status(self, op: str, msg: Any) -> None:
        # SpecCluster would close a worker that has been away for 15 s, but its replacement may still be queued.
        Cluster._update_worker_status(self, op, msg)

    async def _correct_state_internal(self) -> None:
        # SpecCluster retires workers by name where the scheduler expects addresses, which would lose their data.
        if self.worker_spec and (leaving := self.workers.keys() - self.worker_spec.keys()):
            await self.scheduler_comm.retire_workers(names=list(leaving))
        await super()._correct_state_internal()

    async def _wait_for_workers(self, n_workers: int = 0, timeout: float | None = None) -> None:
        """Waits like any cluster, but raises the error of a worker that cannot start."""
        waiting = asyncio.ensure_future(super()._wait_for_workers(n_workers, timeout))
        while not waiting.done():
            errors = [worker.error for worker in self.workers.values() if worker.error]
            if errors and len(self.worker_spec) - len(errors) < n_workers:
                waiting.cancel()
                raise errors[0]
            await asyncio.wait([waiting], timeout=0.1)
        await waiting


def _start_scheduler(grid: Grid, pool: Executor, security: Security, options: dict[str, Any]) -> dict[str, Any]:
    """Starts the scheduler on the calling thread, where Ctrl-C and errors reach the user unchanged."""
    service = f"dask-scheduler.{uuid.uuid4().hex}"
    address = pool.submit(start_scheduler, service, security, options).result()
    # The daemon may belong to another Unix user, and mutual TLS guards the connections.
    tunnel = retry(lambda: Tunnel(grid.api, f"/applications/{service}/tunnel", owner=pool.jobs[0].id, anyUser=True))
    return {"pool": pool, "address": address, "tunnel": tunnel}


class _Scheduler(ProcessInterface):  # type: ignore[misc]
    def __init__(self, pool: Executor, address: str, tunnel: Tunnel) -> None:
        super().__init__()
        self.address = address
        self.external_address = f"tls://127.0.0.1:{tunnel.port}"
        self._pool = pool
        self._tunnel = tunnel

    async def close(self) -> None:
        self._tunnel.close()
        self._pool.terminate()
        await super().close()


class _Worker(ProcessInterface):  # type: ignore[misc]
    def __init__(
        self, scheduler: str, name: int, create_pool: Callable[[], Executor], security: Security, **options: Any
    ) -> None:
        super().__init__()
        self.error: BaseException | None = None
        self._pool = create_pool()
        self._pool.submit(run_worker, scheduler, name, security, options).add_done_callback(self._on_exit)
        self._pool.shutdown(wait=False)

    async def close(self) -> None:
        self._pool.terminate()
        await super().close()

    def _on_exit(self, call: Future[None]) -> None:
        try:
            call.result()
        except CancelledError:
            pass
        except Exception as error:
            self.error = error
            log.error("roost: a Dask worker failed: %s", error.__cause__ or error)


@atexit.register
def _close_clusters() -> None:
    """Closes clusters and their clients in order. Dask's own handlers may run only after the executors have stopped."""
    with suppress(ValueError):
        if isinstance((client := default_client()).cluster, RoostCluster):
            client.close()
    for cluster in list(SpecCluster._instances):
        if isinstance(cluster, RoostCluster):
            cluster.close()
