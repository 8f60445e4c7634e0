#!/usr/bin/env bash
# build.sh CARGO OUTPUT [STRIP [RUST_TARGET]]: makes libconsensus.a. That takes some minutes of CPU: what was made of the
# same sources by the same compiler is kept in the user's cache folder, for all build folders.
set -euo pipefail
cargo=$1 output=$(realpath -m "$2") strip=${3:-strip} target=${4:-}
cd "$(dirname "$0")"
kept=${XDG_CACHE_HOME:-${HOME:-/nonexistent}/.cache}/holdwater
mkdir -p "$kept" 2>/dev/null || { kept=$output.kept && mkdir -p "$kept"; }
exec 9>"$kept/lock"
flock 9

key=$({ "$cargo" --version && cat Cargo.toml Cargo.lock src/*.rs src/*/*.rs; } | sha256sum | cut -c1-16)
made=$kept/$key$target.a
if [ ! -f "$made" ]; then
    home=${CARGO_HOME:-$HOME/.cargo}
    export CARGO_TARGET_DIR=$kept/target RUSTFLAGS="--remap-path-prefix=$home=cargo"
    options=(--release --locked --quiet ${target:+--target "$target"})
    # Cargo goes by the times of files, and would take another checkout's engine for ours.
    if ! { "$cargo" clean "${options[@]}" --package consensus && "$cargo" build "${options[@]}"; }; then
        echo "the engine of clusters cannot be built; without it: meson configure BUILD_FOLDER -Dclusters=disabled" >&2
        exit 1
    fi
    "$strip" --strip-debug -o "$made.new" "$CARGO_TARGET_DIR/$target/release/libconsensus.a"
    mv "$made.new" "$made"
    ls -t "$kept"/*.a | tail -n +5 | xargs -r rm
fi
cp "$made" "$output"
