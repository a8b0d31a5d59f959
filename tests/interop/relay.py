"""A network link that a test can cut."""

import contextlib
import socket
import threading

from cluster import free_ports


class Relay:
    """Forwards connections to a port on loopback. While `open` is cleared, no byte passes."""

    def __init__(self, port: int) -> None:
        self.port = port
        self.open = threading.Event()
        self.open.set()
        self.server = socket.create_server(("127.0.0.1", free_ports(1)[0]))
        self.address = f"127.0.0.1:{self.server.getsockname()[1]}"
        threading.Thread(target=self.accept, daemon=True).start()

    def accept(self) -> None:
        while True:
            caller, _ = self.server.accept()
            try:
                node = socket.create_connection(("127.0.0.1", self.port))
            except OSError:
                caller.close()
                continue
            for ends in (caller, node), (node, caller):
                ends[0].setsockopt(socket.IPPROTO_TCP, socket.TCP_NODELAY, 1)
                threading.Thread(target=self.copy, args=ends, daemon=True).start()

    def copy(self, source: socket.socket, target: socket.socket) -> None:
        with contextlib.suppress(OSError):
            while data := source.recv(65536):
                self.open.wait()
                target.sendall(data)
        with contextlib.suppress(OSError):
            target.shutdown(socket.SHUT_RDWR)
