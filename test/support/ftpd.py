"""Serves a directory over FTP on loopback, and prints the port. Some user and file names make it misbehave."""

import logging
import os
import sys

from pyftpdlib.authorizers import DummyAuthorizer
from pyftpdlib.handlers import FTPHandler
from pyftpdlib.servers import FTPServer


class Handler(FTPHandler):
    authorizer = DummyAuthorizer()
    auth_failed_timeout = 0

    def ftp_EPSV(self, line):
        if self.username == "redirect":
            # This reaches loopback too, but is not the address of the control connection.
            self.masquerade_address = "0.0.0.0"
        if self.username in ("old", "redirect"):
            return self.respond("500 Unknown command.")
        return super().ftp_EPSV(line)

    def ftp_MLSD(self, path):
        if self.username == "old":
            return self.respond("500 Unknown command.")
        return super().ftp_MLSD(path)

    def ftp_RETR(self, path):
        name = os.path.basename(path)
        if name == "echo":
            return self.respond(f"550 Not with {self.password}.")
        if name == "drop":
            return self.close()
        if name in ("cut", "grow"):
            os.truncate(path, 2 if name == "cut" else 1_000_000)
        return super().ftp_RETR(path)

    def on_file_received(self, path):
        if self.username == "lossy":
            os.truncate(path, 2)


root, password = sys.argv[1:]
Handler.authorizer.add_anonymous(root)
for user in ("ada", "old", "redirect", "lossy"):
    Handler.authorizer.add_user(user, password, root, perm="elrdfmw")
logging.basicConfig(level=logging.ERROR)
server = FTPServer(("127.0.0.1", 0), Handler)
print(server.address[1], flush=True)
server.serve_forever()
