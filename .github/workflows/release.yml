# Tests a tag such as v0.2.0, builds its packages, and attaches them to a draft release for a maintainer to publish.
# actionlint checks this workflow, but it has not run on GitHub or any other host yet.
name: Release

on:
  push:
    tags: ["v*"]

permissions:
  contents: read

jobs:
  ci:
    uses: ./.github/workflows/ci.yml

  packages:
    strategy:
      matrix:
        runner: [ubuntu-24.04, ubuntu-24.04-arm]
    runs-on: ${{ matrix.runner }}
    timeout-minutes: 90
    container: rust:1.100-bookworm
    steps:
      - uses: actions/checkout@v7
        with:
          persist-credentials: false
      # Otherwise git refuses the checkout, and `lode --version` lacks the commit.
      - run: git config --global --add safe.directory "$GITHUB_WORKSPACE"
      - name: Check that the tag names the version in Cargo.toml
        run: |
          package=$(cargo pkgid --package lode-smol)
          version=${package##*@}
          if [ "$GITHUB_REF_NAME" != "v$version" ]; then
            echo "The tag is $GITHUB_REF_NAME, but Cargo.toml has version $version." >&2
            exit 1
          fi
      - run: apt-get update && apt-get install --yes busybox ca-certificates curl jq
      - run: runtime-smol/package target/package
      - name: Name the debug symbols after their architecture
        run: mv target/package/lode.debug "target/package/lode-${GITHUB_REF_NAME#v}-$(uname -m).debug"
      - uses: actions/upload-artifact@v7
        with:
          name: packages-${{ matrix.runner }}
          path: |
            target/package/lode-*
            target/package/lode_*.deb
          if-no-files-found: error

  draft:
    needs: [ci, packages]
    runs-on: ubuntu-24.04
    timeout-minutes: 20
    permissions:
      contents: write
    steps:
      - uses: actions/download-artifact@v8
        with:
          pattern: packages-*
          merge-multiple: true
      - run: sha256sum lode* >SHA256SUMS
      - run: gh release create "$GITHUB_REF_NAME" --draft --verify-tag --generate-notes lode* SHA256SUMS
        env:
          GH_TOKEN: ${{ github.token }}
          GH_REPO: ${{ github.repository }}
