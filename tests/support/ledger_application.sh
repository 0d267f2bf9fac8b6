#!/bin/sh
# An application that sends and receives numbered events, and is a candidate for one job. It reports all of that to
# ledger.py, at $LEDGER, which is HOST:PORT.
POD=${POD:-$(hostname)}
export URL="http://$LEDGER/$POD"
report() { busybox wget -qO- "$URL/$1"; }
stopping=''
trap 'stopping=1' TERM

# shellcheck disable=SC2016 # the job's shell expands these
serf run scheduler -- sh -c '
    sleep 9999 &
    trap "busybox wget -qO- $URL/job-stopped; exit" TERM
    (trap "" TERM; busybox wget -qO- $URL/job-started)
    wait' &
candidate=$!

# The agent's stream is passed on as it is. With a process for each event, a pod on a busy machine would fall behind.
{
    printf 'POST /%s HTTP/1.0\r\n\r\n' "$POD"
    busybox wget -qO- --header 'Authorization: Bearer none' "http://${SERF_RPC_ADDR:-127.0.0.1:7373}/v1/watch?event=ping"
} | busybox nc "${LEDGER%:*}" "${LEDGER#*:}" &

# A pod that cannot join sends its events anyway, so that they count as lost.
serf wait -alive=2 -timeout=20s
until [ "$stopping" ]; do
    serf event -coalesce=false ping "$(report sending)" >/dev/null
    sleep 1
done

kill "$candidate"
wait "$candidate"
# An event that does not arrive by the end of this loop counts as lost.
for _ in $(seq 20); do
    [ "$(report stopping)" != drained ] || break
    sleep 1
done
