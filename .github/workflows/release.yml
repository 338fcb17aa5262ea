# A tag like v1.2.0 publishes a release, once all tests have passed. cmd/release does that; docs/contributing/releasing.md describes it.
# Signatures name this file, so users' commands for verifying break if it is renamed.
name: Release

on:
  push:
    tags: ["v[0-9]*"]

permissions: {}

concurrency: release-${{ github.ref }}

jobs:
  tests:
    uses: ./.github/workflows/ci.yml
    with:
      script: release
    permissions:
      contents: read

  release:
    needs: tests
    runs-on: ubuntu-latest
    timeout-minutes: 90
    permissions:
      contents: write # the release and its files
      packages: write # the image and the chart
      id-token: write # keyless signatures
    steps:
      - uses: actions/checkout@de0fac2e4500dabe0009e67214ff5f5447ce83dd # v6.0.2
        with:
          fetch-depth: 0 # The other tags decide whether this release is the latest.
          persist-credentials: false
      - uses: actions/setup-go@4a3601121dd01d1626a1e23e37211e3254c1c06c # v6.4.0
        with:
          go-version-file: go.mod
          cache: false # Nothing that another workflow has left gets into a release.
      - run: go install github.com/sigstore/cosign/v3/cmd/cosign@v3.1.7
      - name: Publish
        env:
          GH_TOKEN: ${{ github.token }}
          MAINTAINER: ${{ vars.MAINTAINER }}
        run: |
          cosign login ghcr.io --username "$GITHUB_ACTOR" --password-stdin <<< "$GH_TOKEN"
          go run ./cmd/release -fips -version "$GITHUB_REF_NAME" -publish "ghcr.io/${GITHUB_REPOSITORY_OWNER,,}" \
            -github "$GITHUB_REPOSITORY" ${MAINTAINER:+-maintainer "$MAINTAINER"}
