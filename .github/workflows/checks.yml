# Runs .ci/run as root on Debian, for the other workflows.
name: Checks

on:
  workflow_call:
    inputs:
      steps:
        description: The argument of .ci/run, which is gate or --all.
        type: string
        required: true

permissions:
  contents: read

jobs:
  run:
    runs-on: ubuntu-latest
    timeout-minutes: ${{ inputs.steps == 'gate' && 120 || 300 }}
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
          node-version: 22
      - name: Install what .ci/run takes for granted
        run: |
          git config --system --add safe.directory '*'
          apt-get update -q
          apt-get install -q -y --no-install-recommends python3-venv default-jdk-headless maven iproute2 procps
      - uses: mamba-org/setup-micromamba@v3
        if: inputs.steps != 'gate'
        with:
          micromamba-binary-path: /usr/local/bin/micromamba
          init-shell: none
      - run: .ci/run "$STEPS"
        env:
          STEPS: ${{ inputs.steps }}
          AWS_EC2_METADATA_DISABLED: "true"
