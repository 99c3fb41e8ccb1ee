# Searches for bugs with new seeds and the newest dependencies, and for known vulnerabilities. A failure prints how to repeat it.
name: nightly

on:
  schedule:
    - cron: "17 2 * * *"
  workflow_dispatch:

permissions:
  contents: read

jobs:
  search:
    name: make ${{ matrix.target }}
    runs-on: ubuntu-24.04
    timeout-minutes: 240
    strategy:
      fail-fast: false
      matrix:
        target:
          - stress TIME=3h
          - sim RUNS=2000
          - torture TIME=30m
          - torture-slow
          - soak
          - fuzz FUZZTIME=1m
          - vulncheck
          - test-newest
    steps:
      - uses: actions/checkout@v5
        with:
          fetch-depth: 0
          persist-credentials: false
      - uses: ./.github/actions/go
      - uses: ./.github/actions/languages
      - if: startsWith(matrix.target, 'stress')
        uses: ./.github/actions/java
      - if: startsWith(matrix.target, 'stress')
        uses: ./.github/actions/rust
      - run: sudo --preserve-env env "PATH=$PATH" .ci/run ${{ matrix.target }}
        env:
          KVORUM_TEST_SEED: ${{ github.run_id }}
      - if: failure()
        uses: ./.github/actions/evidence
      - name: Keep the input that failed
        if: failure() && (startsWith(matrix.target, 'fuzz') || startsWith(matrix.target, 'stress'))
        uses: actions/upload-artifact@v7
        with:
          name: fuzz-inputs-${{ strategy.job-index }}
          path: "**/testdata/fuzz"
