# Every change. The same on your machine: .ci/run
name: test

on:
  push:
    branches: [main]
  pull_request:

permissions:
  contents: read

concurrency:
  group: test-${{ github.event.pull_request.number || github.sha }}
  cancel-in-progress: true

jobs:
  test:
    runs-on: ubuntu-24.04
    timeout-minutes: 120
    steps:
      - uses: actions/checkout@v5
        with:
          fetch-depth: 0 # the API check and the upgrade tests need earlier releases
          persist-credentials: false
      - uses: ./.github/actions/go
      - uses: ./.github/actions/languages
      - name: Require Compose, whose tests would otherwise be skipped
        run: docker info && docker compose version
      - run: sudo --preserve-env env "PATH=$PATH" .ci/run
        env:
          KVORUM_TEST_SINCE: ${{ github.event.pull_request.base.sha || github.event.before }}
      - if: failure()
        uses: ./.github/actions/evidence
