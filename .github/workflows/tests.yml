# Runs the parts of tests/run side by side for every change, and the soak every night.
name: Tests

on:
  push:
    branches: [main]
  pull_request:
  schedule:
    - cron: "17 1 * * *"
  workflow_dispatch:
    inputs:
      soak:
        description: Run the soak
        type: boolean

permissions:
  contents: read

concurrency:
  group: ${{ github.event_name }}-${{ github.ref }}
  cancel-in-progress: ${{ github.event_name == 'pull_request' }}

jobs:
  readme:
    name: dotnet test as an ordinary user
    runs-on: ubuntu-latest
    timeout-minutes: 30
    steps:
      - uses: actions/checkout@v6
      - uses: actions/setup-dotnet@v5
        with:
          global-json-file: global.json
      - run: dotnet test

  part:
    name: ${{ matrix.part }}
    runs-on: ubuntu-latest
    # The tests install Debian's packages, and create namespaces, loop devices and cgroups.
    container:
      image: debian:12
      options: --privileged --init --cgroupns=host --volume /dev:/dev
    timeout-minutes: ${{ (github.event_name == 'schedule' || inputs.soak) && 360 || 60 }}
    strategy:
      fail-fast: false
      matrix:
        part: [unit, cluster, conformance, containers, examples windows]
    env:
      PART: ${{ matrix.part }}
      SOAK: ${{ github.event_name == 'schedule' || inputs.soak }}
    defaults:
      run:
        shell: bash
    steps:
      - name: Install what the actions and .NET need
        run: apt-get update && apt-get install -y --no-install-recommends bzip2 ca-certificates curl git libicu72
      - uses: actions/checkout@v6
        with:
          # The upgrade tests build the previous release from the history.
          fetch-depth: 0
      - uses: actions/setup-dotnet@v5
        with:
          global-json-file: global.json
      - uses: actions/setup-node@v6
        with:
          node-version: 26
      - uses: mamba-org/setup-micromamba@v2
        with:
          init-shell: none
      - name: Run the tests
        run: |
          git config --global --add safe.directory "$PWD"
          read -ra parts <<< "$PART"
          if [ "$SOAK" = true ]; then
            # Unlike CI, the soak fails if Debian unstable has replaced the reference etcd or the Docker engine.
            tests/run --soak --expected-skips tests/expected-skips "${parts[@]}"
          else
            .ci/run "${parts[@]}"
          fi
      - uses: actions/upload-artifact@v6
        if: failure()
        with:
          name: logs of ${{ matrix.part }}
          path: |
            artifacts/test-results
            artifacts/cluster-logs
