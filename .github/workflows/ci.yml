# Every change runs .ci/run. Each job of .ci/full runs every night, and each job of .ci/slow once a week, all side by side.
# release.yml calls this workflow before it publishes, for .ci/full and the builds of .ci/slow.
name: CI

on:
  push:
    branches: [main]
  pull_request:
  schedule:
    - cron: "17 2 * * *"
    - cron: "47 3 * * 0"
  workflow_dispatch:
    inputs:
      script:
        description: The script whose jobs run
        type: choice
        options: [full, slow]
  workflow_call:
    inputs:
      script:
        type: string
        required: true

permissions:
  contents: read

jobs:
  commands:
    runs-on: ubuntu-latest
    outputs:
      list: ${{ steps.list.outputs.list }}
    steps:
      - uses: actions/checkout@de0fac2e4500dabe0009e67214ff5f5447ce83dd # v6.0.2
      - id: list
        shell: bash
        env:
          SCRIPT: ${{ inputs.script || (github.event.schedule == '47 3 * * 0' && 'slow') || (github.event.schedule && 'full') || 'run' }}
        run: |
          case $SCRIPT in
            run) echo run ;;
            release) .ci/full --list | sed 's/^/full /' && printf 'slow %s\n' builds fips ;;
            *) ".ci/$SCRIPT" --list | sed "s/^/$SCRIPT /" ;;
          esac |
            jq --raw-input --slurp --raw-output '"list=" + (split("\n")[:-1] | tojson)' >> "$GITHUB_OUTPUT"

  run:
    needs: commands
    name: ${{ matrix.command }}
    strategy:
      fail-fast: false
      matrix:
        command: ${{ fromJSON(needs.commands.outputs.list) }}
    # Some slow jobs need more than 40 GB of disk. The repository's variable RUNNER can name a larger machine.
    runs-on: ${{ vars.RUNNER || 'ubuntu-latest' }}
    timeout-minutes: 300
    # The tests need Debian's packages, and root for network namespaces, mounts and a Docker engine of their own.
    container:
      image: golang:1.27-bookworm
      options: --privileged --init --shm-size 8g
      volumes:
        - /var/lib/docker
    env:
      GOCACHE: /cache/go-build
      GOLANGCI_LINT_CACHE: /cache/golangci-lint
      XDG_CACHE_HOME: /cache
    steps:
      - uses: actions/checkout@de0fac2e4500dabe0009e67214ff5f5447ce83dd # v6.0.2
        with:
          fetch-depth: 0 # The tests of upgrades build earlier releases.
      - name: Cache the tools
        uses: actions/cache@27d5ce7f107fe9357f9df03efb73ab90386fccae # v5.0.5
        with:
          path: |
            /usr/local/bin/gotestsum
            /usr/local/bin/versitygw
            /usr/local/bin/helm
            /usr/local/bin/oras
            /usr/local/bin/cosign
            /usr/local/bin/notation
            /usr/local/bin/buildkitd
            /usr/local/bin/buildctl
            /usr/local/bin/regsync
          key: tools-${{ matrix.command == 'run' && 'run' || 'all' }}-${{ hashFiles('.ci/install') }}
      # A cache can't be updated, so each week begins a new one from the last. Slow jobs would crowd the others out of the store.
      - id: week
        run: date +week=%G-%V >> "$GITHUB_OUTPUT"
      - name: Cache modules and compiled packages
        if: ${{ !startsWith(matrix.command, 'slow') }}
        uses: actions/cache@27d5ce7f107fe9357f9df03efb73ab90386fccae # v5.0.5
        with:
          path: |
            /cache
            /go/pkg/mod
          key: go-${{ matrix.command }}-${{ hashFiles('go.sum') }}-${{ steps.week.outputs.week }}
          restore-keys: |
            go-${{ matrix.command }}-
            go-run-
      # With cgroups v2, a group that has processes can't pass on its controllers, so the container's own move into a leaf.
      - name: Let tests and Docker limit memory
        working-directory: /sys/fs/cgroup
        run: |
          [ -f cgroup.controllers ] || exit 0
          mkdir init
          for pid in $(cat cgroup.procs); do
            echo "$pid" > init/cgroup.procs || [ ! -d "/proc/$pid" ]
          done
          sed -E 's/[a-z_]+/+&/g' cgroup.controllers > cgroup.subtree_control
      - name: Start Docker
        run: |
          git config --global --add safe.directory '*'
          apt-get update -qq && apt-get install -y -qq docker.io
          dockerd > /var/log/dockerd.log 2>&1 &
          timeout 60 sh -c 'until docker info > /dev/null 2>&1; do sleep 1; done'
      - name: Run
        shell: bash
        env:
          COMMAND: ${{ matrix.command }}
        run: .ci/$COMMAND
