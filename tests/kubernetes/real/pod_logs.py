"""Keeps the logs of a namespace's containers, which the kubelet deletes together with their pods."""

import shutil
import threading

POLL_S = 0.5


class PodLogs:
    """Writes POD.CONTAINER.RESTARTS.log into `directory` at the end of the `with` block."""

    def __init__(self, kubernetes, namespace, directory):
        self._kubernetes, self._namespace, self._directory = kubernetes, namespace, directory
        self._files, self._stopping = {}, threading.Event()
        self._thread = threading.Thread(target=self._watch, daemon=True)

    def __enter__(self):
        self._thread.start()
        return self

    def __exit__(self, *_):
        self._stopping.set()
        self._thread.join()
        self._directory.mkdir()
        for path, file in self._files.items():
            _, pod, _ = path.parents[1].name.split("_")
            # A StatefulSet reuses the names of its pods.
            with file, open(self._directory / f"{pod}.{path.parent.name}.{path.name}", "ab") as copy:
                shutil.copyfileobj(file, copy)

    def _watch(self):
        """An open file stays readable after it has been deleted."""
        while not self._stopping.wait(POLL_S):
            for node in self._kubernetes.nodes:
                try:
                    for path in self._kubernetes.root_of(node).glob(f"var/log/pods/{self._namespace}_*/*/*.log"):
                        if path not in self._files:
                            self._files[path] = path.open("rb")
                except FileNotFoundError:
                    continue  # A pod was deleted during the search.
