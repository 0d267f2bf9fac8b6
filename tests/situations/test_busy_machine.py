"""A machine is overloaded, so its agent runs only half of the time."""


def be_busy(site):
    for _ in range(10):
        site.machines["m3"].agent.stop()
        site.wait(0.7)
        site.machines["m3"].agent.resume()
        site.wait(0.7)


def test_busy_machine(compare):
    compare(be_busy)
