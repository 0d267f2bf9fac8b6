#cloud-config
# The user data of the group's machines. Put in your own download server, and your permanent members after -seeds.
# cloud-init runs this only once, so every step that needs the network is repeated until it succeeds.
runcmd:
  - |
    set -e
    cd /root
    downloads=https://downloads.example
    until curl -fsS --fail-early -O $downloads/cserf.deb -O $downloads/install-web &&
        apt-get update && apt-get install -y ./cserf.deb && sh install-web; do sleep 10; done
    # Only the running instances know the current version, and there may be none. So start with the version that the
    # pipeline has named in web-current, and wait if the pipeline has never run.
    until version=$(curl -fsS $downloads/web-current) && /srv/web/release "$version"; do sleep 10; done
    # The others forget this machine two minutes after it is gone. With ten minutes, two spot losses could add up and
    # fire the alert SerfMembersFailed.
    mkdir -p /etc/serf
    echo '{"reconnect_timeout_tag": "expires", "tags": {"expires": "2m"}}' >/etc/serf/local.json
    until fetch-token | serf setup join -seeds=10.0.0.1; do sleep 10; done
    # -catch-up then installs the version of the last complete deploy, if that is a different one.
    serf setup service -catch-up -deploy=/srv/web/release web http://127.0.0.1:8000/
