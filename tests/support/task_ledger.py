"""A file to which the workers of an application append "REPLICA/PID begin" and "REPLICA/PID end" around each task of
a job. The order of its lines shows an overlap, without comparing clocks."""

import itertools

from agents import TIMEOUT_S, wait_until


class TaskLedger:
    def __init__(self, directory):
        self.path = directory / "ledger"
        self.path.touch()
        self.path.chmod(0o666)

    def entries(self):
        return [line.split() for line in self.path.read_text("utf-8").split("\n")[:-1]]

    def runners(self):
        """Returns the workers in the order in which they took over."""
        return [worker for worker, _ in itertools.groupby(worker for worker, _ in self.entries())]

    def wait_runner(self, other_than=(), tasks=3, seconds=TIMEOUT_S):
        """Waits until one worker has done that many further tasks in a row, and returns it. `other_than` excludes workers
        and replicas."""
        skipped = len(self.entries())

        def runner():
            latest = [worker for worker, step in self.entries()[skipped:] if step == "end"][-tasks:]
            if len(latest) < tasks or len(set(latest)) > 1 or {latest[0], replica_of(latest[0])} & set(other_than):
                return False, latest
            return latest[0]
        return wait_until(runner, f"one worker runs the job, other than {list(other_than)}", seconds)

    def assert_no_overlap(self, killed=()):
        """Only a worker that was killed may leave a task unfinished."""
        busy = None
        for line, (worker, step) in enumerate(self.entries(), 1):
            is_alone = busy == worker if step == "end" else busy is None or busy in killed
            assert is_alone, f"{self.path}:{line}: '{worker} {step}' while the current task is that of {busy}"
            busy = worker if step == "begin" else None


def replica_of(worker):
    return worker.partition("/")[0]


def pid_of(worker):
    return int(worker.partition("/")[2])
