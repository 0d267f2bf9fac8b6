#!/bin/bash
# A cache that follows its cluster. Type `store KEY` or `invalidate KEY`. See docs/http-api.md.
cache=$(mktemp -d)
address=${SERF_RPC_ADDR:-127.0.0.1:7373} # after serf setup: unix:/var/lib/serf/rpc.sock
agent() {
    case $address in
    unix:*) set -- "http://localhost/v1/$1" --unix-socket "${address#unix:}" "${@:2}" ;;
    *) set -- "http://$address/v1/$1" "${@:2}" ;;
    esac
    curl -sSN --noproxy '*' -H "Authorization: Bearer ${SERF_RPC_AUTH:-none}" "$@"
}
file_of() { echo "$cache/$(printf %s "$1" | sha256sum | cut -c1-64)"; }
size() { find "$cache" -type f | wc -l; }
# Prints a string field of $line. The agent's JSON is compact, so this does without jq.
field() { [[ $line =~ \"$1\":\"(([^\"\\]|\\.)*)\" ]] && printf %b "${BASH_REMATCH[1]//\\\"/\"}"; }

watch() {
    while :; do
        while read -r kind line; do
            [[ $kind == id: ]] && last_id=$line
            [[ $kind == data: ]] || continue
            case $(field event):$(field name) in
            reset:) rm -f "$cache"/* ;; # invalidations may have been missed
            user:invalidate) rm -f "$(file_of "$(field payload)")" ;;
            query:size) agent "response/$(field id)" --data-raw "$(size)" ;;
            # Only the healthy ones: an unreachable peer stays listed, but must get no traffic.
            member*) peers=$(agent members | grep -o '"ip":"[^"]*","healthy":true' | cut -d'"' -f4) ;;
            esac
            echo "$(field event): $(wc -w <<<"$peers") peers, $(size) keys"
        done < <(agent 'watch?event=invalidate&event=size' -H "Last-Event-ID: $last_id" --fail)
        sleep 1 # the agent is restarting
    done
}

set -m # gives the watcher and its curl a process group
watch </dev/null &
trap 'kill -- -$!; rm -r "$cache"' EXIT
while read -r command key; do
    case $command in
    store) touch "$(file_of "$key")" ;;
    invalidate) agent event/invalidate --data-raw "$key" || echo "not sent, try again" ;;
    esac
done
