"""Settings as tools really write them: env files keep their quotes, and templates leave YAML lists, newlines and
placeholders behind."""

import json
import re
import subprocess

import pytest

import agents
from agents import OURS, next_host, next_port

KEY = "MDEyMzQ1Njc4OWFiY2RlZg=="


def check(*flags, **variables):
    return agents.run(OURS, "agent", "-check-config", f"-bind={next_host()}", *flags,
                      env=agents.environment(**variables))


def shown(done, key):
    """Returns the value that the agent would use."""
    found = re.search(rf"^{key} +(.*\S)  +\S+$", done.stdout, re.M)
    assert found and "==> The configuration is good" in done.stdout, done
    return json.loads(found[1])


WEB = {"dc": "east", "role": "web"}
WRITTEN = {
    "a list of YAML": ("retry_join", "- a.example\n- b.example\n", ["a.example", "b.example"]),
    "a list of YAML in one line": ("retry_join", "- a.example - b.example", ["a.example", "b.example"]),
    "JSON in quotes": ("retry_join", "'[\"a.example\", \"b.example\"]'", ["a.example", "b.example"]),
    "quotes around each address": ("retry_join", '"a.example","b.example"', ["a.example", "b.example"]),
    "quotes around all tags": ("tags", "'role=web\ndc=east'\n", WEB),
    "quotes around the values of tags": ("tags", "role=\"web\"\ndc = 'east'", WEB),
    "a list of tags": ("tags", '["role=web", "dc=east"]', WEB),
    "a list of tags of YAML": ("tags", "- role=web\n- dc=east", WEB),
    "tags that are numbers": ("tags", '{"id": 7, "role": "web", "up": true}', {"id": "7", "role": "web", "up": "true"}),
    "one tag in quotes": ("tag_role", '"web"', {"role": "web"}),
    "one tag with a newline": ("tag_role", "web\r\n", {"role": "web"}),
    "a list of handlers of YAML": ("event_handlers", "- /a.sh\n- user=/b.sh", ["/a.sh", "user=/b.sh"]),
    "a handler in quotes": ("event_handlers", '"member-join=/a.sh x"', ["member-join=/a.sh x"]),
    "a path with a blank": ("event_handlers", '"/my files/a.sh"', ['"/my files/a.sh"']),
}


@pytest.mark.parametrize("key, text, value", WRITTEN.values(), ids=WRITTEN.keys())
def test_an_environment_variable_means_what_its_author_intended(key, text, value):
    done = check(**{f"SERF_AGENT_{key.upper()}": text})
    assert shown(done, "tags" if key == "tag_role" else key) == value


WARNED = {
    "a template that was not rendered": ("node_name", "{{ inventory_hostname }}",
                                         "node_name has a placeholder that nothing has replaced: '{{ inv"),
    "a variable in a tag": ("tag_zone", "${ZONE}", "tags 'zone' has a placeholder that nothing has replaced: '${ZONE}'"),
    "a variable in an address": ("retry_join", "${SEEDS}", "'${SEEDS}' in retry_join cannot be joined: no host name"),
    "a newline in letters": ("retry_join", r"a\nb", r"'a\nb' in retry_join cannot be joined: no host name contains"),
    "a flag in place of an address": ("retry_join", "-join=a", "'-join=a' in retry_join cannot be joined: no host name begins"),
    "tags with a newline in letters": ("tags", r"role=web\ndc=east", "if 'dc=east' is a tag of its own"),
    "handlers with a comma": ("event_handlers", "/a.sh,/b.sh", "if '/b.sh' is a handler of its own"),
}


@pytest.mark.parametrize("key, text, warning", WARNED.values(), ids=WARNED.keys())
def test_an_implausible_value_causes_a_warning(key, text, warning):
    name = f"SERF_AGENT_{key.upper()}"
    done = check(**{name: text})
    lines = [line for line in done.stdout.splitlines() if "Warning: " in line]
    assert len(lines) == 1, done
    assert warning in lines[0] and f"; from: {name}" in lines[0], done


def test_quotes_and_white_space_around_a_secret_are_ignored(cluster, tmp_path):
    (tmp_path / "keys").write_text(json.dumps([f" {KEY}"]), encoding="ascii")
    agent = cluster.prepare(OURS, "first", f"-rpc-addr=127.0.0.1:{(port := next_port())}",
                            f"-keyring-file={tmp_path}/keys")
    agent.variables["SERF_AGENT_RPC_AUTH"] = '"token1"\r\n'
    agent.start()
    for token in ("token1", '"token1"', " token1"):
        done = agents.run(OURS, "members", f"-rpc-addr=127.0.0.1:{port}",
                          env=agents.environment(SERF_RPC_AUTH=token))
        assert done.returncode == 0, (token, done)
    for variables in ({"SERF_RPC_ADDR": f'"127.0.0.1:{port}"'}, {"SERF_RPC_ADDR": f"'localhost:{port}'\n"}):
        done = agents.run(OURS, "members", env=agents.environment(SERF_RPC_AUTH="token1", **variables))
        assert done.returncode == 0, (variables, done)
    done = check(SERF_AGENT_ENCRYPT_KEY=f"'{KEY}'")
    assert "==> The configuration is good" in done.stdout


@pytest.mark.parametrize("text", ["node_name: x\nbind: 127.0.0.1\n", "---\nnode_name: x", '\n\nnode_name = "x"\n',
                                  "SERF_AGENT_BIND=::1", KEY])
def test_a_configuration_of_another_format_is_refused_as_such(text):
    done = subprocess.run([OURS.path, "agent", "-check-config", "-config-file=/dev/stdin"], input=text, text=True,
                          capture_output=True, timeout=20, check=False)
    assert done.returncode == 1
    assert 'expected one JSON object in braces, such as {"node_name": "n1"}, got another format; ' in done.stdout
    assert KEY[:8] not in done.stdout + done.stderr


@pytest.mark.parametrize("flag", ["-bind", "-advertise"])
def test_an_interface_name_given_as_an_address_is_recognized(flag):
    done = agents.run(OURS, "agent", "-check-config", f"{flag}=lo")
    assert done.returncode == 1
    assert f"Invalid {flag[1:]} address: lo is a network interface; set interface to it" in done.stdout


@pytest.mark.parametrize("flags", [["-bind=127.0.0.1:0"], ["-bind=127.0.0.1:"]])
def test_check_config_accepts_an_automatically_chosen_port(flags):
    done = agents.run(OURS, "agent", "-check-config", "-node=x", *flags)
    assert "==> The configuration is good" in done.stdout, done


def test_an_empty_secret_in_quotes_counts_as_unset(tmp_path):
    (tmp_path / "a.json").write_text(json.dumps({"rpc_auth": "token1", "encrypt_key": KEY}), encoding="ascii")
    done = check(f"-config-file={tmp_path}/a.json", SERF_AGENT_RPC_AUTH='""', SERF_AGENT_ENCRYPT_KEY="''")
    for key in ("rpc_auth", "encrypt_key"):
        assert re.search(rf'^{key} +"" ', done.stdout, re.M), done


@pytest.mark.parametrize("words, ignored", [(["-join=a.example", "b.example", "-node=x"], "b.example"),
                                            (["-rejoin", "true", "-node=x"], "true"),
                                            (["\u2013join=a.example"], "\u2013join=a.example"), (["", "-node=x"], "")])
def test_a_stray_argument_causes_a_warning(words, ignored):
    assert f"Warning: '{ignored}' is not a flag, so it is ignored with all that follows it" in check(*words).stdout


def test_a_flag_and_its_value_in_one_argument_are_recognized():
    done = check("-tag role=web")
    assert done.returncode == 1
    assert "not defined: -tag role; write -tag and its value as two arguments" in done.stderr


@pytest.mark.parametrize("flag", ["-bind='127.0.0.1'", '-log-level="debug"', '-profile="lan"', '-rpc-addr="127.0.0.1:7373"'])
def test_literal_quotes_around_an_argument_are_ignored(flag):
    assert "==> The configuration is good" in check(flag).stdout


def test_a_socket_s_path_may_be_in_quotes(cluster, tmp_path):
    agent = cluster.prepare(OURS, "first", f"-rpc-addr=unix:{tmp_path}/rpc")
    agent.start()
    for text in (f'"unix:{tmp_path}/rpc"', f"unix:{tmp_path}/rpc\n"):
        done = agents.run(OURS, "members", env=agents.environment(SERF_RPC_ADDR=text))
        assert done.returncode == 0, (text, done)


def test_a_file_s_path_may_be_in_quotes(tmp_path):
    (tmp_path / "keys.json").write_text(json.dumps([KEY]), encoding="ascii")
    (tmp_path / "token.json").write_text("token1", encoding="ascii")
    done = check(f"-config-dir={tmp_path}", SERF_AGENT_KEYRING_FILE=f'"{tmp_path}/keys.json"',
                 SERF_AGENT_RPC_AUTH_FILE=f"'{tmp_path}/token.json'\n")
    assert "==> The configuration is good" in done.stdout, done


@pytest.mark.parametrize("text, line", [('{"node_name": "a"},\n"bind": "::1"}', 1), ('{"node_name": "a"}\n\n{"bind": "::1"}', 3)])
def test_text_after_the_configuration_causes_a_warning(tmp_path, text, line):
    (tmp_path / "a.json").write_text(text, encoding="ascii")
    assert f"and is ignored: write one object, and remove the extra brace; from: {tmp_path}/a.json, line {line}\n" \
        in check(f"-config-file={tmp_path}/a.json").stdout
    (tmp_path / "a.json").write_text('{"node_name": "a"} // the end\n\n', encoding="ascii")
    assert "Warning" not in check(f"-config-file={tmp_path}/a.json").stdout


def test_literal_quotes_around_a_tag_are_handled():
    assert f" {json.dumps(WEB)} " in check('-tag="role=web"', "-tag='dc=east'").stdout


def test_check_config_after_a_stray_word_starts_no_agent():
    words = [OURS.path, "agent", "-bind=127.0.0.1:0", "-rpc-addr=none", "-rejoin", "true", "-check-config"]
    done = subprocess.run(words, capture_output=True, text=True, timeout=20, check=False)
    assert "The configuration is good" in done.stdout and "Starting" not in done.stdout


@pytest.mark.parametrize("value, reason", [
    ("500ms", "too short; the minimum is 1s"), ("-1s", "the minimum is 1s"), ("61m", "too long; the maximum is 1h"),
    ("1s", "configuration is good")])
def test_a_range_error_names_the_bound_that_was_crossed(value, reason):
    assert reason in check(SERF_AGENT_CHECK_INTERVAL=value).stdout


def test_a_port_may_be_any_spelling_of_a_whole_number(cluster, tmp_path):
    (tmp_path / "a.json").write_text('{"services": {"a": 9100.0, "b": 9.1e3, "c": {"port": 9100.0}, "d": "9100"}}')
    agent = cluster.agent(OURS, "a", f"-config-file={tmp_path}/a.json")
    assert agent.members()["a"]["tags"] == {f"svc:{name}": "9100:passing" for name in "abcd"}


@pytest.mark.parametrize("port", ["9100.5", "0.0", "-80.0", "65616.0", "1e99"])
def test_another_number_is_no_bare_port(port):
    assert "a port from 1 to 65535" in check(SERF_AGENT_SERVICES=f'{{"web": {port}}}').stdout
