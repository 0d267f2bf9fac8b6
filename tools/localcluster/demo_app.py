"""The web application of `make demo`, which answers every request with the name of its release.

Usage: demo_app.py ADDRESS PORT RELEASE_FILE. A deploy rewrites the file. A release with "broken" in its name answers with
status 500, and so fails its health check."""

import sys
from http.server import BaseHTTPRequestHandler
from pathlib import Path
from socketserver import ThreadingTCPServer


class Handler(BaseHTTPRequestHandler):
    def do_GET(self) -> None:
        release = Path(sys.argv[3]).read_bytes()
        self.send_response_only(500 if b"broken" in release else 200)
        self.end_headers()
        self.wfile.write(release)


if __name__ == "__main__":
    ThreadingTCPServer.allow_reuse_address = True
    ThreadingTCPServer((sys.argv[1], int(sys.argv[2])), Handler).serve_forever()
