"""driver.py recipe|default URL: sends a POST for each line of its input, and prints the line with the result."""

import importlib
import os
import sys
import threading

import requests

MODE, URL = sys.argv[1:]
services = importlib.import_module("services")  # the example, which the test copies beside this file
session = requests.Session()


def post(line):
    try:
        response = services.request("POST", URL) if MODE == "recipe" else session.post(URL, timeout=10)
        result = f"ok {response.text}"
    except requests.RequestException as error:
        result = f"failed {error!r}"
    os.write(sys.stdout.fileno(), f"{line} {result}\n".encode())


for text in sys.stdin:
    threading.Thread(target=post, args=(text.strip(),), daemon=True).start()
