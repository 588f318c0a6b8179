# The program on a small Debian, as a user of its own. Build it from the root of the clone:
#   docker build --file cluster/docker/Dockerfile --build-arg QUORATE_COMMIT="$(git rev-parse --short=12 HEAD)" --tag quorate .
# It unpacks the tarball of `make package`. With --build-context dist=dist, it takes an existing one and compiles nothing.

FROM rust:1.100-bookworm AS build
WORKDIR /src
COPY . .
ARG QUORATE_COMMIT
# RocksDB takes minutes: it is kept between builds, as everything that was compiled.
RUN --mount=type=cache,target=/root/.cache/quorate \
    --mount=type=cache,target=/usr/local/cargo/registry \
    --mount=type=cache,target=/src/target \
    make package

FROM scratch AS dist
COPY --from=build /src/dist /

FROM debian:bookworm-slim
# The authorities that providers are checked by, and the C++ library of RocksDB. A stable Debian has one version of each.
# hadolint ignore=DL3008
RUN apt-get update \
    && apt-get install -y --no-install-recommends ca-certificates libstdc++6 \
    && rm -rf /var/lib/apt/lists/* \
    && groupadd --gid 10001 quorate \
    && useradd --uid 10001 --gid 10001 --no-create-home --home-dir /var/lib/quorate --shell /usr/sbin/nologin quorate \
    && install --directory --owner=10001 --group=10001 --mode=0700 /var/lib/quorate /run/quorate/admin /run/quorate/bootstrap
RUN --mount=from=dist,target=/dist tar -xzf /dist/quorate-*.tar.gz --strip-components=1 --directory=/usr
COPY cluster/docker/node.toml /etc/quorate/node.toml
USER 10001:10001
VOLUME /var/lib/quorate
# Clients, operators, peers.
EXPOSE 8080 8081 7000
# It says whether the process answers. Whether clients should be sent here is for `quorate probe readyz`.
HEALTHCHECK --interval=10s --timeout=6s --start-period=60s CMD ["quorate", "probe", "livez"]
ENTRYPOINT ["quorate"]
CMD ["serve", "--config", "/etc/quorate/node.toml"]
