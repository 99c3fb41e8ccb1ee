name: go
description: Installs the newest patch release of the Go version that Kvorum requires
runs:
  using: composite
  steps:
    - uses: actions/setup-go@v6
      with:
        go-version: "1.27" # go.mod names the first patch release, which lacks the security fixes
        check-latest: true
        cache-dependency-path: "**/go.sum"
