name: Set up
description: Installs the tools of a job in a rust image of Debian bookworm, and restores its cache.

inputs:
  cache:
    description: The name of the cache. Jobs that compile the same dependencies share one.
    required: true

runs:
  using: composite
  steps:
    - shell: bash
      run: |
        git config --global --add safe.directory "$GITHUB_WORKSPACE"
        apt-get update -qq
        apt-get install -qq -y --no-install-recommends python3-venv procps
        rustup component add clippy rustfmt
    - uses: actions/setup-node@v4
      with:
        node-version-file: .node-version
    - uses: taiki-e/install-action@v2
      with:
        tool: cargo-nextest
    - uses: Swatinem/rust-cache@v2
      with:
        shared-key: ${{ inputs.cache }}
