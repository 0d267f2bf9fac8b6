#!/bin/bash
# A cache that follows its cluster. Type `store KEY` or `invalidate KEY`. See docs/http-api.md.
#
# An agent can accept an invalidation, and crash before it has sent it. The other members cannot know that they have
# missed it, so only the sender can repair that. A sender must therefore watch its agent, even without a cache of its own:
#
# - If the agent has not answered 204, keep the invalidation, and send it again.
# - If too many invalidations are waiting, or a key is too long for an event, send an empty payload instead, which
#   clears the whole cache.
# - If member_list is not "usable", or after a reset whose reason is neither "missed" nor "dropped", the agent may have
#   lost events that it had accepted. Send an empty payload as soon as the list is usable. A process that has never sent
#   an invalidation can skip this.
#
# A receiver follows three rules:
#
# 1. Clear the cache at every reset, because you may have missed an invalidation.
# 2. Cache nothing while your watch is down, or while member_list is not "usable".
# 3. Do not store a value if an invalidation or a reset has arrived since you began to load it. The value may be the
#    old one, and no later event would remove it.
state=$(mktemp -d) # shared with the watcher: the cache, and the flags usable, has-sent and must-clear
cache=$state/cache
mkdir "$cache"
address=${SERF_RPC_ADDR:-127.0.0.1:7373} # after serf setup: unix:/var/lib/serf/rpc.sock
agent() {
    case $address in
    unix:*) set -- "http://localhost/v1/$1" --unix-socket "${address#unix:}" "${@:2}" ;;
    *) set -- "http://$address/v1/$1" "${@:2}" ;;
    esac
    curl -sSN --noproxy '*' -H "Authorization: Bearer ${SERF_RPC_AUTH:-none}" "$@"
}
request() { agent "$@" --fail --max-time 5; }
file_of() { echo "$cache/$(printf %s "$1" | sha256sum | cut -c1-64)"; }
size() { find "$cache" -type f | wc -l; }
# Prints a string field of $line. The agent's JSON is compact, so this does without jq.
field() { [[ $line =~ \"$1\":\"(([^\"\\]|\\.)*)\" ]] && printf %b "${BASH_REMATCH[1]//\\\"/\"}"; }

# Invalidations may have been lost in either direction.
reset() {
    rm -f "$cache"/*
    [[ ! -e $state/has-sent ]] || touch "$state/must-clear"
}

stop_caching() {
    rm -f "$state/usable"
    reset
}

# An empty key clears every cache.
clear_others() {
    rm "$state/must-clear"
    request event/invalidate --data-raw '' || touch "$state/must-clear"
}

handle() {
    case $(field event):$(field name):$(field payload) in
    reset:*) reset ;;
    user:invalidate:) rm -f "$cache"/* ;;
    user:invalidate:*) rm -f "$(file_of "$(field payload)")" ;;
    query:size:*) request "response/$(field id)" --data-raw "$(size)" ;;
    # Only the healthy ones: an unreachable peer stays listed, but must get no traffic.
    member*) peers=$(request members | grep -o '"ip":"[^"]*","healthy":true' | cut -d'"' -f4) ;;
    esac
    case $(field member_list) in
    usable) touch "$state/usable" ;;
    ?*) stop_caching ;;
    esac
    echo "$(field event): $(wc -w <<<"$peers") peers, $(size) keys"
}

watch() {
    while :; do
        # Heartbeats come every 2 seconds, so 5 seconds of silence mean that the agent hangs. The speed
        # limit ends curl a little later.
        while read -r -t 5 kind line; do
            case $kind in
            id:) last_id=$line ;;
            data:) handle ;;
            esac
            [[ -e $state/must-clear && -e $state/usable ]] && clear_others
        done < <(agent 'watch?event=invalidate&event=size' -H "Last-Event-ID: $last_id" --fail --speed-time 5)
        stop_caching
        echo "disconnected: 0 peers, $(size) keys"
        peers=
        sleep 1
    done
}

invalidate() {
    rm -f "$(file_of "$1")"
    touch "$state/has-sent"
    if [[ ! -e $state/usable ]] || ! request event/invalidate --data-raw "$1"; then
        touch "$state/must-clear"
        echo "not sent; all caches will be cleared instead"
    fi
}

set -m # gives the watcher and its curl a process group
watch </dev/null &
trap 'kill -- -$!; rm -r "$state"' EXIT
while read -r command key; do
    case $command in
    store) [[ ! -e $state/usable ]] || touch "$(file_of "$key")" ;;
    invalidate) invalidate "$key" ;;
    esac
done
