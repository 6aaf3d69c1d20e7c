# Deploys the relay on each push to main, and verifies it. docs/relay/aws-team.md is the guide.
name: Deploy the relay

on:
  push:
    branches: [main]
  workflow_dispatch:

permissions:
  contents: read
  id-token: write # for the sign-in by OIDC

# CloudFormation refuses a second update of a stack, and goes on with one whose job is cancelled. So a run waits its turn.
concurrency:
  group: deploy-blindpost
  cancel-in-progress: false

jobs:
  deploy:
    runs-on: ubuntu-latest
    timeout-minutes: 60 # the lifetime of the credentials
    steps:
      - uses: actions/checkout@v5
        with:
          ref: main # its newest commit, so that a late or repeated run cannot bring back an older one
          persist-credentials: false
      - uses: actions/setup-go@v6
        with:
          go-version-file: go.mod
      - uses: actions/setup-node@v5
        with:
          node-version: 22
      - name: Build the command
        run: CGO_ENABLED=0 go build -trimpath -o bin/blindpost ./cmd/blindpost
      # The CDK app reads the stack and the region's logging role, so it must run after the sign-in.
      - uses: aws-actions/configure-aws-credentials@v6
        with:
          role-to-assume: arn:aws:iam::123456789012:role/BlindpostPipeline
          aws-region: eu-central-1
      - name: Deploy
        run: npx 'aws-cdk@^2.1147.0' deploy --require-approval never
      # Status 3, "not verified", fails this step too. `make deploy` would count it as a success.
      - name: Verify
        run: bin/blindpost aws verify
