# fish completion for serf. Commands and options are parsed from the program's help text, so they
# cannot go out of date. This file only knows how to complete their values.

function __serf_command
    for word in (commandline -opc)[2..-1]
        string match -q -- '-*' $word; or echo $word; and return
    end
    return 1
end

function __serf_commands
    serf -help 2>&1 </dev/null | string replace -rf '^    ([a-z][a-z-]*) +(.*)' '$1\t$2'
end

function __serf_members
    timeout 1 serf members 2>/dev/null </dev/null | string replace -rf '^([^ \\\\]+) +[^ ]+:[0-9]+ .*' '$1'
end

function __serf_services
    timeout 1 serf services 2>/dev/null </dev/null | string replace -rf '^([A-Za-z0-9_-]+) .*' '$1'
end

# Completes the value of option $argv[2] of command $argv[1]. The help shows it as $argv[3].
function __serf_values
    switch $argv[2]
        case -format -log-format
            string split ' ' 'text json'
        case -escape
            string split ' ' 'word json text'
        case -log-level
            string split ' ' 'trace debug info warn err'
        case -profile
            string split ' ' 'lan wan local'
        case -status
            string split ' ' 'alive leaving left failed'
        case -coalesce
            string split ' ' 'true false'
        case -service
            __serf_services
        case -iface -mdns-iface
            path basename /sys/class/net/*
        case -name -node
            test $argv[1] = agent; or __serf_members
        case '*'
            switch "$argv[3]"
                case FILE
                    __fish_complete_path (commandline -ct | string replace -r '^--?[a-z0-9-]+=' '')
                case DIR
                    __fish_complete_directories (commandline -ct | string replace -r '^--?[a-z0-9-]+=' '')
            end
    end
end

# Prints the help of command $argv[1] with each option on one line, described by its first sentence.
function __serf_help
    serf $argv[1] -help 2>&1 </dev/null |
        awk '/^       / { sub(/^ +/, line ~ /[^ ]  +[^ ]/ ? " " : "  "); line = line $0; next }
            { print line; line = $0 } END { print line }' | sed -E 's/`//g; s/\.( .*)?$//'
end

# Completes an option, the value after its "=", or the value of the preceding option.
function __serf_arguments
    set -l command (__serf_command)
    set -l current (commandline -ct)
    set -l before (commandline -opc)[-1]
    if test $command = run; and set -l dashes (contains -i -- -- (commandline -opc))
        set -l words (commandline -opc | string escape) "$current"
        set -e words[1..$dashes]
        complete -C "$words"
        return
    end
    set -l options
    for line in (__serf_help $command)
        set -l part (string match -rg '^  (-[a-z0-9-]+)(?:[= ](?! ))?([^ ]*) *(.*)$' -- $line); or continue
        set -l option $part[1]
        set -l value $part[2]
        if test -z "$value"
            set -a options $option\t$part[3]
            continue
        end
        if test "$before" = $option -o "$before" = -$option
            __serf_values $command $option $value
            return
        end
        if string match -q -- "$option=*" $current; or string match -q -- "-$option=*" $current
            set -l values (__serf_values $command $option $value)
            test (count $values) -eq 0; or string join \n -- (string replace -r '=.*' '=' -- $current)$values
            return
        end
        set -a options $option=\t$part[3]
    end
    if string match -q -- '-*' $current
        string join \n -- $options
    else if contains -- $command force-leave rtt
        __serf_members
    else if contains -- $command deploy services
        __serf_services
    end
end

complete -c serf -f
complete -c serf -n 'not __serf_command >/dev/null' -a '(__serf_commands)'
complete -c serf -n '__serf_command >/dev/null' -a '(__serf_arguments)'
