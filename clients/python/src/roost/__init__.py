"""Runs jobs and Python functions on a roost grid. Start with `roost.connect()`."""

from ._errors import JobFailedError, PlacementError, RemoteError, RoostError, WorkerLostError
from ._grid import Grid, Node, connect
from ._grids import Grids
from ._job import Job, JobFile, JobStatus, StartEstimate
from ._objects import Objects, SharedObject, Transaction
from ._options import JobOptions
from ._topics import Change, Message, Subscription, Topic
from ._trace import Comparison, FileChange, FileOrigin, SettingChange
from ._tunnel import Tunnel

__all__ = [
    "Change",
    "Comparison",
    "FileChange",
    "FileOrigin",
    "Grid",
    "Grids",
    "Job",
    "JobFailedError",
    "JobFile",
    "JobOptions",
    "JobStatus",
    "Message",
    "Node",
    "Objects",
    "PlacementError",
    "RemoteError",
    "RoostError",
    "SettingChange",
    "SharedObject",
    "StartEstimate",
    "Subscription",
    "Topic",
    "Transaction",
    "Tunnel",
    "WorkerLostError",
    "connect",
]
