# bash completion for holdwater: flags and commands as --help tells them.
_holdwater() {
    local word=${COMP_WORDS[COMP_CWORD]} before=${COMP_WORDS[COMP_CWORD - 1]}
    case $before in
    -c | --config | -P | --pid | -l | --log | -sd | --store_dir | --ports_file_dir)
        mapfile -t COMPREPLY < <(compgen -f -- "$word")
        return
        ;;
    -sl | --signal)
        mapfile -t COMPREPLY < <(compgen -W 'ldm stop quit term reopen reload' -- "$word")
        return
        ;;
    esac
    if [[ $word == -* ]]; then
        mapfile -t COMPREPLY < <(compgen -W "$("${COMP_WORDS[0]}" --help 2>/dev/null | grep -oE '(^| |,)--?[A-Za-z_-]+' | tr -d ' ,')" -- "$word")
    elif ((COMP_CWORD == 1)); then
        mapfile -t COMPREPLY < <(compgen -W "$("${COMP_WORDS[0]}" --help 2>/dev/null | sed -n '/^Commands:/,/^$/s/^    \([a-z-]*\) .*/\1/p' | sort -u)" -- "$word")
    else
        mapfile -t COMPREPLY < <(compgen -f -- "$word")
    fi
}
complete -o filenames -F _holdwater holdwater
