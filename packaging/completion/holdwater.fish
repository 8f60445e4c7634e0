# fish completion for holdwater, which names the candidates itself.
function __holdwater_candidates
    set -l word (commandline -ct)
    holdwater complete -- (commandline -opc) "$word" 2>/dev/null | string match -e ''
end
complete -c holdwater -n '__holdwater_candidates >/dev/null' -f -a '(__holdwater_candidates)'
