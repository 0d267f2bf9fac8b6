"""The Python half of build/serf-sim: it parses scenarios, runs them in parallel, and formats reports."""
