"""The main module of the processes that a call starts with multiprocessing's `spawn` or `forkserver`."""

from .importer import import_from_client

if __name__ == "__mp_main__":
    import_from_client()
