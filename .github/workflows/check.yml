# Each push and pull request runs ./check --ci. Each night runs ./check --all, and fresh seeds.
name: check
on:
  push:
    branches: ["**"]
  pull_request:
  schedule:
    - cron: "17 2 * * *"
  workflow_dispatch:
  workflow_call:
    inputs:
      what:
        description: The argument of ./check
        type: string
        required: true

permissions:
  contents: read

concurrency:
  group: check-${{ github.workflow }}-${{ github.event_name }}-${{ github.ref }}
  cancel-in-progress: ${{ github.event_name == 'pull_request' }}

jobs:
  check:
    strategy:
      fail-fast: false
      matrix:
        what: ${{ fromJSON(github.event_name == 'schedule' && '["--all", "search"]' || format('["{0}"]', inputs.what || '--ci')) }}
    runs-on: ubuntu-24.04
    timeout-minutes: 240
    # Tests make namespaces and mount small volumes, and --ci fails if they are skipped.
    container:
      image: debian:bookworm
      options: --privileged --init --volume /tmp --volume /dev:/dev # for new loop devices
    steps:
      - name: Install git, without which the checkout has no history
        run: |
          apt-get update
          apt-get install -y --no-install-recommends ca-certificates git
          git config --global --add safe.directory "$GITHUB_WORKSPACE"

      - uses: actions/checkout@v4
        with:
          fetch-depth: 0 # upgrades are tested from the released commits
          persist-credentials: false

      - name: Install micromamba, with which tools/install gets the languages
        uses: mamba-org/setup-micromamba@v2
        with:
          init-shell: none

      - name: Keep the released servers, the consensus engine and the record of analysed files
        uses: actions/cache@v4
        with:
          path: ~/.cache/holdwater
          key: holdwater-${{ matrix.what }}-${{ hashFiles('tools/checking/build.py', 'src/consensus/**') }}
          restore-keys: holdwater-

      - run: ./check ${{ matrix.what }}

      - name: Keep the output of failed tests
        if: failure()
        uses: actions/upload-artifact@v4
        with:
          name: failed-${{ strategy.job-index }}
          path: build/failed
