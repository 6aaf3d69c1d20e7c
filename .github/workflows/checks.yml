# Runs .ci/run as root on Debian, for the other workflows.
name: Checks

on:
  workflow_call:
    inputs:
      all:
        description: Run all steps, and not only the gate.
        type: boolean
        default: false

permissions:
  contents: read

jobs:
  run:
    runs-on: ubuntu-latest
    timeout-minutes: ${{ inputs.all && 360 || 120 }}
    container:
      # This is Debian with a C compiler, git, and the cargo that builds the emulator of DynamoDB.
      image: rust:1-bookworm
      # The checks make namespaces and start a Docker daemon. Their background processes need an init that reaps them.
      options: --privileged --init
    steps:
      - uses: actions/checkout@v7
        with:
          fetch-depth: 0 # the compatibility check builds the releases
          persist-credentials: false
      - uses: actions/setup-go@v7
        with:
          go-version-file: go.mod
          cache: false
      - uses: actions/setup-node@v7
        with:
          node-version: 26
      - uses: mamba-org/setup-micromamba@v3
        with:
          micromamba-binary-path: /usr/local/bin/micromamba
          init-shell: none
      - name: Install what .ci/run takes for granted
        run: |
          git config --system --add safe.directory '*'
          apt-get update -q
          apt-get install -q -y --no-install-recommends iproute2 procps
          # Debian's Python and Java are too old. Only these programs are linked, so that no other one hides Debian's.
          micromamba create -q -y -p /opt/languages -c conda-forge "python=$(cat .python-version)" openjdk=25 maven
          ln -s /opt/languages/bin/python3 /opt/languages/bin/java /opt/languages/bin/javac /opt/languages/bin/mvn /usr/local/bin
      - run: .ci/run ${{ inputs.all && '--all' || '' }}
