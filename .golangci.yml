# For golangci-lint v2. The standard linters and those below whose findings are
# nearly always mistakes. What is off is off for a reason:
#
# - depguard, gomodguard, revive's exported and package-comments: tools/tidy
#   knows this repository's layers and documents, and says why.
# - cyclop, gocognit, gocyclo, maintidx, nestif, funlen, lll, dupl, goconst:
#   numbers that say little; review looks at files and functions.
# - exhaustruct, mnd, wsl, nlreturn, varnamelen, godot: noise; short names in
#   small scopes and zero values that mean something are Go's way.
# - err113, wrapcheck: errors cross the wire with a kind and a message, which
#   are made where they happen.
# - paralleltest, tparallel, testpackage: tests are table-driven and in-package
#   on purpose; simulations and clusters set state of the whole process.
# - gochecknoglobals, ireturn, interfacebloat: tables and constants are package
#   state; interfaces stay small by review.
# - gosec: conversions between sizes of integers are everywhere in codecs, which
#   are fuzzed.
# - unparam: functions of one family have one signature, and a test's helper
#   may always be called with the same value.
# - exhaustive: a switch with a default is what append-only lists need.
version: "2"

linters:
  default: standard
  enable:
    - asciicheck
    - bidichk
    - copyloopvar
    - durationcheck
    - errorlint
    - makezero
    - misspell
    - nilerr
    - nolintlint
    - unconvert
    - wastedassign
  settings:
    errorlint:
      # io.EOF and private sentinels are compared where nothing wraps them.
      comparison: false
    staticcheck:
      # ST1000: generated packages are described in their .proto files.
      checks: ["all", "-ST1000"]
  exclusions:
    generated: strict
    # A failing Close of something that was only read changes nothing.
    presets: [std-error-handling]
    rules:
      # What a test leaves unchecked shows in what it checks next.
      - path: _test\.go
        linters: [errcheck]
      # Close takes a lock only to wait for the handlers that hold it.
      - path: internal/natsbus/internal/peer/peer\.go
        text: SA2001

formatters:
  enable: [gofmt]
