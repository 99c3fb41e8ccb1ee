name: evidence
description: Keeps the logs and histories of failed tests, which ran as root.

runs:
  using: composite
  steps:
    - shell: bash
      run: sudo sh -c 'cd /tmp && tar -cz --sparse --ignore-failed-read kvorum-results-* kvorum-torture-*' >evidence.tar.gz
    - uses: actions/upload-artifact@v7
      with:
        name: evidence-${{ github.job }}-${{ strategy.job-index }}
        path: evidence.tar.gz
