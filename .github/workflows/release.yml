# A tag such as v1.2.3 builds packages, tarballs and images, and drafts a release with their checksums.
# Nothing is published unless ./check --all passes. Started by hand on a branch, it only builds and tries them.
name: release
on:
  push:
    tags: ["v*"]
  workflow_dispatch:

permissions:
  contents: read

defaults:
  run:
    shell: bash

jobs:
  check:
    uses: ./.github/workflows/check.yml
    with:
      what: --all

  build:
    strategy:
      matrix:
        include:
          - {arch: amd64, runner: ubuntu-24.04}
          - {arch: arm64, runner: ubuntu-24.04-arm}
    runs-on: ${{ matrix.runner }}
    timeout-minutes: 90
    env:
      ARCH: ${{ matrix.arch }}
    steps:
      - uses: actions/checkout@v4
        with:
          persist-credentials: false

      - name: Compare the tag with the version
        if: github.ref_type == 'tag'
        run: |
          grep -Fx "  version: '${GITHUB_REF_NAME#v}'," meson.build

      - name: Build the image
        run: |
          docker build -t holdwater -f packaging/Containerfile . \
            --label "org.opencontainers.image.source=$GITHUB_SERVER_URL/$GITHUB_REPOSITORY" \
            --label "org.opencontainers.image.revision=$GITHUB_SHA"

      - name: Try the image with both Compose files
        working-directory: packaging/compose
        run: |
          for name in APP_PASSWORD SYS_PASSWORD ROUTE_PASSWORD MONITOR_TOKEN; do
            echo "$name=$(openssl rand -hex 24)"
          done >.env
          for pair in single:holdwater cluster:n1; do
            export COMPOSE_FILE=${pair%:*}.yaml
            docker compose up --wait --wait-timeout 120
            timeout 60 sh -c "until docker compose exec -T ${pair#*:} holdwater status; do sleep 2; done"
            docker compose down --volumes
          done

      - name: Install micromamba, with which tools/install gets the languages
        uses: mamba-org/setup-micromamba@v2
        with:
          init-shell: none

      # Debian 12 has the oldest glibc that is supported.
      - name: Build the package and the tarball
        run: |
          docker run --rm -v "$PWD:/source" -w /source \
            -v "$(command -v micromamba):/usr/local/bin/micromamba:ro" debian:bookworm sh -ec '
            apt-get update
            apt-get install -y --no-install-recommends git
            git config --global --add safe.directory /source
            ./package'
          mkdir dist
          cp build-package/holdwater_*.deb build-package/holdwater-*.tar.gz dist
          docker save holdwater | gzip >"dist/holdwater-image-$ARCH.tar.gz"

      - name: Try them on a fresh system
        run: |
          docker run --rm -v "$PWD/dist:/dist:ro" debian:bookworm sh -ec '
            tar -xf /dist/holdwater-*-linux-*.tar.gz -C /opt --strip-components=1
            /opt/bin/holdwater status --help
            apt-get update
            apt-get install -y /dist/*.deb
            holdwater -t -c /etc/holdwater/holdwater.conf'

      - uses: actions/upload-artifact@v4
        with:
          name: ${{ matrix.arch }}
          path: dist
          if-no-files-found: error

  publish:
    if: github.ref_type == 'tag'
    needs: [check, build]
    runs-on: ubuntu-24.04
    permissions:
      contents: write
      packages: write
    env:
      GH_TOKEN: ${{ github.token }}
      GH_REPO: ${{ github.repository }}
    steps:
      - uses: actions/download-artifact@v4
        with:
          path: dist
          merge-multiple: true

      - name: Push the image
        run: |
          image=ghcr.io/${GH_REPO,,}:${GITHUB_REF_NAME#v}
          docker login ghcr.io --username "$GITHUB_ACTOR" --password-stdin <<<"$GH_TOKEN"
          for arch in amd64 arm64; do
            docker load --input "dist/holdwater-image-$arch.tar.gz"
            docker tag holdwater "$image-$arch"
            docker push "$image-$arch"
          done
          docker buildx imagetools create --tag "$image" "$image-amd64" "$image-arm64"
          digest=$(docker buildx imagetools inspect "$image" --format '{{json .Manifest}}' | jq -er .digest)
          echo "$image@$digest" >dist/IMAGE

      - name: Draft the release
        working-directory: dist
        run: |
          sha256sum holdwater* IMAGE >SHA256SUMS
          gh release create "$GITHUB_REF_NAME" --draft --verify-tag \
            --notes "Image: $(cat IMAGE). Read CHANGELOG.md before you upgrade." ./*
