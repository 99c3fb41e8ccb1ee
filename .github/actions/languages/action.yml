name: languages
description: Installs the versions of Python, Node.js and GCC that the client packages and the programs in C require
runs:
  using: composite
  steps:
    - uses: actions/setup-python@v6
      with:
        python-version: "3.15"
    - uses: actions/setup-node@v5
      with:
        node-version: "26"
    - shell: bash
      env:
        GCC: gcc-16
      run: |
        sudo add-apt-repository --yes ppa:ubuntu-toolchain-r/test
        sudo apt-get install --yes --no-install-recommends "$GCC"
        sudo ln -s "/usr/bin/$GCC" /usr/local/bin/gcc
        sudo ln -s "/usr/bin/$GCC" /usr/local/bin/cc
