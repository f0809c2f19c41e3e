# Publishes a tag such as v0.3.0: the tarballs, the image, the chart and the Krew manifest. CONTRIBUTING.md has the steps.
# A run by hand builds and tests all of that, and publishes nothing.
name: release

on:
  push:
    tags: ["v*"]
  workflow_dispatch:

env:
  REGISTRY: ghcr.io

permissions: {}

defaults:
  run:
    shell: bash

jobs:
  build:
    strategy:
      matrix:
        runner: [ubuntu-24.04, ubuntu-24.04-arm, macos-15, macos-15-intel]
    runs-on: ${{ matrix.runner }}
    permissions:
      contents: read
    steps:
      - uses: actions/checkout@v7
        with:
          persist-credentials: false
      - name: Compare the tag with the version
        if: github.event_name == 'push'
        run: grep -qx "version = \"${GITHUB_REF_NAME#v}\"" Cargo.toml
      - name: Name the image that the release publishes
        run: |
          repository=$(tr '[:upper:]' '[:lower:]' <<<"$GITHUB_REPOSITORY")
          echo "PLIMSOLL_RELEASE_IMAGE=$REGISTRY/$repository:$(grep -m1 '^version' Cargo.toml | cut -d'"' -f2)" >>"$GITHUB_ENV"
      - name: Build the image
        if: runner.os == 'Linux'
        run: |
          sudo apt-get update -qq && sudo apt-get install -y musl-tools
          make image PROFILE=dist
          mv target/dist/plimsoll-image.tar "target/dist/image-$(dpkg --print-architecture).tar"
      - name: Build the tarball and run it
        run: |
          make dist
          tar -xzf target/dist/plimsoll-*.tar.gz -C "$RUNNER_TEMP" --strip-components=1
          "$RUNNER_TEMP/plimsoll" try
          "$RUNNER_TEMP/plimsoll" generate manifests --mode observe | grep -F "$PLIMSOLL_RELEASE_IMAGE"
      - uses: actions/upload-artifact@v7
        with:
          name: ${{ matrix.runner }}
          path: |
            target/dist/plimsoll-*
            target/dist/image-*.tar

  package:
    needs: build
    runs-on: ubuntu-24.04
    permissions:
      contents: read
    steps:
      - uses: actions/checkout@v7
        with:
          persist-credentials: false
      - uses: actions/download-artifact@v8
        with:
          path: release
          merge-multiple: true
      - name: Package the chart, which names that image, and the Krew manifest
        run: |
          IMAGE=$REGISTRY/${GITHUB_REPOSITORY,,} yq --inplace '.image.repository = strenv(IMAGE)' deploy/chart/values.yaml
          helm package deploy/chart --destination release
          helm template release/plimsoll-*.tgz --namespace plimsoll-system --kube-version 1.34.0 | grep -F "$REGISTRY/"
          deploy/dist/krew.py release "$GITHUB_SERVER_URL/$GITHUB_REPOSITORY" >release/plimsoll.yaml
      - uses: actions/upload-artifact@v7
        with:
          name: packages
          path: |
            release/plimsoll-*.tgz
            release/plimsoll.yaml

  publish:
    needs: package
    if: github.event_name == 'push'
    runs-on: ubuntu-24.04
    permissions:
      contents: write
      packages: write
      id-token: write
      attestations: write
    env:
      GH_TOKEN: ${{ github.token }}
    steps:
      - uses: actions/checkout@v7
        with:
          persist-credentials: false
      - uses: actions/download-artifact@v8
        with:
          path: release
          merge-multiple: true
      - name: Push the image
        id: image
        run: |
          image=$REGISTRY/${GITHUB_REPOSITORY,,}:${GITHUB_REF_NAME#v}
          docker login "$REGISTRY" --username "$GITHUB_ACTOR" --password-stdin <<<"$GH_TOKEN"
          for architecture in amd64 arm64; do
            skopeo copy "oci-archive:release/image-$architecture.tar" "docker://$image-$architecture"
            rm "release/image-$architecture.tar"
          done
          docker buildx imagetools create --tag "$image" "$image-amd64" "$image-arm64"
          digest=$(skopeo inspect --raw "docker://$image" | sha256sum)
          printf 'name=%s\ndigest=sha256:%s\n' "${image%:*}" "${digest%% *}" >>"$GITHUB_OUTPUT"
      - name: Attest the image
        uses: actions/attest-build-provenance@v3
        with:
          subject-name: ${{ steps.image.outputs.name }}
          subject-digest: ${{ steps.image.outputs.digest }}
          push-to-registry: true
      - name: Push the chart
        run: |
          helm registry login "$REGISTRY" --username "$GITHUB_ACTOR" --password-stdin <<<"$GH_TOKEN"
          helm push release/plimsoll-*.tgz "oci://$REGISTRY/${GITHUB_REPOSITORY_OWNER,,}/charts"
      - name: Attest the tarballs, their bills of materials and checksums, and the chart
        uses: actions/attest-build-provenance@v3
        with:
          subject-path: release/plimsoll-*
      - name: Create the release
        env:
          IMAGE: ${{ steps.image.outputs.name }}@${{ steps.image.outputs.digest }}
        run: |
          gh release create "$GITHUB_REF_NAME" --verify-tag --notes "See CHANGELOG.md. The image is $IMAGE" release/*
