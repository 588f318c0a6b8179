#!/bin/bash
# Unpacks each package of a list into a folder of its own, without its dependencies and without running any of it.
# Usage: unpack-applications.sh LIST FOLDER
set -euo pipefail

download=$(mktemp -d)
trap 'rm -rf "$download"' EXIT

grep -v '^#' "$1" | while read -r part registry package; do
  name=$(sed -E 's/^@//; s/[=@].*//; s#/#-#' <<<"$package")
  folder="$2/$part/$registry/$name"
  mkdir -p "$folder"
  case $registry in
    debian)
      (cd "$download" && apt-get download -qq -o APT::Sandbox::User=root "$package")
      dpkg-deb --extract "$download"/*.deb "$folder"
      ;;
    npm)
      npm pack --loglevel=error --ignore-scripts --pack-destination "$download" "$package" >/dev/null
      tar -xzf "$download"/*.tgz -C "$folder"
      ;;
    pypi)
      python3 -m pip download --quiet --disable-pip-version-check --no-deps --only-binary :all: --dest "$download" "$package"
      python3 -m zipfile --extract "$download"/*.whl "$folder"
      ;;
  esac
  rm "$download"/*
done
