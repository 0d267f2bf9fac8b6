"""An agent shared by tests that send it input which must not change its state."""

USES = 5


class SharedTarget:
    """The agent is restarted now and then, because it logs at most ten lines of a kind in ten seconds, and each test
    looks for its own line. `start` takes the cluster and returns the agent."""

    def __init__(self, cluster, start):
        self.cluster, self.start, self.uses, self.agent = cluster, start, 0, None

    def take(self):
        if self.uses % USES == 0:
            for agent in self.cluster.running():
                agent.kill()
            self.agent = self.start(self.cluster)
        self.uses += 1
        return self.agent
