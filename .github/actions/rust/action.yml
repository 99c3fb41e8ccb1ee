name: rust
description: Installs a fixed version of Rust. Clippy's warnings are errors, and each new version can add some.
runs:
  using: composite
  steps:
    - shell: bash
      env:
        RUST_VERSION: 1.100.1
      run: |
        rustup toolchain install "$RUST_VERSION" --profile minimal --component clippy,rustfmt --no-self-update
        # The tests run as root, whose rustup may have other toolchains.
        dirname "$(rustup which --toolchain "$RUST_VERSION" cargo)" >>"$GITHUB_PATH"
