"""Adapts the nginx configurations of the manual to tests that an ordinary user runs."""

from namespace import can_switch_user

TEMPORARY_FILES = ("client_body", "proxy", "fastcgi", "uwsgi", "scgi")


def without_privileges(config, directory):
    """Returns a configuration that also works for root of a user namespace, who can neither switch to the user
    nobody nor write to nginx's directories under /var. For the real root, it is unchanged."""
    if can_switch_user():
        return config
    settings = [f"{kind}_temp_path {directory}/nginx-{kind};" for kind in TEMPORARY_FILES]
    return config.replace("http {", f"user root; http {{ access_log off; {' '.join(settings)}")
