"""Children of multiprocessing are helpers, whether they are forked from the application or import it again."""

import subprocess
import sys
import textwrap

import pytest

from agents import TIMEOUT_S
from client_apps import client_environment, run_script

APPLICATION = """
import cserf

cluster = cserf.connect(standalone=True)
job = cluster.job("report", lambda stopping: stopping.wait())
cluster.answer("state", lambda query: "answer")

def answers():
    return cluster.ask("state", timeout=60)[0].error is None

def is_candidate():
    return "closed" not in repr(job)

def report():
    print(is_candidate())
"""
TASKS = """
def is_candidate():
    import app
    return app.is_candidate()

def stands_explicitly():
    import cserf
    return "closed" not in repr(cserf.connect(standalone=True).job("report", lambda stopping: stopping.wait()))
"""
USES = {
    "executor": "print(ProcessPoolExecutor(1).submit(app.is_candidate).result())",
    "pool": "print(multiprocessing.Pool(1).apply(app.is_candidate))",
    "import in a task": "print(ProcessPoolExecutor(1).submit(tasks.is_candidate).result())",
    "process": "multiprocessing.Process(target=app.report).start()",
}


def output_of(directory, method, top_level, main):
    (directory / "app.py").write_text(APPLICATION, "utf-8")
    (directory / "tasks.py").write_text(TASKS, "utf-8")
    (directory / "main.py").write_text(textwrap.dedent(f"""
        import multiprocessing, tasks
        from concurrent.futures import ProcessPoolExecutor
        {top_level}
        if __name__ == "__main__":
            multiprocessing.set_start_method("{method}")
            {main}
    """), "utf-8")
    done = subprocess.run([sys.executable, "-u", "main.py"], cwd=directory, env=client_environment(None), capture_output=True,
                          text=True, timeout=TIMEOUT_S, check=False)
    assert done.returncode == 0, done.stderr
    return done.stdout.split()


@pytest.mark.parametrize("method", ["spawn", "forkserver"])
@pytest.mark.parametrize("use", USES)
def test_a_job_that_a_child_imports_again_stays_in_the_parent(tmp_path, method, use):
    assert output_of(tmp_path, method, "", f"import app; app.report(); {USES[use]}") == ["True", "False"]


@pytest.mark.parametrize("method, top_level, preload", [("spawn", "import app", []), ("forkserver", "", ["app"])])
def test_so_does_one_that_the_main_module_or_the_fork_server_imports(tmp_path, method, top_level, preload):
    main = f"import app; multiprocessing.set_forkserver_preload({preload}); {USES['executor']}"
    assert output_of(tmp_path, method, top_level, main) == ["False"]


@pytest.mark.parametrize("parent, task", [("pass", "is_candidate"), ("import app", "stands_explicitly")])
def test_a_child_is_a_candidate_if_it_does_more_than_repeat_its_parent(tmp_path, parent, task):
    assert output_of(tmp_path, "spawn", "", f"{parent}; print(ProcessPoolExecutor(1).submit(tasks.{task}).result())") == ["True"]


@pytest.mark.parametrize("method", ["fork", "spawn", "forkserver"])
def test_an_answer_stays_in_the_parent(tmp_path, method):
    main = "import app; print(app.answers(), ProcessPoolExecutor(1).submit(app.answers).result())"
    assert output_of(tmp_path, method, "", main) == ["True", "False"]


def test_a_servers_worker_inherits_an_answer_and_a_helper_can_register_its_own():
    """The server runs in a child of multiprocessing, as one under test may."""
    assert run_script("python", None, """
        import multiprocessing, os, cserf

        def serve():
            cluster.answer("own", lambda query: "own")
            if os.fork() == 0:
                print(*(cluster.ask(name, timeout=60)[0].text or "none" for name in ("state", "own")), flush=True)
                os._exit(0)
            os.wait()

        cluster = cserf.connect(standalone=True)
        cluster.answer("state", lambda query: "state")
        multiprocessing.get_context("fork").Process(target=serve).start()
    """) == (["none own"], "")
