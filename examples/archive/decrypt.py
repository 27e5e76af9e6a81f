#!/usr/bin/env python3
"""Decrypts one file from the unpacked bundles of an encrypted volume. It needs the `cryptography` package, not roost.

Usage: decrypt.py KEY_FILE DIRECTORY OUTPUT
"""

import base64
import hmac
import sys
from pathlib import Path

from cryptography.hazmat.primitives.ciphers.aead import AESGCM

if len(sys.argv) != 4:
    sys.exit(__doc__)
key_file, directory, output = map(Path, sys.argv[1:])
volume_key = base64.urlsafe_b64decode(key_file.read_text().strip() + "=")
piece_key = hmac.digest(volume_key, b"roost/xfs/piece/1", "sha256")

# An empty file has nothing to encrypt, so the bundle has it as it is.
is_empty = directory.is_file() and directory.stat().st_size == 0
size = 0 if is_empty else int((directory / "size").read_text())

with output.open("xb") as file:
    file.truncate(size)
    for chunk in directory.glob("*-*"):
        offset, length = map(int, chunk.name.split("-"))
        stored = chunk.read_bytes()
        label, sealed = stored[:32], stored[32:]
        file.seek(offset)
        file.write(AESGCM(hmac.digest(piece_key, label, "sha256")).decrypt(bytes(12), sealed, None)[:length])
