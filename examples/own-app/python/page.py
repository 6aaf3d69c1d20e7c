"""Serves the phone's web page. An app of your own has a web server or a static host for that."""

import os
import threading
from functools import partial
from http.server import SimpleHTTPRequestHandler, ThreadingHTTPServer
from pathlib import Path


class QuietHandler(SimpleHTTPRequestHandler):
    def log_message(self, *_: object) -> None:
        pass


def serve_page() -> str:
    """Returns the page's address. The variable PORT chooses another port than 8080."""
    handler = partial(QuietHandler, directory=str(Path(__file__).resolve().parent.parent / "web"))
    server = ThreadingHTTPServer(("127.0.0.1", int(os.environ.get("PORT", "8080"))), handler)
    threading.Thread(target=server.serve_forever, daemon=True).start()
    return f"http://localhost:{server.server_port}/"
