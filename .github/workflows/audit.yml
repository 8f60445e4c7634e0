# Each night, looks for advisories against what is compiled into the server: the crates, the console's packages and
# llhttp. It needs the internet, so ./check does not do this. Shared libraries get their fixes from the system.
name: audit
on:
  schedule:
    - cron: "47 3 * * *"
  workflow_dispatch:

permissions:
  contents: read

jobs:
  crates:
    runs-on: ubuntu-24.04
    timeout-minutes: 30
    steps:
      - uses: actions/checkout@v4
        with:
          persist-credentials: false
      - run: cargo install cargo-audit --locked
      # docs/internals/decisions/014-the-engine-orders-numbers.md says why these two are allowed.
      - run: >-
          cargo audit --file src/consensus/Cargo.lock --deny warnings
          --ignore RUSTSEC-2024-0437 --ignore RUSTSEC-2025-0057

  console:
    runs-on: ubuntu-24.04
    timeout-minutes: 10
    steps:
      - uses: actions/checkout@v4
        with:
          persist-credentials: false
      - run: npm audit --prefix console --omit=dev

  llhttp:
    runs-on: ubuntu-24.04
    timeout-minutes: 10
    container: debian:bookworm # where the releases are built
    steps:
      - name: Install its sources
        run: |
          apt-get update
          apt-get install -y --no-install-recommends ca-certificates node-llhttp npm
      - name: Ask for the advisories against that version
        run: |
          version=$(sed -n 's/^#define LLHTTP_VERSION_[A-Z]* //p' /usr/share/include/llhttp/llhttp.h | paste -sd.)
          cd "$(mktemp -d)"
          echo "{\"dependencies\": {\"llhttp\": \"$version\"}}" >package.json
          npm install --package-lock-only --ignore-scripts --no-audit
          npm audit
