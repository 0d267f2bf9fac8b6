# bash completion for serf. Commands and options are parsed from the program's help text, so they
# cannot go out of date. This file only knows how to complete their values.

_serf_commands()
{
    "$1" -help 2>&1 </dev/null | sed -nE 's/^    ([a-z][a-z-]*) .*/\1/p'
}

# Prints the options of a command, one per line: "-list", or "-format=" if it takes a value.
_serf_options()
{
    "$1" "$2" -help 2>&1 </dev/null |
        sed -nE -e 's/^  (-[a-z0-9-]+)(=| [^ ]).*/\1=/p' -e t -e 's/^  (-[a-z0-9-]+).*/\1/p'
}

# Prints the placeholder that the help shows for an option's value, such as FILE or DIR.
_serf_placeholder()
{
    "$1" "$2" -help 2>&1 </dev/null | sed -nE "s/^  $3[= ]([^ ]+).*/\1/p"
}

# Completes the member names that start with $2. Names come from other machines and are untrusted:
# compgen -W would expand commands in them, and so would the shell if they were not quoted.
_serf_members()
{
    local name
    while IFS= read -r name; do
        [[ $name == "$2"* ]] && COMPREPLY+=("$(printf %q "$name")")
    done < <(timeout 1 "$1" members 2>/dev/null </dev/null |
        awk '$2 ~ /:[0-9]+$/ && $1 !~ /\\/ { print $1 }')
}

# Prints the service names. The pattern admits nothing that a shell would expand.
_serf_services()
{
    timeout 1 "$1" services 2>/dev/null </dev/null | sed -nE 's/^([A-Za-z0-9_-]+) .*/\1/p'
}

# Completes an option's value. The arguments are the program, command, option and current prefix.
_serf_value()
{
    local values
    case $3 in
    -format | -log-format) values="text json" ;;
    -escape) values="word json text" ;;
    -log-level) values="trace debug info warn err" ;;
    -profile) values="lan wan local" ;;
    -status) values="alive leaving left failed" ;;
    -coalesce) values="true false" ;;
    -service) values=$(_serf_services "$1") ;;
    -iface | -mdns-iface) values=$(cd /sys/class/net 2>/dev/null && echo *) ;;
    -name | -node)
        [[ $2 == agent ]] || _serf_members "$1" "$4"
        return
        ;;
    *)
        case $(_serf_placeholder "$1" "$2" "$3") in
        FILE) compopt -o filenames 2>/dev/null; mapfile -t COMPREPLY < <(compgen -f -- "$4") ;;
        DIR) compopt -o filenames 2>/dev/null; mapfile -t COMPREPLY < <(compgen -d -- "$4") ;;
        esac
        return
        ;;
    esac
    mapfile -t COMPREPLY < <(compgen -W "$values" -- "$4")
}

_serf()
{
    local program=$1 current=${COMP_WORDS[COMP_CWORD]} option='' command='' i
    COMPREPLY=()
    for ((i = 1; i < COMP_CWORD; i++)); do
        [[ ${COMP_WORDS[i]} == -* ]] || { command=${COMP_WORDS[i]}; break; }
    done
    if [[ -z $command ]]; then
        mapfile -t COMPREPLY < <(compgen -W "$(_serf_commands "$program") --help --version" -- "$current")
        return
    fi

    if [[ $command == run && " ${COMP_WORDS[*]:0:COMP_CWORD} " == *" -- "* ]]; then
        compopt -o default 2>/dev/null
        [[ ${COMP_WORDS[COMP_CWORD - 1]} == -- && $current != */* ]] && mapfile -t COMPREPLY < <(compgen -c -- "$current")
        return 0
    fi

    # bash splits -format=json into three words.
    if [[ $current == = ]]; then
        option=${COMP_WORDS[COMP_CWORD - 1]} current=
    elif [[ ${COMP_WORDS[COMP_CWORD - 1]} == = ]]; then
        option=${COMP_WORDS[COMP_CWORD - 2]}
    elif _serf_options "$program" "$command" | grep -qxF -e "${COMP_WORDS[COMP_CWORD - 1]/#--/-}="; then
        option=${COMP_WORDS[COMP_CWORD - 1]}
    fi
    if [[ -n $option ]]; then
        _serf_value "$program" "$command" "${option/#--/-}" "$current"
    elif [[ $current == -* ]]; then
        mapfile -t COMPREPLY < <(compgen -W "$(_serf_options "$program" "$command")" -- "${current/#--/-}")
        [[ ${COMPREPLY[0]} == *= ]] && compopt -o nospace 2>/dev/null
    elif [[ $command == force-leave || $command == rtt ]]; then
        _serf_members "$program" "$current"
    elif [[ $command == deploy || $command == services ]]; then
        _serf_value "$program" "$command" -service "$current"
    fi
    return 0
}

complete -F _serf serf
