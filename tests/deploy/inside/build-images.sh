#!/bin/bash
# Builds the shipped Dockerfile from /share/src/dist, and the other images that Kubernetes needs, into /share/images.tar.
set -euo pipefail
[ -d /share/inside ] || { echo "$0 must run in a sandbox" >&2; exit 1; }
docker import --change 'ENV PATH=/usr/local/sbin:/usr/local/bin:/usr/sbin:/usr/bin:/sbin:/bin' /share/base.tar debian:bookworm-slim
# BuildKit looks this image up although --build-context skips its stage.
docker tag debian:bookworm-slim rust:1.100-bookworm
cd /share/src
docker build --quiet --file cluster/docker/Dockerfile --build-context dist=dist --tag quorate --tag localhost/quorate:current .

# The last release's image differs by its binary.
cd /share/released
printf 'FROM quorate\nCOPY quorate /usr/bin/\n' | docker build --quiet --file - --tag localhost/quorate:released .

# The image of 0.2.0 also has a script, and its chart needs kubectl.
cd /share/level-3
cp /opt/k8s/bin/kubectl .
printf 'FROM quorate\nCOPY quorate /usr/bin/\nCOPY cluster/found.sh /usr/share/quorate/\n' |
  docker build --quiet --file - --tag localhost/quorate:level-3 .
printf 'FROM debian:bookworm-slim\nCOPY kubectl /usr/local/bin/\n' | docker build --quiet --file - --tag localhost/kubectl:1 .
tar -C /usr/bin -c catatonit | docker import --change 'ENTRYPOINT ["/catatonit","-P"]' - localhost/pause:1
docker save --output /share/images.tar localhost/{quorate:current,quorate:released,quorate:level-3,kubectl:1,pause:1}
