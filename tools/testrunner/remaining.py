"""Decides from saved results what a run still has to do.

The run is always planned in full from today's files. Something is then left out only if a result shows that it has passed,
so whatever is new, failed, skipped or interrupted stays in. A later failure in any run cancels a success."""

import dataclasses
from collections import Counter, defaultdict
from collections.abc import Iterable, Sequence
from functools import partial

from testrunner.journal import Journal, Result, results
from testrunner.schedule import Job


class Remaining:
    """With `continues`, this run's own results count even if the source has changed since. With `shares`, the results of
    every run count if they are for the current source, or for one that this run continues from."""

    def __init__(self, journal: Journal, continues: bool, shares: bool):
        self.source = journal.source
        self.passed: dict[str, dict[str, Result]] = defaultdict(dict)  # by suite and test
        self.latest: dict[str, dict[str, Result]] = defaultdict(dict)  # of this run, by suite and job
        self.shortened: list[list[str]] = []  # Job.earlier for each job that relies on saved results
        saved, run = results(), journal.file.name
        sources = {self.source, *(result.source for result in saved if continues and result.run == run)} - {""}
        for result in saved:
            self._cancel(result)
            if continues and result.run == run or shares and result.source in sources:
                self.passed[result.suite].update({test: result for test, passed in (result.tests or {}).items() if passed})
                # Another command may have collected fewer tests, for example with fewer versions of HAProxy installed.
                if result.run == run and (continues or not result.earlier):
                    self.latest[result.suite][result.job] = result

    def _cancel(self, result: Result) -> None:
        passed = self.passed[result.suite]
        failed = list(passed) if result.tests is None else [test for test in result.tests if not result.tests[test]]
        names = {test.partition("\t")[0] for test in failed}
        self.passed[result.suite] = {test: passed[test] for test in passed if test.partition("\t")[0] not in names}
        if failed or result.tests is None:
            self.latest[result.suite].clear()

    def _evidence(self, job: Job, is_needed: bool = False) -> list[Result]:
        """Returns the results that make the whole job unnecessary, if there are any."""
        if not job.suite and job.name in self.passed[job.name]:
            return [self.passed[job.name][job.name]]
        found = [result for result in self.latest[job.suite or job.name].values()
                 if result.whole == job.whole and result.complete]
        if found and (job.suite or is_needed):
            fingerprint = job.fingerprint()
            found = [result for result in found if fingerprint and result.fingerprint == fingerprint]
        # Only the shards of one attempt are sure to have covered the file between them.
        shards = Counter(result.attempt for result in found)
        return [result for result in found if shards[result.attempt] == result.parts]

    def _rely_on(self, evidence: Iterable[Result]) -> list[str]:
        commits = set()
        for result in evidence:
            commits.update(result.earlier)
            if not self.source or result.source != self.source:
                commits.add(result.commit)
        self.shortened.append(sorted(commits))
        return sorted(commits)

    def _without_passed(self, job: Job) -> Job:
        if not job.run_without or not (passed := self.passed[job.suite]):
            return job
        earlier = self._rely_on(dataclasses.replace(result, earlier=[]) for result in passed.values())
        return dataclasses.replace(job, run=partial(job.run_without, set(passed)), earlier=tuple(earlier))

    def of(self, rounds: Sequence[Sequence[Job]]) -> list[list[Job]]:
        """Returns the jobs that have not passed, and the builds that they need."""
        jobs = {job.name: job for one in rounds for job in one}
        due = [name for name, job in jobs.items() if not self._evidence(job)]
        for name in due:  # The list grows.
            due += [needed for needed in set(jobs[name].after).intersection(jobs).difference(due)
                    if not self._evidence(jobs[needed], is_needed=True)]
        for name in jobs.keys() - due:
            self._rely_on(self._evidence(jobs[name]))
        return [[self._without_passed(job) for job in one if job.name in due] for one in rounds]

    def notes(self) -> list[str]:
        """Returns the lines that say what of() has left out."""
        if not self.shortened:
            return []
        commits = Counter(commit for earlier in self.shortened for commit in earlier)
        return [f"not repeated, and not counted: what had already passed in {len(self.shortened)} of the jobs",
                *(f"WARNING: {count} of them passed on {commit}, and the source may have changed since"
                  for commit, count in sorted(commits.items()))]
