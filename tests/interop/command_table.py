"""A table of every `serf` command and option. Each row has the command line, the state of the agent that it runs
against, and whether cserf must answer exactly as HashiCorp Serf does. test_command_table.py runs the rows. A row that
differs names its entry in differences.md by that entry's first cell.

Placeholders: {self} and {peer} are the names of the agent and of its peer, and {self_host} and {peer_host} their
addresses. {nobody} is an address where nothing listens, {noise} one that sends garbage, and {closer} one that closes
each connection. {dir} is a directory with the row's files. {host} is the address of an agent that the row itself
starts, {target} that of an agent to join, and {taken} an address whose port is in use. {timeout} is a query timeout
that grows when a row is retried."""

import shlex
import signal
from dataclasses import dataclass

# --- what the agent is like ---

NONE = "no agent"
PAIR = "one of a pair, with a failed and a left member"
KEYED = "one of a pair that encrypts, with keyring files"
TOKEN = "asks for a token"
ALONE = "alone, and for this row only"
START = "the command is an agent, which must end by itself"
RUN = "the command is an agent, which is stopped when it runs"

# --- what is masked, because the specification leaves it open ---

ROWS = "the order of rows"
TAGS = "the order of tags in a row"
BLOCKS = "the order of members in JSON"
LISTS = "the order of acks in JSON"
NAMES = "the names and addresses of the agent that is asked and of the other one"
NUMBERS = "numbers that describe a process"
TIMES = "times and durations"
HELP = "the help after its first line, which each says in words of its own"
LOG = "the order and times of log lines, and those that tell when others acted"
NO_LOG = "the log"
HELD = "log lines of a start that failed"
WORDS = "words that newer versions of the reference have changed"
KEY = "random keys"
LEVELS = "all log lines but those of the start, and of the records all fields"
RESOLVER = "what the system's resolver says"
LOCALHOST = "which of the addresses of localhost is tried first"
ADVICE = "what ours says to a person on standard error"
ANSWERS = "answers that came before the interrupt"

TABLE = (ROWS, TAGS)

# --- what differences.md says: first cells of its lines ---

OWN_HELP = "the help of each command"
HELD_LINES = "buffered log lines are lost if startup fails"
ADVICE_LINES = "errors state neither the rule nor the fix"
NEWEST_WORDS = "some messages differ between versions, such as `Failed to join IP`"
SORTED = "members and tags in random order"
REMEDY = "`==> Error` lines without a hint"
TYPES = "errors in files refer to Go types"
PLACES = "an error in a JSON file has no position"
KEYS_LISTED = "unknown keys in a file are listed on several lines"
BYTE_ORDER_MARK = "a file with a byte order mark is rejected"
PORTS = "an invalid port is reported as an error of `strconv`"
JSON_ALONE = "with `-format json`, errors and the warning about `-role` come before the JSON"
PAST = "`serf members -detailed -format=json` does not show flapping members"
ROLE_WARNING = "the warning about `-role` is part of the output"
VERSION_ANYWHERE = "`-v` anywhere, even in a payload, prints the version"
HELP_COMMAND = "`serf help COMMAND` lists the commands and exits with 127"
VERSION_HELP = "`serf version -h` prints an empty line"
BAD_FILTER = "a bad filter of `members` closes the connection"
BAD_TAG_FILTER = "a query whose tag filter is an invalid regular expression matches no member"
UNTIL = "`serf query` lasts until the deadline"
LATE_OPTION = "an option after the name of an event or query is sent as its payload"
REAL_PORT = "a port of 0 is shown as 0"
OWN_NAME = "a local node name with a control character"
SLASH = "a node name with a slash is accepted silently"
NAME_SIZE = "a member's name with more than 255 bytes"
NO_EFFECT = "`enable_compression`, `disable_coordinates` and `validate_node_names` have no effect"
EXPLICIT_FALSE = "an explicit `false` in a later file changes nothing"
MORE_COMMANDS = "the list of commands"
BARE_ADDRESS = "`-bind=::1` is rejected: too many colons"
IGNORED = "ignored arguments, and text after the configuration, are not mentioned"
NOBODY_NAMED = "joining an empty address looks it up"

# Masks that hide a difference, and the entries of differences.md that document it.
DOCUMENTED_MASKS = {HELP: OWN_HELP, ADVICE: ADVICE_LINES, HELD: HELD_LINES, WORDS: NEWEST_WORDS, ROWS: SORTED}


@dataclass(frozen=True)
class Row:
    words: str
    state: str
    masks: tuple = ()
    differs: str = None
    same_status: bool = True
    hints: bool = False    # each line of cserf starts with the line of Serf
    before: tuple = ()     # commands that must succeed first
    files: tuple = ()      # (name, content) in {dir}
    variables: tuple = ()  # (name, value) in the environment
    slow: bool = False     # the command runs against all agents concurrently
    until: str = None      # the command is interrupted once its output matches this
    until_log: str = None  # or once the agent's log matches this
    meanwhile: str = None  # a command that is repeated until then
    signal: int = signal.SIGTERM  # the signal that stops a running agent
    crosswise: bool = True
    again: bool = False    # other rows cover each of its parts, so only `make test-all` runs it

    @property
    def all_masks(self):
        return (ADVICE, *self.masks)

    @property
    def argv(self):
        return shlex.split(self.words)

    @property
    def id(self):
        text = self.words or "(nothing)"
        extra = "".join(f" {key}={value}" for key, value in self.variables)
        files = "".join(f" {content}" for _, content in self.files)
        text = (text + extra + files).encode("unicode_escape").decode("ascii")
        return text if len(text) < 90 else text[:87] + "..."


def same(words, state, *masks, **more):
    return Row(words, state, masks, **more)


def differs(why, words, state, *masks, **more):
    return Row(words, state, masks, differs=why, **more)


def hints(words, state, *masks, why=REMEDY, **more):
    return Row(words, state, masks, differs=why, hints=True, **more)


def combined(commands, flags):
    """Returns (command, flag, redundant) for all pairs. A pair is redundant if earlier ones cover both of its parts."""
    size = max(len(commands), len(flags))
    needed = {(commands[n % len(commands)], flags[n % len(flags)]) for n in range(size)}
    return [(command, flag, (command, flag) not in needed) for command in commands for flag in flags]


COMMANDS = ("agent", "event", "force-leave", "info", "join", "keygen", "keys", "leave", "members",
            "monitor", "query", "reachability", "rtt", "tags", "version")
CLIENTS = tuple(name for name in COMMANDS if name not in ("agent", "keygen", "version"))
PING = "event -coalesce=false ping"
# For each client command, arguments that get as far as connecting to the agent.
CALLS = {"event": "event x", "force-leave": "force-leave x", "info": "info",
         "join": "join {nobody}", "keys": "keys -list", "leave": "leave",
         "members": "members", "monitor": "monitor", "query": "query x",
         "reachability": "reachability", "rtt": "rtt x y",
         "tags": "tags -delete=x"}


def call(name, to, *flags):
    """Returns the command line of a client that connects to an address."""
    words = CALLS[name].split(" ")
    return " ".join([words[0], f"-rpc-addr={to}", *flags, *words[1:]])


ROWS_OF_THE_TABLE = [
    # --- the front door ---
    # All of these print the list of commands, which is longer in cserf.
    *[differs(MORE_COMMANDS, words, NONE) for words in
      ("", "help", "-h", "-help", "--help", "bogus", "bogus -h", "-bogus",
       "-version", "MEMBERS", "member", "''", "--", "-- members")],
    differs(HELP_COMMAND, "help members", NONE, same_status=False),
    same("version", NONE, NUMBERS),
    same("version x -bogus", NONE, NUMBERS),
    same("-v", NONE, NUMBERS),
    same("--version", NONE, NUMBERS),
    same("version -v", NONE, NUMBERS),
    same("event foo -v", NONE, NUMBERS),
    same("bogus -v", NONE, NUMBERS),
    differs(VERSION_HELP, "-v -h", NONE),
    differs(VERSION_ANYWHERE, "event -- -v", NONE, NUMBERS, same_status=False),
    differs(VERSION_HELP, "version -h", NONE),
    differs(VERSION_HELP, "version --help", NONE),
    differs(VERSION_HELP, "version -help", NONE),
    same("keygen", NONE, KEY),
    same("keygen x", NONE, KEY),
    same("keygen -bogus", NONE, KEY),
    *[same(words.replace("NAME", name), NONE, HELP, again=again) for name, words, again in combined(
        COMMANDS[:-1], ("NAME -h", "NAME -help", "NAME --help", "NAME x -h", "-bogus NAME",
                        "-rpc-addr={nobody} NAME"))],
    *[differs(VERSION_HELP, f"{flag} version", NONE) for flag in ("-bogus", "-rpc-addr={nobody}")],

    # --- flags, in all commands ---
    *[same(f"agent {flag}", NONE, HELP) for flag in ("-bogus", "--bogus=1")],
    *[same(f"{name} {flag}", NONE, HELP, again=again) for name, flag, again in combined(
        CLIENTS, ("-bogus", "--bogus=1", "-rpc-addr", "-rpc-auth", "-=x", "---x"))],
    *[same(f"{words}", NONE, HELP) for words in (
        "event -coalesce=x e", "event -coalesce= e", "event -coalesce=maybe",
        "force-leave -prune=x n", "info -format", "join -replay=x a", "keys -install",
        "keys -use", "keys -remove", "keys -list=x", "members -detailed=x", "members -format",
        "members -name", "members -role", "members -status", "members -tag", "monitor -log-level",
        "query -format", "query -node", "query -tag", "query -timeout", "query -timeout=5 q",
        "query -timeout=x q", "query -timeout= q", "query -timeout=1sx q", "query -no-ack=x q",
        "query -relay-factor", "query -relay-factor=x q", "query -relay-factor=1.5 q",
        "query -relay-factor= q", "query -relay-factor=99999999999999999999 q",
        "reachability -verbose=x", "tags -set", "tags -delete", "agent -retry-join",
        "agent -protocol=x", "agent -protocol=1.5", "agent -retry-max=x", "agent -replay=x",
        "agent -rejoin=x", "agent -syslog=x", "agent -disable-compression=x", "agent -bind",
        "agent -iface", "agent -advertise", "agent -config-file", "agent -config-dir",
        "agent -discover", "agent -encrypt", "agent -keyring-file", "agent -event-handler",
        "agent -join", "agent -log-level", "agent -node", "agent -profile", "agent -protocol",
        "agent -retry-interval", "agent -retry-max", "agent -role", "agent -rpc-addr",
        "agent -snapshot", "agent -tag", "agent -tags-file", "agent -broadcast-timeout")],

    # --- arguments that are wrong without an agent ---
    same("event", NONE, HELP),
    same("event a b c", NONE, HELP),
    same("force-leave", NONE, HELP),
    same("force-leave a -prune", NONE, HELP),
    same("join", NONE, HELP),
    same("keys", NONE, HELP),
    same("keys x", NONE, HELP),
    same("keys -install=", NONE, HELP),
    same("keys -install=a -use=b", NONE),
    same("keys -list -remove=b", NONE),
    same("keys -install=a -use=b -remove=c -list", NONE),
    same("keys -install=a -install=b -rpc-addr={nobody}", NONE),
    same("members -tag=novalue", NONE),
    same("members -tag==x", NONE),
    same("members -tag=", NONE),
    same("query", NONE, HELP),
    same("query a b c", NONE, HELP),
    same("query -tag=novalue q", NONE),
    same("query -tag==x q", NONE),
    same("query -relay-factor=256 q", NONE),
    same("query -relay-factor=-1 q", NONE),
    same("query -relay-factor=0x100 q", NONE),
    same("rtt", NONE, HELP),
    same("rtt a b c", NONE, HELP),
    same("tags", NONE, HELP),
    same("tags x", NONE, HELP),

    # --- addresses of an agent ---
    *[same(call(name, "{nobody}:7373"), NONE) for name in CLIENTS],
    *[same(f"members -rpc-addr={to}", NONE, RESOLVER, WORDS) for to in
      ("''", "foo", "127.0.0.1", "127.0.0.1:", "127.0.0.1:99999", "127.0.0.1:-1", "127.0.0.1:abc",
       "no-such-host.invalid:7373", "[::1]:7", "[::1", "[::1]x:7", "[127.0.0.1]:1", "256.1.1.1:1", "'a b:1'",
       ":1")],
    same("members -rpc-addr=localhost:1", NONE, LOCALHOST),
    *[hints(f"members -rpc-addr={to}", NONE) for to in ("::1:7373", "127.0.0.1:1:2")],
    *[differs(BARE_ADDRESS, f"members -rpc-addr={to}", NONE) for to in ("::1", "[::1]")],
    *[same(call(name, "{closer}"), NONE) for name in CLIENTS],
    *[same(call(name, "{noise}"), NONE) for name in ("members", "monitor", "query")],
    same("members", NONE, variables=(("SERF_RPC_ADDR", "127.0.0.1:2"),)),
    same("members -rpc-addr=127.0.0.1:1", NONE, variables=(("SERF_RPC_ADDR", "127.0.0.1:2"),)),
    same("members", NONE, variables=(("SERF_RPC_ADDR", ""),)),
    same("members -rpc-addr=''", NONE, variables=(("SERF_RPC_ADDR", "127.0.0.1:2"),)),

    # --- the token ---
    *[same(CALLS[name].replace("{nobody}", "127.0.0.1:1"), TOKEN) for name in CLIENTS],
    *[same(CALLS[name].replace(name, name + " -rpc-auth=wrong", 1), TOKEN) for name in CLIENTS],
    same("members -rpc-auth=sesame", TOKEN, NAMES),
    same("members -rpc-auth sesame", TOKEN, NAMES),
    same("members", TOKEN, NAMES, variables=(("SERF_RPC_AUTH", "sesame"),)),
    same("members -rpc-auth=wrong", TOKEN, variables=(("SERF_RPC_AUTH", "sesame"),)),
    same("members -rpc-auth=''", TOKEN, variables=(("SERF_RPC_AUTH", "sesame"),)),
    same("members -rpc-auth=needless", PAIR, *TABLE),

    # --- members ---
    same("members", PAIR, *TABLE),
    same("members x y", PAIR, *TABLE),
    same("members --", PAIR, *TABLE),
    same("members -detailed", PAIR, *TABLE),
    same("members -detailed=false", PAIR, *TABLE),
    same("members -detailed=T", PAIR, *TABLE),
    same("members --detailed=0", PAIR, *TABLE),
    same("members -format=text", PAIR, *TABLE),
    same("members -format json", PAIR, BLOCKS),
    differs(PAST, "members -format=json -detailed", PAIR, BLOCKS),
    same("members -name=x-.* -detailed", PAIR, *TABLE),
    same("members -format=xml", PAIR),
    same("members -format=JSON", PAIR),
    same("members -format=", PAIR),
    *[same(f"members {flags}", PAIR, *TABLE) for flags in
      ("-name=node-a", "-name=node-b", "-name=node", "-name=node.*", "-name=nobody", "-name=''",
       "-name='node-a|x'", "-name='(node-a|x-left)'", "-name=^node-a$", "-name=(?i)NODE-A",
       "-name=.*-a -name=.*-b", "-status=alive", "-status=failed", "-status=left", "-status=al",
       "-status=al.*", "-status='alive|left'", "-status=ALIVE", "-status=none", "-status=''",
       "-tag=role=web", "-tag role=web", "-tag=role=w", "-tag=role=.*", "-tag=role=",
       "-tag=nosuch=", "-tag=nosuch=.*", "-tag=nosuch=x", "-tag=dc=east -tag=role=web",
       "-tag=dc=east -tag=role=db", "-tag=role=web -tag=role=db", "-tag=k=v=w",
       "-tag=dc='ea[a-z]+'", "-name=.* -status=alive -tag=role=db")],
    # The regular expression syntax is the same, including the quirk that "^" and "$" are added without a group.
    *[same(f"members -name='{pattern}'", PAIR, *TABLE) for pattern in
      ("node-a\\", "a]", "*node-a", r"\Qnode-a", "$?.*", "[[:alpha:]]+-a", "node{1}-a",
       "node{,1}-a", r"nod\x65-a", "(?P<x>node-a)", r"\bnode-a", r"\b+node-a", "(?i:NODE-A)")],
    same("members -name=nobody -format=json", PAIR, BLOCKS),
    same("members -tag=role=web -format=json", PAIR, BLOCKS),
    differs(ROLE_WARNING, "members -role=web", PAIR, *TABLE),
    differs(ROLE_WARNING, "members -role=web -detailed", PAIR, *TABLE, crosswise=False),
    differs(JSON_ALONE, "members -role=web -format=json", PAIR, BLOCKS),
    differs(BAD_FILTER, "members -name=(", PAIR),
    same("members -status=*", PAIR, *TABLE),
    differs(BAD_FILTER, "members -tag=role=[", PAIR),
    differs(BAD_FILTER, "members -name='(?=x)y'", PAIR),
    differs(BAD_FILTER, "members -name=( -format=json", PAIR, crosswise=False),
    differs(JSON_ALONE, "members -rpc-addr={nobody}:7373 -format=json", NONE),
    differs(JSON_ALONE, "members -tag=novalue -format=json", NONE),

    # --- info ---
    same("info", KEYED, NAMES, NUMBERS),
    same("info x", KEYED, NAMES, NUMBERS),
    same("info -format=text", KEYED, NAMES, NUMBERS),
    same("info -format=json", KEYED, NAMES, NUMBERS),
    same("info -format=xml", PAIR),
    same("info -format=", PAIR),
    same("info", ALONE, NAMES, NUMBERS),

    # --- event ---
    same("event deploy", PAIR),
    same("event deploy v1", PAIR),
    same("event -coalesce deploy v1", PAIR),
    same("event -coalesce=false deploy v1", PAIR),
    same("event -coalesce=F deploy", PAIR),
    same("event -coalesce false deploy", PAIR),
    same("event -- -name payload", PAIR),
    same("event - payload", PAIR),
    same("event ''", PAIR),
    same("event 'a b'", PAIR),
    same("event grüße '世界'", PAIR),
    differs(LATE_OPTION, "event deploy -coalesce=false", PAIR, same_status=False),
    differs(LATE_OPTION, "event x -rpc-addr=y", PAIR, same_status=False),
    same("event x -other", PAIR),
    same(f"event x {'p' * 481}", PAIR),
    same(f"event x {'p' * 482}", PAIR),
    same(f"event x {'p' * 511}", PAIR),
    same(f"event x {'p' * 512}", PAIR),
    same(f"event {'n' * 512}", PAIR),
    same(f"event {'n' * 513}", PAIR),

    # --- query ---
    same("query -timeout={timeout} load", PAIR, ROWS, slow=True),
    same("query -timeout={timeout} load now", PAIR, ROWS, slow=True),
    same("query -timeout={timeout} -format=json load", PAIR, LISTS, slow=True),
    same("query -timeout={timeout} -format=text load", PAIR, ROWS, slow=True),
    same("query -format=xml load", PAIR),
    same("query -format= load", PAIR),
    same("query -timeout={timeout} unknown", PAIR, ROWS, slow=True),
    same("query -timeout={timeout} -format=json unknown", PAIR, LISTS, slow=True),
    same("query -timeout={timeout} -no-ack load", PAIR, ROWS, slow=True),
    same("query -timeout={timeout} -no-ack=false load", PAIR, ROWS, slow=True),
    same("query -timeout={timeout} -no-ack -format=json load", PAIR, LISTS, slow=True),
    same("query -timeout={timeout} -node=node-a load", PAIR, ROWS, slow=True),
    same("query -timeout={timeout} -node=node-b load", PAIR, ROWS, slow=True),
    same("query -timeout={timeout} -node=node-a -node=node-b load", PAIR, ROWS, slow=True),
    same("query -timeout={timeout} -node=nobody load", PAIR, ROWS, slow=True),
    same("query -timeout={timeout} -node='' load", PAIR, ROWS, slow=True),
    same("query -timeout={timeout} -node=nobody -format=json load", PAIR, LISTS, slow=True),
    same("query -timeout={timeout} -tag=role=web load", PAIR, ROWS, slow=True),
    same("query -timeout={timeout} -tag=role=w load", PAIR, ROWS, slow=True),
    same("query -timeout={timeout} -tag=nosuch= load", PAIR, ROWS, slow=True),
    same("query -timeout={timeout} -tag=nosuch=x load", PAIR, ROWS, slow=True),
    same("query -timeout={timeout} -tag=role=web -tag=dc=east load", PAIR, ROWS, slow=True),
    same("query -timeout={timeout} -tag=role=web -node=node-b load", PAIR, ROWS, slow=True),
    differs(BAD_TAG_FILTER, "query -timeout={timeout} -tag=role=[ load", PAIR, ROWS,
            same_status=False),
    same("query -timeout={timeout} -relay-factor=2 load", PAIR, ROWS, slow=True),
    same("query -timeout={timeout} -relay-factor=255 load", PAIR, ROWS, slow=True),
    same("query -timeout={timeout} -relay-factor=0x1 load", PAIR, ROWS, slow=True),
    same("query -timeout=-1s load", PAIR, slow=True),
    same("query -timeout=0 -node=nobody load", PAIR, slow=True),
    differs(LATE_OPTION, "query load -timeout={timeout}", PAIR, ROWS, same_status=False, slow=True),
    same(f"query -timeout={{timeout}} x {'p' * 915}", PAIR, NAMES, ROWS, slow=True),
    same(f"query -timeout={{timeout}} x {'p' * 916}", PAIR),
    same("query -timeout=1h load", PAIR, ANSWERS, until="dispatched"),
    same("query -timeout=1h -format=json load", PAIR, until_log="Requesting query send: load"),
    differs(UNTIL, "query -timeout=3s -until-complete load", PAIR, ANSWERS, HELP, same_status=False,
            crosswise=False),
    differs(UNTIL, "query -timeout=3s -until-acks load", PAIR, ANSWERS, HELP, same_status=False,
            crosswise=False),

    # --- join ---
    same("join {peer_host}", PAIR),
    same("join {peer_host}:7946", PAIR),
    same("join -replay {peer_host}", PAIR),
    same("join -replay=false {peer_host}", PAIR),
    same("join {peer}/{peer_host}:7946", PAIR),
    same("join {peer}/{peer_host}", PAIR),
    same("join {self_host}", PAIR),
    same("join {nobody} {peer_host}", PAIR, WORDS, RESOLVER),
    same("join {peer_host} {self_host}", PAIR),
    same("join {nobody}", PAIR, WORDS, RESOLVER),
    same("join {nobody}:17946", PAIR, WORDS, RESOLVER),
    same("join {nobody} {nobody}:17946", PAIR, WORDS, RESOLVER),
    same("join no-such-host.invalid", PAIR, WORDS, RESOLVER),
    same("join no-such-host.invalid:1", PAIR, WORDS, RESOLVER),
    differs(NOBODY_NAMED, "join ''", PAIR, WORDS),
    differs(PORTS, "join 127.0.0.1:x", PAIR, WORDS),
    differs(PORTS, "join 127.0.0.1:99999", PAIR, WORDS),
    hints("join {closer}", PAIR, WORDS, NUMBERS),
    hints("join {noise}", PAIR, WORDS, NUMBERS),
    same("join [::1]:7946", PAIR, WORDS, RESOLVER),
    same("join ::1", PAIR, WORDS, RESOLVER),
    same("join -- {peer_host}", PAIR),
    same("join {peer_host} -replay", PAIR),

    # --- force-leave ---
    same("force-leave x-left", PAIR),
    same("force-leave nobody", PAIR),
    same("force-leave -prune nobody", PAIR),
    same("force-leave x-failed", PAIR),
    same("force-leave -- -x", PAIR),

    # --- tags ---
    same("tags -set=a=b", PAIR),
    same("tags -set a=b -set c=d", PAIR),
    same("tags -delete=a -delete c", PAIR),
    same("tags -delete=absent", PAIR),
    same("tags -set=a=1 -delete=a", PAIR),
    same("tags -set=a=", PAIR),
    same("tags -set=a=b=c", PAIR),
    same("tags -set=novalue", PAIR),
    same("tags -set==x", PAIR),
    same("tags -set=", PAIR),
    same("tags -delete=", PAIR),
    same(f"tags -set=long={'v' * 600}", PAIR),
    same("tags -delete=a x", PAIR),
    same("tags -set=novalue -rpc-addr={nobody}:1", NONE),

    # --- reachability and rtt ---
    same("reachability", PAIR, NAMES, ROWS, TIMES, slow=True),
    same("reachability x", PAIR, NAMES, ROWS, TIMES, slow=True),
    same("reachability -verbose", PAIR, NAMES, ROWS, TIMES, slow=True),
    same("reachability -verbose", PAIR, ANSWERS, until="Starting"),
    same("rtt {peer}", PAIR, NAMES, TIMES),
    same("rtt {self}", PAIR, NAMES, TIMES),
    same("rtt {self} {peer}", PAIR, NAMES, TIMES),
    same("rtt {peer} {self}", PAIR, NAMES, TIMES),
    same("rtt nobody", PAIR),
    same("rtt {self} nobody", PAIR),
    same("rtt nobody {self}", PAIR),
    same("rtt 'no\"body'", PAIR),
    same("rtt ''", PAIR),
    same("rtt -rpc-addr={nobody}:1", NONE, HELP),

    # --- keys ---
    same("keys -list", PAIR, NAMES, ROWS),
    same("keys -install={key_2}", PAIR, NAMES, ROWS),
    same("keys -use={key_2}", PAIR, NAMES, ROWS),
    same("keys -remove={key_2}", PAIR, NAMES, ROWS),
    same("keys -install=!!!", PAIR),
    same("keys -list", KEYED, ROWS),
    same("keys -list x", KEYED, ROWS),
    same("keys -install={key_2}", KEYED),
    same("keys -install {key_2} x", KEYED),
    same("keys -use={key_2}", KEYED, before=("keys -install={key_2}",)),
    same("keys -use={key_1}", KEYED),
    same("keys -remove={key_2}", KEYED, before=("keys -use={key_1}",)),
    same("keys -remove={key_1}", KEYED, NAMES, ROWS, WORDS),
    same("keys -use={key_3}", KEYED, NAMES, ROWS, WORDS),
    same("keys -remove={key_3}", KEYED),
    same("keys -install=!!!", KEYED),
    same("keys -use=!!!", KEYED),
    same("keys -remove=!!!", KEYED),
    same("keys -install=YWJj", KEYED, NAMES, ROWS),
    same("keys -install=YWJ", KEYED),
    same("keys -install='YW Jj'", KEYED),
    same("keys -list -list=false", KEYED, HELP),

    # --- monitor ---
    same("monitor -log-level=foo", PAIR),
    same("monitor -log-level=", PAIR),
    same("monitor -log-level=error", PAIR),
    *[same(f"monitor -log-level={level}", ALONE, LEVELS, until="Event Info", meanwhile=PING)
      for level in ("trace", "DEBUG", "Info", "warn", "ERR")],
    same("monitor", ALONE, LEVELS, until="Event Info", meanwhile=PING),
    same("monitor x", ALONE, LEVELS, until="Event Info", meanwhile=PING),

    # --- leave ---
    same("leave", ALONE),
    same("leave x", ALONE),
]


def refused(words, *masks, **more):
    """A row for an agent that must exit by itself. With `why`, cserf prints a different message."""
    masks = (NAMES, HELD, WORDS, *masks)
    return Row(f"agent {words}", START, masks, **more)


def remedied(words, *masks, **more):
    return refused(words, *masks, differs=REMEDY, hints=True, **more)


def refused_file(content, *masks, **more):
    return refused("-config-file={dir}/x.json", *masks, files=(("x.json", content),), **more)


def remedied_file(content, *masks, **more):
    return refused_file(content, *masks, differs=REMEDY, hints=True, **more)


def runs(words, *masks, **more):
    """A row for an agent that starts. With LOG, it is stopped by a signal after its own join event. Otherwise it is
    killed once its banner is printed."""
    return Row(f"agent {words}", RUN, (NAMES, *(masks or (NO_LOG,))), slow=LOG in masks, **more)


def runs_file(content, *masks, **more):
    return runs("-config-file={dir}/x.json", *masks, files=(("x.json", content),), **more)


KEYS_OF_TYPES = {
    "string": ("node_name", "bind", "interface", "advertise", "discover", "encrypt_key",
               "keyring_file", "snapshot_path", "log_level", "syslog_facility", "profile", "role",
               "tags_file", "rpc_addr", "rpc_auth", "statsite_addr", "statsd_addr"),
    "bool": ("replay_on_join", "rejoin_after_leave", "enable_syslog", "enable_compression",
             "leave_on_terminate", "skip_leave_on_interrupt", "disable_name_resolution",
             "disable_coordinates"),
    "int": ("protocol", "retry_max_attempts", "query_size_limit", "query_response_size_limit",
            "user_event_size_limit"),
    "list": ("event_handlers", "start_join", "retry_join"),
    "map": ("tags",),
    "duration": ("retry_interval", "broadcast_timeout", "reconnect_interval", "reconnect_timeout",
                 "tombstone_timeout"),
}
WRONG = {"string": ("4", "true", "[]", "{}"), "bool": ('"true"', '"x"', "[]"),
         "int": ('"4"', "true", "[]"), "list": ('"x"', "4", "[4]", "{}"),
         "map": ('"x"', "4", '{"a": 1}', "[]"), "duration": ("5", '"5"', '"x"', "true")}

ROWS_OF_THE_TABLE += [
    # --- the agent that does not start ---
    remedied("-tag=novalue"),
    remedied("-tag==x"),
    remedied(f"-tag=k={'v' * 600}"),
    remedied("-retry-interval=5"),
    remedied("-retry-interval=x"),
    remedied("-broadcast-timeout=5"),
    refused("-protocol=1"),
    refused("-protocol=6"),
    remedied("-profile=LAN"),
    remedied("-profile=x"),
    refused("-log-level=loud"),
    refused("-log-level=error"),
    remedied("-encrypt=!!!"),
    remedied("-encrypt=YWJj"),
    remedied("-bind=203.0.113.9"),
    remedied("-bind=::1:7946"),
    refused("-bind=127.0.0.1:x", differs=PORTS),
    refused("-bind=127.0.0.1:99999", differs=PORTS),
    refused("-bind=no-such-host.invalid", RESOLVER),
    remedied("-advertise=::1:7946"),
    refused("-advertise=127.0.0.1:x", differs=PORTS),
    refused("-advertise=no-such-host.invalid", RESOLVER),
    remedied("-iface=nope0"),
    refused("-iface=lo -bind=203.0.113.9"),
    remedied("-rpc-addr=127.0.0.1"),
    refused("-rpc-addr=127.0.0.1:x"),
    remedied("-rpc-addr=203.0.113.9:1"),
    remedied("-rpc-addr={taken}"),
    remedied("-bind={taken}"),
    refused("-join={nobody}"),
    refused("-join={nobody}:1 -join={nobody}:2"),
    refused("-join=no-such-host.invalid", RESOLVER),
    remedied("-join={noise}", NUMBERS),
    remedied("-event-handler=bogus=x"),
    remedied("-event-handler=member-join:x=y"),
    remedied("-event-handler=user:a,bogus=x"),
    refused("-config-file=/nonexistent/x.json"),
    refused("-config-dir=/nonexistent"),
    refused("-config-dir={dir}", differs=PLACES, files=(("a.json", "{}"), ("b.json", "{bad}"))),
    refused("-keyring-file=/nonexistent/keys"),
    remedied("-keyring-file={dir}/k -encrypt={key_1}",
             files=(("k", '["AAECAwQFBgcICQoLDA0ODw=="]'),)),
    *[remedied("-keyring-file={dir}/k", files=(("k", content),)) for content in ("[]", "null")],
    remedied("-keyring-file={dir}/k", files=(("k", ""),)),
    remedied("-keyring-file={dir}/k", files=(("k", '["!!"]'),)),
    refused("-keyring-file={dir}/k", files=(("k", '["YWJj"]'),)),
    refused("-keyring-file={dir}/k", differs=PLACES, files=(("k", "{"),)),
    *[refused("-keyring-file={dir}/k", differs=TYPES, files=(("k", content),)) for content in
      ("{}", "[4]")],
    remedied("-tags-file={dir}/t", files=(("t", ""),)),
    refused("-tags-file={dir}/t", differs=PLACES, files=(("t", "{"),)),
    *[refused("-tags-file={dir}/t", differs=TYPES, files=(("t", content),)) for content in
      ("[]", '{"a": 1}')],
    remedied("-tags-file={dir}/t", files=(("t", f'{{"a": "{"v" * 600}"}}'),)),
    remedied("-tags-file={dir}/t -tag=a=b"),
    remedied("-tags-file={dir}/t -role=b"),
    refused("-snapshot=/nonexistent/snapshot"),
    refused("-snapshot={dir}"),
    refused("-node=x -retry-max=0 -retry-join", HELP),
    remedied_file(""),
    *[refused_file(content, differs=PLACES, hints=True) for content in ("{", '{"node_name": "x"')],
    *[refused_file(content, differs=PLACES) for content in
      ("{bad}", "// x", '{"node_name": "x",}', '{"a" 1}')],
    *[refused_file(content, differs=TYPES) for content in ("[]", '"x"', "4")],
    *[refused_file(content, differs=KEYS_LISTED) for content in
      ('{"bogus": 1}', '{"bogus": 1, "alpha": 2}', '{"a b": 1, "protocol": "x"}')],
    refused_file('{"protocol": 1}'),
    refused_file('{"user_event_size_limit": 9217}', differs=ADVICE_LINES),
    *[remedied_file(content) for content in
      ('{"enable_syslog": true, "syslog_facility": "BOGUS"}', '{"event_handlers": ["bogus=x"]}',
       '{"tags": {"a": "b"}, "tags_file": "x"}', '{"interface": "nope0"}',
       '{"encrypt_key": "!!!"}', '{"advertise": "::1:7946"}')],
    *[refused_file(f'{{"{key}": {value}}}', differs=TYPES, again=again) for kind, keys in KEYS_OF_TYPES.items()
      for key, value, again in combined(keys, WRONG[kind])],

    # --- names ---
    *[refused(f"-node='{name}'", differs=OWN_NAME, same_status=False)
      for name in ("a\nb", "a\x1bb", "a\tb")],
    refused(f"-node={'n' * 256}", differs=NAME_SIZE, same_status=False),

    # --- the agent that does ---
    runs(f"-node={'n' * 255}"),
    runs("-node=a/b", differs=SLASH),
    *[runs(f"-node='{name}'") for name in ("a|b", "größe", "a:b", "-x", ".", "a=b,c=d")],
    runs_file('{"user_event_size_limit": 9216}'),
    runs(f"-tag=k={'v' * 504}"),
    runs("-protocol=5"),
    runs(""),
    runs("", LOG),
    runs("", LOG, signal=signal.SIGINT),
    runs("", LOG, signal=signal.SIGHUP),
    runs("x y", differs=IGNORED),
    runs("-log-level=trace", LOG),
    runs("-log-level=warn"),
    runs("-log-level=ERR"),
    runs("-node=''"),
    runs("-node='a b'"),
    runs(f"-node={'n' * 200}"),
    runs("-bind={host}:8000"),
    runs("-bind=0.0.0.0:7950 -advertise={host}"),
    runs("-bind=localhost"),
    runs("-bind=[::1]"),
    runs("-bind=[::1]:8000"),
    runs("-bind={host}:0", differs=REAL_PORT),
    runs("-bind={host}:", differs=REAL_PORT),
    runs("-iface=lo -bind=0.0.0.0:8000"),
    runs("-iface=lo -bind=127.0.0.1"),
    runs("-advertise={host}:1234"),
    runs("-advertise=10.1.2.3"),
    runs("-rpc-addr=localhost:7373"),
    runs("-rpc-addr=[::1]:7373"),
    runs("-rpc-addr=:7374"),
    runs("-config-file={dir}/none.json", files=(("none.json", "null"),)),
    runs("-config-dir={dir}", files=(("2.json", '{"profile": "wan"}'),
                                     ("10.json", '{"profile": "local"}'))),
    runs("-encrypt={key_1}"),
    runs("-keyring-file={dir}/k", LOG, files=(("k", '["AAECAwQFBgcICQoLDA0ODw=="]'),)),
    runs("-event-handler=true -event-handler=user:x,member-join=true"),
    runs("-join={target}", LOG),
    runs("-join={target} -replay", LOG),
    runs("-join={nobody} -join={target}"),
    runs("-retry-join={target} -retry-max=3 -retry-interval=1s"),
    runs("-retry-interval=1ms"),
    runs("-broadcast-timeout=1ms"),
    runs("-disable-compression"),
    runs("-profile=wan"),
    runs("-protocol=2"),
    runs("-protocol=0"),
    runs("-protocol=-1"),
    runs("-rejoin"),
    runs("-rejoin -snapshot={dir}/s"),
    runs("-role=web", LOG),
    runs("-snapshot={dir}/s", LOG),
    runs("-tag=a=b -tag a=c"),
    runs("-tags-file={dir}/t", LOG, files=(("t", '{"a": "b"}'),)),
    runs("-tags-file={dir}/t", LOG, files=(("t", "null"),)),
    runs("-tags-file={dir}/t"),
    *[runs_file(content) for content in
      ("{}", '{"NODE_name": "x", "PROTOCOL": 4}', '{"node_name": null}',
       '{"protocol": 4.7}', '{"profile": "wan", "profile": "local"}',
       '{"disable_coordinates": true}', '{"query_size_limit": 1, "query_response_size_limit": 1}',
       '{"reconnect_interval": "1h2m3.5s", "tombstone_timeout": "1us"}',
       '{"retry_interval": "0"}', '{"role": "x", "tags": {"role": "y"}}',
       '{"encrypt_key": "AAECAwQFBgcICQoLDA0ODw=="}', '{"enable_compression": true}')],
    runs_file("{} {bad}", differs=IGNORED),
    runs_file('{"enable_compression": false}', differs=NO_EFFECT),
    runs_file("\ufeff{}", differs=BYTE_ORDER_MARK, same_status=False),
    runs_file('{"leave_on_terminate": true}', LOG),
    runs("-config-dir={dir}", LOG, differs=EXPLICIT_FALSE, same_status=False,
         files=(("1.json", '{"leave_on_terminate": true}'),
                ("2.json", '{"leave_on_terminate": false}'))),
    runs_file('{"skip_leave_on_interrupt": true}', LOG, signal=signal.SIGINT),
]
