#!/usr/bin/env bash
# build.sh enabled|auto|disabled OUTPUT: makes the C table of the console's files. The result and the npm
# packages are kept in the user's cache folder, for all build folders. With "auto", a missing npm or
# registry gives an empty table, and the next build tries again.
set -euo pipefail
wanted=$1 output=$(realpath -m "$2")
cd "$(dirname "$0")"

write_empty_table() {
    local table=$'#include "front/http/console_files.h"\nconst ConsoleFile console_files[] = {{0}};'
    [ "$(cat "$output" 2>/dev/null)" = "$table" ] || echo "$table" >"$output"
}

give_up() {
    echo "the console is not built: $1" >&2
    [ "$wanted" = auto ] || exit 1
    write_empty_table
    exit 0
}

if [ "$wanted" = disabled ]; then
    write_empty_table
    exit 0
fi

sources=(.npmrc package.json package-lock.json tsconfig.json bundle.js src)
key=$(find "${sources[@]}" -type f -print0 | LC_ALL=C sort -z | xargs -0 sha256sum | sha256sum | cut -c1-16)
[ "$(head -n 1 "$output" 2>/dev/null)" != "/* $key */" ] || exit 0

kept=${XDG_CACHE_HOME:-${HOME:-/nonexistent}/.cache}/holdwater/console
mkdir -p "$kept/stage" 2>/dev/null || { kept=$output.kept && mkdir -p "$kept/stage"; }
exec 9>"$kept/lock"
flock 9

made=$kept/$key.c
if [ ! -f "$made" ]; then
    command -v npm >/dev/null || give_up "npm is missing (see docs/guide/install.md)"
    rm -rf "$kept/stage/src"
    cp -r --no-preserve=mode "${sources[@]}" "$kept/stage"
    cd "$kept/stage"
    if ! cmp -s package-lock.json node_modules/.installed; then
        npm ci --omit=dev --prefer-offline --loglevel=error --fetch-retries=1 --fetch-retry-mintimeout=1000 >&2 ||
            give_up "npm could not fetch its packages"
        cp package-lock.json node_modules/.installed
    fi
    { echo "/* $key */" && node bundle.js; } >"$made.new"
    mv "$made.new" "$made"
    ls -t "$kept"/*.c | tail -n +17 | xargs -r -d '\n' rm
fi
cp "$made" "$output"
