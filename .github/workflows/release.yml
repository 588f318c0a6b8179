# A tag such as v0.4.0 drafts a release with the packages, and pushes an image that holds the same tarball.
# The repository needs the variables IMAGE (REGISTRY/NAME) and REGISTRY_USER, and the secret REGISTRY_PASSWORD.
name: release

on:
  push:
    tags: ["v*"]

permissions:
  contents: read

jobs:
  package:
    runs-on: ubuntu-24.04
    # Debian 12 has the oldest C library that the packages support.
    container: rust:1.100-bookworm
    env:
      QUORATE_COMMIT: ${{ github.sha }}
    steps:
      - uses: actions/checkout@v5
      - run: make package
      - name: Install the package, and compare its version with the tag
        run: |
          apt-get update
          apt-get install --yes ./dist/quorate_*.deb
          quorate config validate /etc/quorate/node.toml
          quorate --version | grep --fixed-strings "quorate ${GITHUB_REF_NAME#v} "
      - uses: actions/upload-artifact@v4
        with:
          name: dist
          path: dist

  publish:
    needs: package
    runs-on: ubuntu-24.04
    permissions:
      contents: write
    env:
      GH_TOKEN: ${{ github.token }}
    steps:
      - uses: actions/checkout@v5
      - uses: actions/download-artifact@v5
        with:
          name: dist
          path: dist
      - name: Push the image, and pack the chart for it
        env:
          IMAGE: ${{ vars.IMAGE }}
          REGISTRY_USER: ${{ vars.REGISTRY_USER }}
          REGISTRY_PASSWORD: ${{ secrets.REGISTRY_PASSWORD }}
        run: |
          version="${GITHUB_REF_NAME#v}"
          docker login "${IMAGE%%/*}" --username "$REGISTRY_USER" --password-stdin <<<"$REGISTRY_PASSWORD"
          docker build --file cluster/docker/Dockerfile --build-context dist=dist --tag "$IMAGE:$version" --push .
          sed -i "s|repository: quorate$|repository: $IMAGE|" cluster/helm/quorate/values.yaml
          helm package cluster/helm/quorate --version "$version" --app-version "$version" --destination dist
          cd dist && sha256sum -- *.tgz >>SHA256SUMS
      - run: gh release create "$GITHUB_REF_NAME" --draft --verify-tag --notes-file CHANGELOG.md dist/*
