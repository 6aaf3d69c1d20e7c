# Deploys the relay on each push to main, and verifies it. ./blindpost/docs/relay/aws-team.md is the guide.
name: Deploy the relay

on:
  push:
    branches: [main]
  workflow_dispatch:

permissions:
  contents: read

# CloudFormation refuses a second update of a stack, and goes on with one whose job is cancelled. So a run waits its turn.
concurrency:
  group: deploy-blindpost
  cancel-in-progress: false

jobs:
  deploy:
    runs-on: ubuntu-latest
    timeout-minutes: 60 # the lifetime of the credentials
    permissions:
      contents: read
      id-token: write # for the sign-in by OIDC
    defaults:
      run:
        working-directory: relay # the submodule's own cdk.json lacks the team's settings and boundary
    steps:
      - uses: actions/checkout@v7
        with:
          ref: main # its newest commit, so that a late or repeated run cannot bring back an older one
          submodules: true # a private one needs a `token` here that can read both repositories
          persist-credentials: false
      - uses: actions/setup-go@v7
        with:
          go-version-file: ./blindpost/go.mod
          cache-dependency-path: ./blindpost/go.sum
      - uses: actions/setup-node@v7
        with:
          node-version: 26
      - name: Build the command
        run: CGO_ENABLED=0 go -C ../blindpost build -trimpath -o bin/blindpost ./cmd/blindpost
      # The CDK app reads the stack and the region's logging role, so it must run after the sign-in.
      - uses: aws-actions/configure-aws-credentials@v6
        with:
          role-to-assume: arn:aws:iam::123456789012:role/BlindpostPipeline
          aws-region: eu-central-1
      - name: Deploy
        run: npx 'aws-cdk@^2.1152.0' deploy --require-approval never --outputs-file outputs.json
      # The CDK's outputs name the stack that it has deployed, so a staging stack cannot pass by verifying production.
      # Status 3, "not verified", fails this step too. `make deploy` would count it as a success.
      - name: Verify
        run: |
          stack=$(node -p 'Object.keys(require("./outputs.json"))[0]')
          ../blindpost/bin/blindpost aws verify --stack "$stack"
