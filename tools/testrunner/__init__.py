"""The parts of tools/run-tests: the jobs of each stage, and the scheduler that runs them in parallel."""
