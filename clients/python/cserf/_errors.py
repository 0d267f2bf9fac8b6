"""The client's exceptions."""


class CserfError(Exception):
    """A request has failed. `code` is an error code of the agent's HTTP API, or one of these:

    unreachable:   There is no connection to the agent, so nothing was sent.
    disconnected:  The agent hangs or has closed the connection. It may have acted on the request.
    agent-too-old: The agent does not support jobs, or not sticky ones.
    closed:        The application has closed the cluster.
    """

    def __init__(self, message: str, code: str = "unknown") -> None:
        super().__init__(message)
        self.code = code


class TooLargeError(CserfError):
    """An event or a query exceeds a size limit, which the message names."""


class BusyError(CserfError):
    """The agent is still at one of its limits after the client has backed off."""


class UnavailableError(CserfError):
    """The agent is down, hangs, or cannot carry out the request at the moment."""
